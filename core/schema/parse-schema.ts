/**
 * Parses CREATE TABLE statements into replicated tables. What cannot be replicated is refused with one line that names
 * the table, the column and the fix. What only SQLite can enforce (UNIQUE, CHECK, foreign keys, generated columns) is
 * recorded. `docs/develop/merging.md` says how merge policies are declared.
 */
import { utf8Length } from "../base/utf8.ts";
import { maxKeyColumns, maxNameBytes } from "../wire/limits.ts";
import { affinityOf, normalise, zeroOf } from "../crdt/affinity.ts";
import { type ColumnSyntax, type KeyPart, TableParser, type TableSyntax } from "./parse-table.ts";
import type {
  Affinity,
  ColumnSchema,
  ConstraintSchema,
  MergePolicy,
  TableSchema,
} from "../crdt/schema.ts";
import { SchemaError, tokenize, upperCase } from "../sql/sql-tokens.ts";
import { whyNotStored } from "../crdt/store-class.ts";
import { isCount } from "../crdt/policies.ts";
import type { Value } from "../crdt/value.ts";
import { policyName } from "../crdt/custom-policy.ts";
import { memoize } from "../base/memoize.ts";

export type ParsedSchema =
  /** The tables are sorted by name, in code unit order. */
  | { readonly ok: true; readonly tables: readonly TableSchema[] }
  /** `error` is one line. `statement` is the index of the faulty text in the list, and `at` the offset in that text. */
  | { readonly ok: false; readonly error: string; readonly statement: number; readonly at: number };

/** Each text holds any number of CREATE TABLE statements. */
export function parseSchema(sql: readonly string[]): ParsedSchema {
  const tables: TableSchema[] = [];
  const names = new Set<string>();
  for (let statement = 0; statement < sql.length; statement++) {
    try {
      const text = sql[statement] as string;
      const parser = new TableParser(text, tokenize(text));
      while (!parser.atEnd()) {
        const syntax = parser.table();
        const folded = foldCase(syntax.name);
        if (names.has(folded))
          throw new SchemaError(`table ${syntax.name} is defined twice`, syntax.at);
        names.add(folded);
        tables.push(toTable(syntax));
      }
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      return { ok: false, error: error.message, statement, at: error.at };
    }
  }
  tables.sort((a, b) => (a.name < b.name ? -1 : 1));
  return { ok: true, tables };
}

/** `parseSchema` of one statement. */
export const parseTable = memoize((sql) => parseSchema([sql]));

/** SQLite ignores case in names, but only for ASCII letters. */
export function foldCase(name: string): string {
  const lower = name.toLowerCase();
  // Returning the same string keeps V8's cached hash of it, which speeds up lookups in maps.
  if (lower === name) return name;
  if (!/[\u0080-\uffff]/.test(name)) return lower;
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
}

function toTable(syntax: TableSyntax): TableSchema {
  const { name, strict, withoutRowid } = syntax;
  checkName(`table ${name}`, name, syntax.at);
  if (/^sqlite_/i.test(name)) {
    throw new SchemaError(
      `table ${name}: names beginning with sqlite_ are reserved for SQLite`,
      syntax.at,
    );
  }
  const seen = new Set<string>();
  for (const column of syntax.columns) {
    checkName(`column ${column.name} of ${name}`, column.name, column.at);
    const folded = foldCase(column.name);
    if (seen.has(folded))
      throw new SchemaError(`column ${column.name} of ${name} is defined twice`, column.at);
    seen.add(folded);
  }
  const stored = syntax.columns.filter((column) => column.generated === null);
  const key = keyOf(syntax, stored);
  const rowidKey = isRowid(syntax, stored, key);
  const columns = stored.map((column, i) => toColumn(syntax, column, key.includes(i)));
  const table: TableSchema = {
    name,
    ...formerly(syntax),
    ...(syntax.regional ? { regional: true as const } : {}),
    ...(syntax.wholeRows ? { wholeRows: true as const } : {}),
    ...(syntax.skipUnchanged ? { skipUnchanged: true as const } : {}),
    ...(syntax.noHistory ? { noHistory: true as const } : {}),
    columns,
    keyColumns: key,
    dataColumns: columns.map((_, i) => i).filter((i) => !key.includes(i)),
    strict,
    withoutRowid,
    rowidKey,
    constraints: constraintsOf(syntax),
  };
  for (const column of columns) {
    const why = column.hasDefault ? whyNoDefault(table, column, column.defaultValue) : null;
    if (why !== null) throw new SchemaError(why, syntax.at);
  }
  return table;
}

function formerly({ name, was }: Pick<ColumnSyntax, "name" | "was">): { readonly id?: string } {
  return was === null || was === name ? {} : { id: was };
}

/**
 * The key columns that would take NULL in SQLite and have no default.
 * @throws SchemaError
 */
export function nullableKeys(syntax: TableSyntax): ColumnSyntax[] {
  const key = keyOf(syntax, syntax.columns);
  if (syntax.strict || syntax.withoutRowid || isRowid(syntax, syntax.columns, key)) return [];
  return syntax.columns.filter(({ notNull, defaultValue, defaultExpression }, i) => {
    return key.includes(i) && !notNull && (defaultValue ?? defaultExpression ?? null) === null;
  });
}

function checkName(what: string, name: string, at: number): void {
  if (name === "") throw new SchemaError(`${what}: the name must not be empty`, at);
  if (name.includes("\0"))
    throw new SchemaError(`${what}: the name must not contain a NUL character`, at);
  if (!name.isWellFormed()) throw new SchemaError(`${what}: the name is not valid Unicode`, at);
  if (utf8Length(name) <= maxNameBytes) return;
  throw new SchemaError(`${what}: the name is longer than ${maxNameBytes} bytes`, at);
}

/**
 * Suggests an existing UNIQUE constraint as the primary key. Equal inserts on two nodes then merge into one row instead
 * of conflicting.
 */
function likelyKey({ columns, constraints }: TableSyntax): string {
  const filled = columns.filter(({ notNull }) => notNull);
  const own = filled.find((column) => column.constraints.some(({ kind }) => kind === "unique"));
  if (own !== undefined) return `; ${own.name} is UNIQUE: write PRIMARY KEY there`;
  const names = new Set(filled.map(({ name }) => foldCase(name)));
  for (const { kind, text } of constraints) {
    const parts = kind === "unique" ? /\(([^()]*)\)/.exec(text)?.[1]?.split(",") : undefined;
    if (parts?.every((part) => names.has(foldCase(part.trim()))) !== true) continue;
    return `; write PRIMARY KEY in place of UNIQUE (${parts.map((part) => part.trim()).join(", ")})`;
  }
  return "";
}

/** Indexes of the key columns among `stored`. */
function keyOf(syntax: TableSyntax, stored: readonly ColumnSyntax[]): number[] {
  const { name } = syntax;
  const own = syntax.columns.filter((column) => column.primaryKey !== null);
  if (own.length + Number(syntax.key !== null) > 1) {
    throw new SchemaError(
      `table ${name} has two primary keys: list the columns in one PRIMARY KEY (…)`,
      syntax.at,
    );
  }
  const only = own[0];
  const parts: KeyPart[] =
    only !== undefined ? [{ name: only.name, collation: null, at: only.at }] : (syntax.key ?? []);
  if (parts.length === 0) {
    throw new SchemaError(
      `table ${name} has no primary key: replication needs one to identify rows, so declare one${likelyKey(syntax)}`,
      syntax.at,
    );
  }
  if (parts.length > maxKeyColumns) {
    throw new SchemaError(
      `table ${name}: a primary key can have at most ${maxKeyColumns} columns`,
      syntax.at,
    );
  }
  return parts.map((part, i) => {
    const at = stored.findIndex((column) => foldCase(column.name) === foldCase(part.name));
    if (at < 0)
      throw new SchemaError(
        `the primary key of ${name} names ${part.name}, which is not a stored column`,
        part.at,
      );
    const twice = parts.findIndex((other) => foldCase(other.name) === foldCase(part.name)) !== i;
    if (twice)
      throw new SchemaError(`the primary key of ${name} names ${part.name} twice`, part.at);
    const column = stored[at] as ColumnSyntax;
    const collation = part.collation ?? column.collation;
    if (collation !== null && !/^binary$/i.test(collation)) {
      throw new SchemaError(
        `column ${column.name} of ${name}: COLLATE ${collation} would treat different keys as equal; remove it from the primary key`,
        part.at,
      );
    }
    return at;
  });
}

/** An INTEGER PRIMARY KEY is the rowid, except when the column is declared PRIMARY KEY DESC: a quirk of SQLite. */
function isRowid(
  syntax: TableSyntax,
  stored: readonly ColumnSyntax[],
  key: readonly number[],
): boolean {
  if (syntax.withoutRowid || key.length !== 1) return false;
  const column = stored[key[0] as number] as ColumnSyntax;
  return /^integer$/i.test(column.type.trim()) && column.primaryKey !== "descending";
}

function toColumn(table: TableSyntax, column: ColumnSyntax, isKey: boolean): ColumnSchema {
  const where = `column ${column.name} of ${table.name}`;
  const fail = (why: string) => new SchemaError(`${where}: ${why}`, column.at);
  const type = column.type.replace(/\s+/g, " ");
  const affinity = columnAffinity(table, column, fail);
  const notNull = column.notNull || isKey;
  const declared = policyOf(column, fail);
  const customPolicy = customPolicyIn(declared);
  const policy = customPolicy === null ? (declared as MergePolicy) : "lww";
  if (column.autoincrement) {
    throw fail(
      "AUTOINCREMENT is not supported in a replicated table; remove it, and a key omitted from an INSERT is generated so that it is unique across nodes",
    );
  }
  if (isKey) checkKeyColumn(type, declared, fail);
  if (policy === "counter" && (affinity !== "integer" || !notNull)) {
    throw fail("a counter must be a NOT NULL integer; write INTEGER COUNTER NOT NULL DEFAULT 0");
  }
  const { defaultValue, defaultExpression } = column;
  const schema: ColumnSchema = {
    name: column.name,
    ...formerly(column),
    declaredType: type,
    affinity,
    notNull,
    defaultValue: notNull ? zeroOf(affinity) : null,
    hasDefault: false,
    policy,
    ...(customPolicy === null ? {} : { customPolicy }),
    ...(defaultExpression === undefined ? {} : { defaultExpression }),
  };
  return defaultValue === undefined ? schema : withDefault(schema, defaultValue);
}

/** Returns the column with `declared` as its constant default. */
export function withDefault(column: ColumnSchema, declared: Value): ColumnSchema {
  const { defaultExpression: _, ...schema } = column;
  const value = normalise(declared, column.affinity);
  if (value === null && column.notNull) return schema;
  return { ...schema, defaultValue: value, hasDefault: true };
}

function checkKeyColumn(type: string, policy: string, fail: (why: string) => SchemaError): void {
  if (type === "" || /^any$/i.test(type)) {
    throw fail(
      "a primary key needs a type, or 1 and '1' would be two rows; write TEXT, INTEGER or BLOB",
    );
  }
  if (policy !== "lww")
    throw fail(`a primary key cannot have a merge policy; remove ${policy.toUpperCase()}`);
}

/** The types of STRICT tables. SQLite accepts no other words there, so a merge policy has to go in a comment. */
const strictTypes = new Set(["INT", "INTEGER", "REAL", "TEXT", "BLOB", "ANY"]);

function columnAffinity(
  table: TableSyntax,
  column: ColumnSyntax,
  fail: (why: string) => SchemaError,
): Affinity {
  if (!table.strict) return affinityOf(column.type);
  const type = upperCase(column.type);
  if (!strictTypes.has(type)) {
    const policy = /^(\w+) (counter|max|min)$/i.exec(column.type.replace(/\s+/g, " "));
    if (policy !== null) {
      throw fail(
        `in a STRICT table write ${policy[1]} /* patina: ${(policy[2] as string).toLowerCase()} */`,
      );
    }
    throw fail(
      `a STRICT table allows INT, INTEGER, REAL, TEXT, BLOB and ANY, not ${column.type || "a missing type"}`,
    );
  }
  return type === "ANY" ? "blob" : affinityOf(type);
}

function policyOf(column: ColumnSyntax, fail: (why: string) => SchemaError): string {
  const inType = /(?:^|\s)(counter|max|min)\s*(?:\(.*\))?$/i.exec(column.type)?.[1]?.toLowerCase();
  const said = column.directive;
  if (said !== null && !/^(counter|max|min|lww)$/.test(said) && customPolicyIn(said) === null) {
    throw fail(
      `"patina: ${said}" is not a merge policy; use counter, max, min or lww, or merge NAME with the lower-case name of a custom policy`,
    );
  }
  if (said !== null && inType !== undefined && said !== inType) {
    throw fail(`its type declares the merge policy ${inType}, but its comment declares ${said}`);
  }
  return said ?? inType ?? "lww";
}

function customPolicyIn(directive: string): string | null {
  const name = /^merge\s+(.*)$/.exec(directive)?.[1] ?? "";
  return policyName.test(name) ? name : null;
}

/** Why `value` (normalised) cannot be the column's default; null if it can. */
export function whyNoDefault(
  table: TableSchema,
  column: ColumnSchema,
  value: Value,
): string | null {
  const why =
    column.policy === "counter" && !isCount(value)
      ? `column ${column.name} of ${table.name} is a counter and requires an integer`
      : whyNotStored(table, column, value);
  return why === null ? null : `${why}: correct its DEFAULT`;
}

function constraintsOf(syntax: TableSyntax): ConstraintSchema[] {
  const constraints: ConstraintSchema[] = [];
  for (const column of syntax.columns) {
    const prefix = `${column.name} `;
    for (const { kind, text } of column.constraints)
      constraints.push({ kind, text: prefix + text });
    if (column.generated !== null) {
      constraints.push({ kind: "generated", text: prefix + column.generated });
    }
  }
  constraints.push(...syntax.constraints);
  return constraints;
}
