/**
 * Reads and writes `patina_left_out`, which lists for an operator the writes that this node could not safely apply: after a
 * rebuild or a migration, or because it gave up waiting for the writes that they depend on.
 */
import { integerValue, realValue, type Value } from "../../../../core/crdt/value.ts";
import type { LeftOut, NamedValues } from "../../../../core/node/left-out.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";
import { leftOutColumns, leftOutTable } from "../../../base/sqlite/text/left-out-columns.ts";
import type { Chunk, VersionRange } from "../../../../core/node/store.ts";
import { abandonedReason } from "../../../../core/order/abandoned.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";

export const leftOutTableSql = `CREATE TABLE IF NOT EXISTS ${leftOutTable} (id INTEGER PRIMARY KEY, ${leftOutColumns});
CREATE TABLE IF NOT EXISTS patina_abandoned (entry INTEGER PRIMARY KEY, actor TEXT NOT NULL, version INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS patina_left_out_source (entry INTEGER PRIMARY KEY, written_at TEXT, source TEXT);
CREATE TABLE IF NOT EXISTS patina_left_out_applied (n INTEGER PRIMARY KEY, record TEXT NOT NULL);`;

const insertSql = `INSERT INTO ${leftOutTable} VALUES (?, ?, ?, ?, ?, ?, ?, ?)`;
/** This is a REPLACE because the id may have belonged to an entry which an operator has removed. */
const insertSourceSql = "REPLACE INTO patina_left_out_source VALUES (?, ?, ?)";

/** @returns its id */
function insertEntry(statements: StatementCache, entry: LeftOut): number | bigint {
  const row = rowOf(entry);
  const { lastInsertRowid: id } = statements.get(insertSql).run(row);
  const source = entry.source ? JSON.stringify(entry.source) : null;
  statements.get(insertSourceSql).run(id, row.at(-1), source);
  return id;
}

/** Replaces the entries that came with a snapshot (its sender's) with those of the `former` database and new ones. */
export function keepLeftOut(
  { db, statements }: { readonly db: Db; readonly statements: StatementCache },
  former: Db,
  entries: readonly LeftOut[],
): void {
  const insert = db.prepare(insertSql);
  const copy = (table: string, into: typeof insert): void => {
    db.exec(`DELETE FROM ${table}`);
    const kept = former.prepare(`SELECT * FROM ${table}`).raw().safeIntegers();
    for (const row of kept.iterate()) into.run(row);
  };
  db.transaction(() => {
    copy(leftOutTable, insert);
    copy("patina_abandoned", db.prepare("INSERT INTO patina_abandoned VALUES (?, ?, ?)"));
    copy("patina_left_out_source", db.prepare(insertSourceSql));
    copy(
      "patina_left_out_applied",
      db.prepare("INSERT INTO patina_left_out_applied VALUES (?, ?)"),
    );
    addLeftOut(statements, entries);
  })();
}

export function addLeftOut(statements: StatementCache, entries: readonly LeftOut[]): void {
  for (const entry of entries) insertEntry(statements, entry);
}

/** Records as left out the writes of a staged version whose predecessors the node has given up waiting for. */
export function addAbandoned(
  statements: StatementCache,
  { actor, version }: Pick<Chunk, "actor" | "version">,
  entries: readonly LeftOut[],
): void {
  for (const entry of entries) {
    const id = insertEntry(statements, entry);
    statements.get("REPLACE INTO patina_abandoned VALUES (?, ?, ?)").run(id, actor, version);
  }
}

export function abandonedVersions(statements: StatementCache): VersionSet {
  const all = `SELECT DISTINCT actor, version AS "from", version AS "to" FROM patina_abandoned`;
  return VersionSet.of(statements.get(all).iterate() as Iterable<VersionRange>);
}

export function removeAbandoned(
  statements: StatementCache,
  { actor, from, to }: VersionRange,
): void {
  const those = "FROM patina_abandoned WHERE actor = ? AND version BETWEEN ? AND ?";
  statements
    .get(`DELETE FROM ${leftOutTable} WHERE reason = ? AND id IN (SELECT entry ${those})`)
    .run(abandonedReason, actor, from, to);
  statements.get(`DELETE ${those}`).run(actor, from, to);
}

function rowOf({ table, key, action, values, row, reason, writtenMs }: LeftOut): (string | null)[] {
  const whole = row === null ? null : objectText(new Map([...key, ...row]));
  // The timestamp comes from a peer, so it may not be a valid date.
  const at = new Date(writtenMs).toJSON() as string | null;
  return [null, table, objectText(key), action, objectText(values), whole, reason, at];
}

/** An entry as it is stored. `key`, `values` and `row` are JSON objects, for `valuesIn`. */
export interface StoredEntry {
  readonly id: number;
  readonly table: string;
  readonly key: string;
  readonly action: LeftOut["action"];
  readonly values: string;
  readonly row: string | null;
  readonly reason: LeftOut["reason"];
  readonly written_at: string | null;
  /** A `LeftOutSource`, as JSON. */
  readonly source: string | null;
}

/** Also joins on `written_at`, since an earlier release keeps a snapshot's sources, which belong to another node's entries. */
const selectSql = `SELECT l.*, s.source FROM ${leftOutTable} AS l
  LEFT JOIN patina_left_out_source AS s ON s.entry = l.id AND s.written_at = l.written_at`;

export function findLeftOut(statements: StatementCache, id: number): StoredEntry | undefined {
  return statements.get(`${selectSql} WHERE l.id = ?`).get(id) as StoredEntry | undefined;
}

export function allLeftOut(statements: StatementCache): StoredEntry[] {
  return statements.get(selectSql).all() as StoredEntry[];
}

/** The newest first. */
export function leftOutOfTable(
  statements: StatementCache,
  table: string,
  limit: number,
): Pick<StoredEntry, "id" | "key" | "reason">[] {
  const sql = `SELECT id, "key", reason FROM ${leftOutTable} WHERE "table" = ? ORDER BY id DESC LIMIT ?`;
  return statements.get(sql).all(table, limit) as StoredEntry[];
}

/** The entries with the reason `counter`. Nothing may write until the last has been read. */
export function leftOutIncrements(statements: StatementCache): Iterable<StoredEntry> {
  return statements
    .get(`${selectSql} WHERE l.reason = 'counter'`)
    .iterate() as Iterable<StoredEntry>;
}

export function removeLeftOut(statements: StatementCache, id: number): void {
  statements.get(`DELETE FROM ${leftOutTable} WHERE id = ?`).run(id);
  statements.get("DELETE FROM patina_left_out_source WHERE entry = ?").run(id);
}

export function reduceLeftOut(
  statements: StatementCache,
  id: number,
  { values, reason }: Pick<LeftOut, "values" | "reason">,
): void {
  const update = `UPDATE ${leftOutTable} SET "values" = ?, reason = ? WHERE id = ?`;
  statements.get(update).run(objectText(values), reason, id);
}

export function countLeftOut(statements: StatementCache): number {
  return statements.pluck(`SELECT count(*) FROM ${leftOutTable}`).get() as number;
}

function objectText(values: NamedValues): string {
  const members = [...values].map(([name, value]) => `${JSON.stringify(name)}:${jsonOf(value)}`);
  return `{${members.join(",")}}`;
}

/** The inverse of `objectText`. Numbers are read from their text, which keeps large integers, and tells 1.0 from 1. */
export function valuesIn(json: string): NamedValues {
  const exact = (_: string, value: unknown, context?: { readonly source?: string }): unknown => {
    if (typeof value !== "number") return value;
    const text = context?.source ?? "";
    return /^-?\d+$/.test(text) ? integerValue(BigInt(text)) : realValue(value);
  };
  const parsed = JSON.parse(json, exact) as Record<string, Value | { readonly hex: string }>;
  return new Map(
    Object.entries(parsed).map(([name, value]) => {
      const isBlob = typeof value === "object" && value !== null && "hex" in value;
      return [name, isBlob ? new Uint8Array(Buffer.from(value.hex, "hex")) : value];
    }),
  );
}

/** JSON that SQLite's JSON functions read back exactly. JSON has no BLOBs, so these become objects. */
function jsonOf(value: Value): string {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (value instanceof Uint8Array) return `{"hex":"${Buffer.from(value).toString("hex")}"}`;
  const { real } = value;
  if (!Number.isFinite(real)) return real > 0 ? "9e999" : "-9e999";
  return String(real).includes("e") ? String(real) : `${real}.0`;
}
