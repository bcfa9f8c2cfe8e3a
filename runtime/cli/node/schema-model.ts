/** A schema in an empty database in memory, so that SQLite answers questions about its columns and keys. */
import Database from "better-sqlite3";
import { foldCase } from "../../../core/crdt/parse-schema.ts";
import { catalogSchema } from "../../catalog/schema.ts";
import type { Db } from "../../sqlite/db.ts";
import { formatRefusal, type SchemaObject, splitSchema } from "../../sqlite/text/schema-source.ts";
import { CliError, exitCodes } from "../exit-codes.ts";

export interface Column {
  readonly name: string;
  readonly type: string;
  readonly notnull: number;
  readonly dflt_value: string | null;
  /** The position in the primary key, from 1; 0 for other columns. */
  readonly pk: number;
  /** 0 unless the column is generated, or a hidden column of a virtual table. */
  readonly hidden: number;
}

export interface ForeignKey {
  readonly id: number;
  readonly parent: string;
  readonly from: readonly string[];
  readonly to: readonly string[];
}

/** @throws CliError */
export function objectsOf(statements: readonly string[]): readonly SchemaObject[] {
  const split = splitSchema(statements.map((text) => ({ name: "schema", text })));
  if (!split.ok) throw new CliError(exitCodes.schemaRefused, formatRefusal(split.refusal));
  return split.objects;
}

/** Leaves out the service catalogue. Unless all its objects are there, such names are the user's. */
export function withoutCatalog<T extends { readonly name: string }>(
  objects: readonly T[],
): readonly T[] {
  const own = new Set(objectsOf([catalogSchema.text]).map(({ name }) => name));
  const others = objects.filter(({ name }) => !own.has(name));
  return objects.length - others.length === own.size ? others : objects;
}

export function modelOf(objects: readonly SchemaObject[]): Db {
  const db = new Database(":memory:");
  for (const kind of ["table", "virtual", "index", "view", "trigger"]) {
    for (const object of objects) if (object.kind === kind) db.exec(object.sql);
  }
  return db;
}

export function sameName(a: string, b: string): boolean {
  return foldCase(a) === foldCase(b);
}

export function allColumnsOf(db: Db, table: string): Column[] {
  return db.prepare("SELECT * FROM pragma_table_xinfo(?, 'main')").all(table) as Column[];
}

/** The columns that an INSERT can set. */
export function columnsOf(db: Db, table: string): Column[] {
  return allColumnsOf(db, table).filter(({ hidden }) => hidden === 0);
}

export function keyOf(db: Db, table: string): string[] {
  const key = columnsOf(db, table).filter(({ pk }) => pk > 0);
  return key.sort((a, b) => a.pk - b.pk).map(({ name }) => name);
}

export function foreignKeysOf(db: Db, table: string): ForeignKey[] {
  const parts = db
    .prepare("SELECT * FROM pragma_foreign_key_list(?, 'main') ORDER BY id, seq")
    .all(table) as { id: number; table: string; from: string; to: string | null }[];
  return [...Map.groupBy(parts, ({ id }) => id)].map(([id, columns]) => {
    const parent = columns[0]?.table ?? "";
    const to = columns.flatMap((column) => column.to ?? []);
    const from = columns.map((column) => column.from);
    return { id, parent, from, to: to.length > 0 ? to : keyOf(db, parent) };
  });
}
