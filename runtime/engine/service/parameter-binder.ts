/**
 * Matches parameters to a statement's variables as SQLite does (sqlite.org/lang_expr.html, section 3). A list fills
 * them by number, whether they are written `?`, `?3` or `:name`. Unlike in SQLite, `$3`, `:3` and `@3` then mean `?3`.
 * An object fills them by name. Each must get a value.
 * The result has one of the two forms that the node's connections can bind: a list for plain question marks, or every
 * variable by name.
 */
import type { Value } from "../../../core/crdt/value.ts";
import { eachVariable, maxVariables, statedNumber } from "../../../core/sql/sql-text.ts";
import { ServiceError, type Statement } from "./node-service.ts";
import { NumberLists } from "./lists/number-lists.ts";
import { sizeOf } from "./query-rules.ts";

/** Finds any variable but a plain question mark. A false match inside a literal only costs time. */
const mayHaveNames = /\?\d|[:@$][A-Za-z0-9_\u0080-\uffff]/;
/**
 * SQLite looks up each name among all earlier ones, which takes quadratic time. With more variables than this, each
 * occurrence becomes a plain question mark with its own value.
 */
const manyNames = 1_000;
/** What those copies may add to a statement. Beyond it, the variables keep their names. */
const maxCopiedBytes = 1024 * 1024;
/** The limit on occurrences of variables in a statement, since each takes time on the thread that serves everyone. */
const maxUses = 1_000_000;
const maxCached = 1_024;
const maxCachedLength = 16_384;

type Form = "list" | "object";

interface Variables {
  readonly form: Form;
  /** The statement, with generated names if better-sqlite3 could not distinguish its variables. */
  readonly sql: string;
  /** The highest variable number: a list must have this many values. */
  readonly highest: number;
  /** The variables that occur, by number. */
  readonly slots: ReadonlyMap<number, Slot>;
  /** The numbers of the named variables, by name. */
  readonly named: ReadonlyMap<string, number>;
  /** Whether there are only plain question marks, or no variables. */
  readonly plain: boolean;
  readonly renamed: boolean;
  /** If not null, `sql` has one plain question mark for each of these variable numbers. */
  readonly order: readonly number[] | null;
}

/** The name to bind a variable by, and its name in the original statement. */
interface Slot {
  readonly bind: string;
  readonly name: string;
}

export class ParameterBinder {
  readonly #caches = { list: new Map<string, Variables>(), object: new Map<string, Variables>() };
  readonly #numberLists: NumberLists;

  /** @param schema the node's CREATE statements */
  constructor(schema: () => readonly string[] = () => []) {
    this.#numberLists = new NumberLists(schema);
  }

  /** @throws ServiceError when parameters and variables do not match. */
  bind(given: Statement): Statement {
    const bound = this.#bind(given);
    const { asSent } = given;
    return asSent === bound.asSent ? bound : { ...bound, asSent };
  }

  #bind(given: Statement): Statement {
    const statement = given.numberLists === undefined ? given : this.#numberLists.resolve(given);
    const { sql, parameters } = statement;
    if (Array.isArray(parameters)) {
      return mayHaveNames.test(sql)
        ? this.#bindList(statement, parameters as readonly Value[])
        : statement;
    }
    return this.#bindNames(statement, parameters as Readonly<Record<string, Value>>);
  }

  #bindList(statement: Statement, list: readonly Value[]): Statement {
    const variables = this.#variablesOf(statement.sql, "list");
    if (variables.plain) return statement;
    const { highest } = variables;
    if (list.length !== highest) {
      const has = highest === 1 ? "1 parameter" : `${highest} parameters`;
      const given = list.length === 1 ? "1 was" : `${list.length} were`;
      throw rangeError(`the statement has ${has}, ${given} given`);
    }
    return filled(variables, statement, (n) => list[n - 1] as Value);
  }

  #bindNames(statement: Statement, given: Readonly<Record<string, Value>>): Statement {
    const names = Object.keys(given);
    for (const name of names) if (!/^[:@$?]./.test(name)) throw missingPrefixError(name);
    const variables = this.#variablesOf(statement.sql, "object");
    const { sql, slots, named, plain } = variables;
    const unknown = names.find((name) => !named.has(name));
    if (unknown !== undefined) {
      throw rangeError(`the statement has no parameter ${JSON.stringify(unknown)}`);
    }
    for (const { name } of slots.values())
      if (given[name] === undefined) throw missingValueError(name);
    if (plain) return { sql, parameters: [] };
    return filled(variables, statement, (_, name) => given[name] as Value);
  }

  #variablesOf(sql: string, form: Form): Variables {
    const cache = this.#caches[form];
    const known = cache.get(sql);
    if (known !== undefined) return known;
    const found = findVariables(sql, form);
    if (sql.length <= maxCachedLength) {
      if (cache.size >= maxCached) cache.clear();
      cache.set(sql, found);
    }
    return found;
  }
}

function filled(
  { form, sql, slots, renamed, order }: Variables,
  statement: Statement,
  valueOf: (n: number, name: string) => Value,
): Statement {
  const text = renamed ? { sql, original: statement.sql } : { sql };
  if (order !== null) {
    const values = new Map<number, Value>();
    for (const [n, { name }] of slots) values.set(n, valueOf(n, name));
    const parameters = order.map((n) => values.get(n) as Value);
    let copiedBytes = 0;
    for (const value of parameters) copiedBytes += sizeOf(value);
    for (const value of values.values()) copiedBytes -= sizeOf(value);
    if (copiedBytes <= maxCopiedBytes) return { ...text, parameters };
    return filled(findVariables(statement.sql, form, false), statement, valueOf);
  }
  const parameters: Record<string, Value> = {};
  for (const [n, { bind, name }] of slots) parameters[bind] = valueOf(n, name);
  return { ...text, parameters };
}

/** @throws ServiceError if, for example, a literal is never closed */
function findVariables(sql: string, form: Form, mayCopy = true): Variables {
  const order: number[] = [];
  /** Each number's spelling at its first occurrence, and each name's number. */
  const written = new Map<number, string>();
  const numbers = new Map<string, number>();
  let highest = 0;
  const whole = eachVariable(sql, (text, at) => {
    if (text.startsWith(":") && sql.charAt(at - 1) === ":") throw postgresCastError(text.slice(1));
    const n = numberOf(text, form, numbers, highest + 1);
    if (n < 1 || n > maxVariables) {
      throw rangeError(`parameter number must be between 1 and ${maxVariables}`);
    }
    highest = Math.max(highest, n);
    if (!written.has(n)) written.set(n, text);
    if (text !== "?") numbers.set(text, n);
    if (order.push(n) > maxUses)
      throw rangeError(`a statement can use parameters at most ${maxUses} times`);
  });
  if (!whole) throw new ServiceError("sql", "unterminated quoted string or identifier");
  const common = { form, highest, named: namesOf(written), order: null };
  if (numbers.size === 0) {
    return { ...common, sql, slots: slotsOf(written, originalSlot), plain: true, renamed: false };
  }
  const slots = slotsOf(written, generatedSlot);
  if (mayCopy && order.length > manyNames && order.length <= maxVariables) {
    const text = rewritten(sql, order, () => "?");
    return { ...common, sql: text, slots, plain: false, renamed: true, order };
  }
  return canBindByName(written, highest) && !mixesNumbers(form, numbers, written.size)
    ? { ...common, sql, slots: slotsOf(written, originalSlot), plain: false, renamed: false }
    : { ...common, sql: rewritten(sql, order, bindName), slots, plain: false, renamed: true };
}

/** @param next the highest variable number so far, plus one. */
function numberOf(
  text: string,
  form: Form,
  numbers: ReadonlyMap<string, number>,
  next: number,
): number {
  if (text === "?") return next;
  const stated = form === "list" || text.startsWith("?") ? statedNumber(text) : null;
  return stated ?? numbers.get(text) ?? next;
}

/**
 * Whether SQLite would disagree on which variables are the same. To it, `$2, ?1` is one variable and `$1, :1` is two.
 * @param count the number of distinct variables
 */
function mixesNumbers(form: Form, numbers: ReadonlyMap<string, number>, count: number): boolean {
  const names = [...numbers.keys()];
  if (form === "object" || !names.some((name) => /^[:@$]\d+$/.test(name))) return false;
  return names.length !== count || names.some((name) => name.startsWith("?"));
}

function namesOf(written: ReadonlyMap<number, string>): ReadonlyMap<string, number> {
  const names = new Map<string, number>();
  for (const [n, name] of written) if (name !== "?") names.set(name, n);
  return names;
}

function slotsOf(
  written: ReadonlyMap<number, string>,
  slotOf: (name: string, n: number) => Slot,
): ReadonlyMap<number, Slot> {
  return new Map(Array.from(written, ([n, name]) => [n, slotOf(name, n)]));
}

/** Whether each variable can be bound by name: every number has a name, and no two differ only in their prefix. */
function canBindByName(written: ReadonlyMap<number, string>, highest: number): boolean {
  if (written.size < highest) return false;
  const seen = new Set<string>();
  for (const name of written.values()) {
    if (name === "?" || seen.has(name.slice(1))) return false;
    seen.add(name.slice(1));
  }
  return true;
}

function originalSlot(name: string): Slot {
  return { bind: name, name };
}

function generatedSlot(name: string, n: number): Slot {
  return { bind: bindName(n), name };
}

function bindName(n: number): string {
  return `:p${n}`;
}

function rewritten(sql: string, order: readonly number[], name: (n: number) => string): string {
  const pieces: string[] = [];
  let from = 0;
  eachVariable(sql, (text, at) => {
    pieces.push(sql.slice(from, at) + name(order[pieces.length] as number));
    from = at + text.length;
  });
  return pieces.join("") + sql.slice(from);
}

function rangeError(message: string): ServiceError {
  return new ServiceError("sql", message, { sqlite: "SQLITE_RANGE" });
}

function postgresCastError(type: string): ServiceError {
  return new ServiceError("sql", `SQLite does not support PostgreSQL's cast syntax ::${type}`, {
    sqlite: "SQLITE_ERROR",
    hint: `write CAST(… AS ${type.toUpperCase()})`,
  });
}

function missingValueError(name: string): ServiceError {
  return new ServiceError("sql", `no value was given for the parameter ${name}`, {
    sqlite: "SQLITE_RANGE",
    hint: name === "?" ? "name the parameter, or send the values as a list" : "send null for NULL",
  });
}

function missingPrefixError(name: string): ServiceError {
  return new ServiceError("sql", `invalid parameter name ${JSON.stringify(name)}`, {
    sqlite: "SQLITE_RANGE",
    hint: `include the prefix that the statement uses, such as ":${name}"`,
  });
}
