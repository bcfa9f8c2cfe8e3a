/**
 * Finds and checks the schema changes after which old and new writes cannot be merged: a new primary key, or a new merge policy.
 * Such a table or column is rebuilt under a new identity, and the node that made the change fills it from its own rows.
 */
import { hashText } from "../../../../core/base/hash.ts";
import { parseTable } from "../../../../core/schema/parse-schema.ts";
import type { Successor } from "../../../../core/schema/schema-history.ts";
import { recreatedKey } from "../../../../core/schema/schema-names.ts";
import type { Declared } from "../../../../core/schema/schema-rows.ts";
import {
  type Affinity,
  type ColumnSchema,
  idOf,
  type TableSchema,
  mergeAlike,
} from "../../../../core/crdt/schema.ts";
import { nameInSql } from "../../../../core/schema/schema-text.ts";
import type { Engine } from "../database/engine.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { asideNameOf } from "../tables/table-plan.ts";
import { refuseObject } from "./schema-refusal.ts";
import { afterWrite } from "../../../../core/crdt/joined-cell.ts";
import { PolicyError } from "../../../../core/crdt/custom-policy.ts";
import { normalise } from "../../../../core/crdt/affinity.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";

export interface Rebuilt {
  readonly from: TableSchema;
  readonly to: TableSchema;
  /** The ids of the rebuilt columns, as used in versions; null for the whole table. */
  readonly columns: ReadonlySet<string> | null;
}

/** What must be rebuilt to get from `before` to `next`. Tables and columns are matched by id. */
export function rebuiltBy(before: readonly Declared[], next: readonly Declared[]): Rebuilt[] {
  const left = new Map(replicatedIn(next).map((table) => [idOf(table), table]));
  return replicatedIn(before).flatMap((from): Rebuilt[] => {
    const to = left.get(idOf(from));
    if (to === undefined || to === from) return [];
    if (!haveSameKey(from, to)) return [{ from, to, columns: null }];
    const columns = from.columns.flatMap((column) => {
      const after = to.columns.find((one) => idOf(one) === idOf(column));
      return after === undefined || mergeAlike(column, after) ? [] : [idOf(column)];
    });
    return columns.length === 0 ? [] : [{ from, to, columns: new Set(columns) }];
  });
}

/** Maps the old ids of the rebuilt tables and columns to their new ids in `next`. */
export function successorsOf(
  rebuilt: readonly Rebuilt[],
  next: readonly Declared[],
): readonly Successor[] {
  const tables = new Map(replicatedIn(next).map((table) => [table.name, table]));
  return rebuilt.flatMap(({ from, to, columns }): Successor[] => {
    const table = tables.get(to.name);
    if (table === undefined) return [];
    const pairs = from.columns.flatMap((column) => {
      const after = to.columns.find((one) => idOf(one) === idOf(column));
      const now = table.columns.find(({ name }) => name === after?.name);
      const counts = columns === null || columns.has(idOf(column));
      return now === undefined || !counts ? [] : [[idOf(column), idOf(now)] as const];
    });
    return [{ from: idOf(from), to: idOf(table), columns: pairs }];
  });
}

export function replicatedIn(objects: readonly Declared[]): readonly TableSchema[] {
  return objects.flatMap(({ kind, local, sql }) => {
    const parsed = kind === "table" && !local ? parseTable(sql) : null;
    return parsed?.ok === true ? parsed.tables : [];
  });
}

export function haveSameKey(one: TableSchema, two: TableSchema): boolean {
  return keyForm(one) === keyForm(two);
}

function keyForm(table: TableSchema): string {
  const columns = keysOf(table).map((column) => [idOf(column), column.affinity]);
  return JSON.stringify([columns, table.rowidKey]);
}

/** Gives each rebuilt table or column a tag, derived from its new key or policy, from which `withIdentities` makes its new id. */
export function tagsOf(rebuilt: readonly Rebuilt[]): ReadonlyMap<string, string> {
  const tags = new Map<string, string>();
  for (const { from, to, columns } of rebuilt) {
    const table = idOf(from);
    if (columns === null) {
      tags.set(recreatedKey(table, null), (hashText(keyForm(to)).lo >>> 0).toString(16));
    }
    for (const column of to.columns) {
      if (columns?.has(idOf(column)) === true)
        tags.set(recreatedKey(table, idOf(column)), column.customPolicy ?? column.policy);
    }
  }
  return tags;
}

function keysOf({ columns, keyColumns }: TableSchema): readonly ColumnSchema[] {
  return keyColumns.map((i) => columns[i] as ColumnSchema);
}

/** Checks that every row can be copied. @param object the table as requested @throws SchemaRefusedError if one would be lost */
export function refuseRebuild(
  engine: Engine,
  { from, to, columns }: Rebuilt,
  object: SchemaObject,
): void {
  const { db } = engine;
  const refuse = (why: string): never => refuseObject(object, `table ${object.name}: ${why}`);
  if (from.regional === true) {
    refuse(
      "the primary key and merge policies of a regional table cannot be changed; create a table with another name, and copy the rows in each region",
    );
  }
  const known = new Map(from.columns.map((column) => [idOf(column), column]));
  for (const column of to.columns) {
    const before = known.get(idOf(column));
    if (before === undefined || column.customPolicy === undefined) continue;
    if (columns?.has(idOf(column)) !== false) refuseValues(engine, from, before, column, refuse);
  }
  if (columns !== null) return;
  // Only a STRICT table can reject a value; other tables convert or keep it.
  const isOther = to.columns.some((column) => {
    const before = known.get(idOf(column));
    return before !== undefined && (before.affinity !== column.affinity || !from.strict);
  });
  if (to.strict && isOther) {
    refuse(
      "change the primary key and the column types of a STRICT table in separate runs of patina schema apply",
    );
  }
  const fresh = keysOf(to).find((column) => !known.has(idOf(column)));
  if (fresh !== undefined) {
    refuse(
      `column ${fresh.name} is new, so existing rows would have no key; add it and fill it first, then make it the key`,
    );
  }
  const aside = asideNameOf(from.name);
  if (isTable(db, aside) && db.prepare(`SELECT 1 FROM ${quoteName(aside)} LIMIT 1`).get()) {
    refuse("some rows stand aside; resolve their conflicts first (SELECT * FROM patina_conflicts)");
  }
  refuseKeys(engine, from, to, refuse);
}

/** A copy that the custom policy rejects would stay in quarantine on every node, with the other rows of its version. */
function refuseValues(
  { db }: Engine,
  table: TableSchema,
  from: ColumnSchema,
  to: ColumnSchema,
  refuse: (why: string) => never,
): void {
  for (const name of [table.name, asideNameOf(table.name)].filter((one) => isTable(db, one))) {
    const all = db.prepare(`SELECT ${quoteName(from.name)} FROM ${quoteName(name)}`);
    try {
      for (const raw of all.pluck().safeIntegers().iterate())
        afterWrite(to, null, normalise(fromSqlExact(raw), to.affinity));
    } catch (error) {
      if (!(error instanceof PolicyError)) throw error;
      refuse(`its rows cannot be copied: ${error.message}`);
    }
  }
}

/** Lets SQLite check that the new key is unique and never NULL. */
function refuseKeys(
  engine: Engine,
  from: TableSchema,
  to: TableSchema,
  refuse: (why: string) => never,
): void {
  const { db } = engine;
  const keys = keysOf(to);
  const names = keys.map(({ name }) => quoteName(name)).join(", ");
  const were = keys.map((key) => {
    const before = from.columns.find((column) => idOf(column) === idOf(key)) as ColumnSchema;
    return { name: nameInSql(before.name), from: before.affinity, to: key.affinity };
  });
  const list = were.map(({ name }) => name).join(", ");
  const columns = keys.map(({ name, declaredType }) => `${quoteName(name)} ${declaredType}`);
  const check = to.rowidKey ? `, CHECK (typeof(${names}) = 'integer')` : "";
  const table = nameInSql(from.name);
  // CHECKs are ignored in merge mode, which may still be set.
  engine.hold("local");
  db.exec("DROP TABLE IF EXISTS temp.patina_keys");
  db.exec(
    `CREATE TEMP TABLE patina_keys (${columns.join(", ")}, PRIMARY KEY (${names})${check}) WITHOUT ROWID`,
  );
  try {
    db.exec(`INSERT INTO temp.patina_keys SELECT ${list} FROM ${table}`);
  } catch (error) {
    if (!isAboutRow(error)) throw error;
    const stored = were.map(convertedSql).join(", ");
    const faults = [
      ["is NULL in some rows", `WHERE ${were.map(({ name }) => `${name} IS NULL`).join(" OR ")}`],
      ...(to.rowidKey
        ? [["is not an integer in some rows", `WHERE ${stored} <> CAST(${stored} AS INTEGER)`]]
        : []),
    ];
    const [fault, query] = faults
      .map(([what, where]) => [what, `SELECT * FROM ${table} ${where}`] as const)
      .find(([, select]) => db.prepare(`${select} LIMIT 1`).get() !== undefined) ?? [
      "is not unique",
      `SELECT ${list}, count(*) FROM ${table} GROUP BY ${stored} HAVING count(*) > 1`,
    ];
    const key = keys.map(({ name }) => name).join(", ");
    refuse(`(${key}) ${fault}; correct these rows first: ${query}`);
  } finally {
    db.exec("DROP TABLE IF EXISTS temp.patina_keys");
  }
}

/**
 * SQL for the value that a column stores once it has another affinity. Unlike CAST, an affinity leaves values that it
 * cannot convert unchanged.
 */
function convertedSql({ name, from, to }: { name: string; from: Affinity; to: Affinity }): string {
  if (from === to || to === "blob") return name;
  if (to === "text") return `iif(typeof(${name}) = 'blob', ${name}, CAST(${name} AS TEXT))`;
  const number = `CAST(${name} AS ${to === "real" ? "REAL" : "NUMERIC"})`;
  return `iif(CAST(${name} AS NUMERIC) = ${name}, ${number}, ${name})`;
}
