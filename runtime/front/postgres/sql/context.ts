/** The state of one statement's translation: its parameters, the values to bind, and the rights that it needs. */
import type { Node, SelectStmt } from "libpg-query";
import { isReal, type Value } from "../../../../core/crdt/value.ts";
import type { Allowance } from "../../common/allowance.ts";
import { type PgFunctionName, pgFunctions } from "../../../base/sqlite/pg-values/functions.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { fromSqlExact, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { maxVariables } from "../../../../core/sql/sql-text.ts";
import { PgError } from "../errors.ts";
import { metered, type PgType } from "../types/types.ts";
import type { Relation, Right } from "./relations.ts";
import type { Rows, Scope } from "./scope.ts";
import {
  type Execution,
  type Expr,
  type Getter,
  isVolatile,
  list,
  scaleOf,
  type Type,
} from "./typed.ts";
import { isStyled, usualStyle } from "../../../base/sqlite/pg-values/text-forms.ts";
import type { StatementStyle } from "./statement.ts";
import type { SequenceMap } from "../../../../core/schema/sequences.ts";
import { unsupported } from "./tree.ts";

/** Expressions and queries contain each other, so their modules reach each other through this. */
export interface Rules {
  readonly expression: (node: Node | undefined, scope: Scope) => Expr;
  readonly select: (statement: SelectStmt, outer: Scope) => Rows;
  /** @throws PgError if there is no such table or view, or the caller lacks the right */
  readonly relation: (name: string, right: Right) => Relation;
  readonly enums: readonly PgType[];
  readonly sequences: SequenceMap;
  /** Like `relation`, whatever the caller's rights. */
  readonly describe: (name: string) => Relation;
}

/** Some operands are printed twice, so nested ones could double the text at each level. */
const maxPrinted = 32 * 1024 * 1024;
/** Printing this many characters costs about as much time and memory as parsing one. */
const printedPerByte = 32;

export class Context {
  readonly rules: Rules;
  readonly parameters: Type[];
  /** The cost limit for translating the statement on this thread. Each execution has its own limit. */
  readonly allowance: Allowance;
  readonly locks = new Set<string>();
  style: StatementStyle = usualStyle;
  setsStyle = false;
  /** A call that changes a sequence, if there is one, as named in error messages. */
  changesSequence: string | undefined;
  readsSequence = false;
  /** Whether the statement may call nextval(). This is set before any part is translated. */
  mayCallNextval = false;
  /** Whether the statement is a write with RETURNING. */
  returns = false;
  /** True in the rows of an INSERT with OVERRIDING SYSTEM VALUE. */
  overrides = false;
  /** In order: the calls of advisory lock functions, and the others of `session-calls.ts`. */
  readonly sessionCalls: (
    | { readonly name: string; readonly key: readonly Getter[] }
    | { readonly get: Getter }
  )[] = [];
  /** Where in the text, in bytes, the innermost expression that failed is. */
  failedAt: number | undefined;
  /** Run at each execution, before the values are computed. */
  readonly checks: ((execution: Execution) => unknown)[] = [];
  /** Above 0 inside CASE and the like, where an operand that would fail may never be evaluated. */
  conditional = 0;
  /** The calls that may change the session: those that are certain to be evaluated exactly once. */
  readonly evaluatedOnce = new Set<unknown>();
  /** True in DECLARE and EXPLAIN, where no call is certain to be evaluated. */
  isPostponed = false;
  /** The names of the tables in FROM, by their aliases. */
  readonly tables = new Map<string, string>();
  /** The tables and views that the statement reads, with the case of their names folded. */
  readonly reads = new Set<string>();
  /** What the statement assigns to each column; null for a default or for several values. */
  assigned = new Map<string, Expr | null>();
  readonly #getters: Getter[] = [];
  readonly #sequenceNames = new Set<Getter>();
  readonly #references = new Map<number, Expr>();
  readonly #constants = new Map<string, Expr>();
  #aliases = 0;
  #printed = 0;

  constructor(rules: Rules, declared: readonly Type[], allowance: Allowance) {
    this.allowance = allowance;
    this.rules = rules;
    this.parameters = [...declared];
  }

  /** SQLite ignores case and resolves names by other rules, so it is given only generated ones. */
  alias(): string {
    return `"#${++this.#aliases}"`;
  }

  /** Whether merging this subquery into its outer query would repeat a call, or move one before its ORDER BY. */
  mustKeepApart(sql: string): boolean {
    return isVolatile(sql) || (this.mayCallNextval && sql.includes(" ORDER BY "));
  }

  parameter(number: number): Expr {
    if (number < 1 || number > 65_535)
      throw new PgError("42P02", `there is no parameter $${number}`);
    while (this.parameters.length < number) this.parameters.push("unknown");
    const reference =
      this.#references.get(number) ??
      this.bound("unknown", ({ values }) => values[number - 1] ?? null);
    this.#references.set(number, reference);
    const value = { ...reference, type: this.parameters[number - 1] as Type };
    return { ...(value.type === "numeric" ? this.numeric(value) : value), parameter: number };
  }

  /** A value that is computed for each execution. No statement contains NUL, which therefore marks its place. */
  bound(type: Type, known: Getter): Expr {
    return { sql: `\0${this.#getters.push(known) - 1}\0`, type, known };
  }

  /** The first argument of one call of nextval() or setval(). It is written into the text at each execution. */
  sequenceName(name: Getter): string {
    this.#sequenceNames.add(name);
    return this.bound("text", name).sql;
  }

  constant(type: Type, value: Value): Expr {
    const known = (): Value => value;
    if (value === null) return { sql: "NULL", type, known };
    const isInteger = typeof value === "bigint" || Number.isSafeInteger(value);
    if (isInteger) return { sql: `(${value as number})`, type, known, notNull: true };
    const isText = typeof value === "string" && !value.includes("\0");
    if (isText) return { sql: quoteText(value), type, known, notNull: true };
    // Binding keeps every bit of a real, which SQLite's reading of decimals does not promise.
    const key = isReal(value) ? `real ${value.real}` : `${typeof value} ${String(value)}`;
    const reference = this.#constants.get(key) ?? this.bound(type, known);
    this.#constants.set(key, reference);
    return { ...reference, type, notNull: true };
  }

  /**
   * Calls one of the pg_ functions. With known arguments it is called before SQLite runs: a look-up stays free of
   * function calls, which would send it to a reader process.
   */
  call(name: PgFunctionName, type: Type, ...given: readonly (Expr | string | number)[]): Expr {
    const args = given.map((arg) => (typeof arg === "object" ? arg : this.constant("text", arg)));
    const result = this.#call(
      name,
      type,
      args.map((arg) => this.exact(arg)),
    );
    if (type !== "numeric" || !/^pg_(arith|math|extract)$/.test(name)) return result;
    const rounds = /^'([/^]|sqrt|exp|ln|log10)'$/.test(args[0]?.sql ?? "");
    const multiplied = args.some((arg) => arg.multiplied || arg.sql === "'*'");
    return { ...this.numeric(result, rounds || args.some(({ rounded }) => rounded)), multiplied };
  }

  /** The form of a value that pg_ functions and results take: for a `numeric`, with all digits and trailing zeros. */
  exact(value: Expr): Expr {
    const scale = scaleOf(value);
    if (value.exact !== undefined || !scale) return value.exact ?? value;
    return this.#call("pg_numeric_text", "numeric", [value, this.constant("int4", scale)]);
  }

  /** The inverse of `exact`: converts a `numeric` to a number that SQLite can compare, and remembers its exact form. */
  numeric(exact: Expr, rounded = false): Expr {
    const number = this.#call("pg_number", "numeric", [
      exact,
      this.constant("int4", rounded ? 15 : 0),
    ]);
    return { ...number, exact, stored: exact.sql, rounded };
  }

  /** An expression whose result is one of `values`, which have the same type. */
  choice(values: readonly Expr[], print: (values: readonly Expr[]) => string): Expr {
    const { type, scale, ignoresCase } = values[0] as Expr;
    if (!values.some((value) => value.exact ?? scaleOf(value)))
      return { sql: print(values), type, scale, ignoresCase };
    const sql = print(values.map((value) => this.exact(value)));
    return {
      ...this.numeric(
        { sql, type },
        values.some(({ rounded }) => rounded),
      ),
      multiplied: values.some(({ multiplied }) => multiplied),
      scale,
    };
  }

  #call(name: PgFunctionName, type: Type, args: readonly Expr[]): Expr {
    const getters = args.map(({ known }) => known);
    if (this.conditional > 0 || !getters.every((getter) => getter !== undefined)) {
      return { sql: `${name}(${list(args)})`, type };
    }
    return this.bound(type, (execution) => {
      const values = getters.map((getter) => getter(execution));
      return metered(execution.allowance, type, values, () =>
        fromSqlExact(pgFunctions[name](...values.map(toSqlExact))),
      );
    });
  }

  /** The last arguments of a pg_ function whose result for these types may depend on the session's style. */
  styleFor(...types: Type[]): Expr[] {
    if (!types.some((type) => isStyled(type, this.style))) return [];
    const { zone, intervals, bytea } = this.style;
    return [zone, intervals, bytea].map((text) => this.constant("text", text));
  }

  /** Like `styleFor`, for a function that takes only the time zone. */
  zoneFor(type: Type): Expr[] {
    return type === "timestamptz" ? this.styleFor(type).slice(0, 1) : [];
  }

  /** Counts work, in characters printed. */
  count(characters: number): void {
    this.allowance.spend(characters / printedPerByte);
    this.#printed += characters;
    if (this.#printed <= maxPrinted) return;
    throw new PgError("54001", "the statement is too complex", { hint: "Split the statement." });
  }

  /** Turns the placeholders of `bound` in the finished text into SQLite's variables, and returns the function that binds them. */
  binder(marked: string): (execution: Execution) => Statement {
    this.count(marked.length);
    const getters: Getter[] = [];
    const names = new Map<Getter, number>();
    const parts = marked.split("\0");
    for (let i = 1; i < parts.length; i += 2) {
      const getter = this.#getters[Number(parts[i])] as Getter;
      // An operand that is printed twice would take two values.
      if (names.has(getter))
        throw unsupported(`${this.changesSequence} in this place`, "Compute it in a subquery.");
      if (this.#sequenceNames.has(getter)) names.set(getter, i);
      else getters.push(getter);
      parts[i] = "?";
    }
    if (getters.length > maxVariables) {
      throw new PgError("54000", `a statement can have at most ${maxVariables} parameters`, {
        hint: "Pass arrays with = ANY($1) or unnest($1), or use COPY.",
      });
    }
    const [sql, checks] = [parts.join(""), this.checks];
    return (execution) => {
      for (const check of checks) check(execution);
      const parameters = getters.map((getter) => getter(execution));
      for (const [getter, i] of names) {
        const name = getter(execution);
        parts[i] = name === null ? "NULL" : quoteText(name as string);
      }
      return { sql: names.size === 0 ? sql : parts.join(""), parameters };
    };
  }
}
