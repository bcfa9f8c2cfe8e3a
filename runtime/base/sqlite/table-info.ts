/** Reads the columns, keys and indexes of a table or view from SQLite's pragmas. A table that does not exist has no columns. */
import { foldCase } from "../../../core/schema/parse-schema.ts";

/** A connection of either SQLite binding: better-sqlite3 or node:sqlite. */
export interface Readable {
  prepare(sql: string): { all(...parameters: string[]): unknown[] };
}

/** A row of `PRAGMA table_xinfo`. */
export interface Column {
  readonly name: string;
  readonly type: string;
  readonly notnull: number;
  readonly dflt_value: string | null;
  /** The position in the primary key, from 1; 0 for other columns. */
  readonly pk: number;
  /** 0 unless the column is generated. */
  readonly hidden: number;
}

/** `hidden` of a generated column that is not stored. */
export const virtualColumn = 2;

export interface ForeignKey {
  readonly id: number;
  readonly parent: string;
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly onUpdate: string;
  readonly onDelete: string;
}

/** The columns of `SELECT *`. Columns that were added to the table later come last, wherever the schema lists them. */
export function allColumnsOf(db: Readable, table: string): Column[] {
  return db.prepare("SELECT * FROM pragma_table_xinfo(?) WHERE hidden <> 1").all(table) as Column[];
}

/** Whether `SELECT *` leaves out some columns, as it does for a full-text table. */
export function hasHiddenColumns(db: Readable, table: string): boolean {
  return db.prepare("SELECT 1 FROM pragma_table_xinfo(?) WHERE hidden = 1").all(table).length > 0;
}

export function allColumnNames(db: Readable, table: string): string[] {
  return allColumnsOf(db, table).map(({ name }) => name);
}

/** The columns that an INSERT without a column list fills. */
export function columnsOf(db: Readable, table: string): Column[] {
  return allColumnsOf(db, table).filter(({ hidden }) => hidden === 0);
}

export function columnNames(db: Readable, table: string): string[] {
  return columnsOf(db, table).map(({ name }) => name);
}

export function keyOf(db: Readable, table: string): string[] {
  const key = columnsOf(db, table).filter(({ pk }) => pk > 0);
  return key.sort((a, b) => a.pk - b.pk).map(({ name }) => name);
}

/** The table's indexes, except partial ones. An indexed expression appears as null in `columns`. */
export function fullIndexesOf(
  db: Readable,
  table: string,
): { unique: boolean; columns: (string | null)[] }[] {
  const sql = `SELECT l."unique", json_group_array(i.name ORDER BY i.seqno) AS names
    FROM pragma_index_list(?) l, pragma_index_info(l.name) i WHERE NOT l.partial GROUP BY l.name`;
  const rows = db.prepare(sql).all(table) as { unique: number; names: string }[];
  return rows.map(({ unique, names }) => ({
    unique: unique === 1,
    columns: JSON.parse(names) as (string | null)[],
  }));
}

export const rowidNames = ["rowid", "_rowid_", "oid"];

export function hasRowid(db: Readable, table: string): boolean {
  const sql = "SELECT 1 FROM pragma_table_list(?) WHERE schema = 'main' AND NOT wr";
  return db.prepare(sql).all(table).length > 0;
}

/** A name for the rowid that no column hides; null if there is none. */
export function rowidOf(db: Readable, table: string): string | null {
  const taken = new Set(allColumnNames(db, table).map(foldCase));
  return hasRowid(db, table) ? (rowidNames.find((name) => !taken.has(name)) ?? null) : null;
}

export function foreignKeysOf(db: Readable, table: string): ForeignKey[] {
  const sql = `SELECT id, "table" AS parent, "from", "to", on_update AS onUpdate, on_delete AS onDelete
    FROM pragma_foreign_key_list(?) ORDER BY id, seq`;
  type Part = Omit<ForeignKey, "from" | "to"> & { from: string; to: string | null };
  const parts = db.prepare(sql).all(table) as Part[];
  return Array.from(Map.groupBy(parts, ({ id }) => id).values(), (columns) => {
    const first = columns[0] as Part;
    const to = first.to === null ? keyOf(db, first.parent) : columns.map((one) => one.to ?? "");
    return { ...first, from: columns.map(({ from }) => from), to };
  });
}
