/**
 * A row that loses a UNIQUE conflict waits in an *aside* table until the winner, its *rival*, frees the value. `patina_rival`
 * records the rival in tables where only SQLite can detect such conflicts. Elsewhere, waiting rows are found by their values.
 */
import { decodeKey, encodeKey } from "../../../../core/crdt/key.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import type { TablePlan } from "./table-plan.ts";

/** `n`: the table's number in `patina_object`; both keys as their canonical bytes. */
export const rivalTableSql = `
CREATE TABLE IF NOT EXISTS patina_rival (n INTEGER, "key" BLOB, rival BLOB NOT NULL, PRIMARY KEY (n, "key")) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS patina_rival_rival ON patina_rival (n, rival);
`;

export function keepRival(
  statements: StatementCache,
  { n }: TablePlan,
  key: readonly Value[],
  rival: readonly Value[],
): void {
  const sql = "REPLACE INTO patina_rival VALUES (?, ?, ?)";
  statements.get(sql).run(n, encodeKey(key), encodeKey(rival));
}

export function dropRival(
  statements: StatementCache,
  { n }: TablePlan,
  key: readonly Value[],
): void {
  statements.get('DELETE FROM patina_rival WHERE n = ? AND "key" = ?').run(n, encodeKey(key));
}

/** The keys of the aside rows that wait for this row to release its unique values. */
export function waitingFor(
  statements: StatementCache,
  { n, keyAffinities }: TablePlan,
  rival: readonly Value[],
): Value[][] {
  const waiting = statements.pluck('SELECT "key" FROM patina_rival WHERE n = ? AND rival = ?');
  const keys = waiting.all(n, encodeKey(rival)) as Uint8Array[];
  return keys.map((bytes) => decodeKey(bytes, keyAffinities) as Value[]);
}

/** Makes the rows that wait for `rival` wait for `heir` instead. @returns how many there are */
export function inheritRivals(
  statements: StatementCache,
  { n }: TablePlan,
  rival: readonly Value[],
  heir: readonly Value[],
): number {
  const sql = "UPDATE patina_rival SET rival = ? WHERE n = ? AND rival = ?";
  return statements.get(sql).run(encodeKey(heir), n, encodeKey(rival)).changes;
}
