/**
 * Which internal tables a token may read: the rows that merges left in conflict and the writes that a
 * rebuild left out, so that a program can resolve them.
 */
import type { DatabaseSync } from "node:sqlite";
import { asidePrefix } from "../../base/sqlite/schema-copy.ts";
import { corrosionViews } from "../store/schema/corrosion-views.ts";
import { leftOutTable } from "../../base/sqlite/text/left-out-columns.ts";

const conflicts = "patina_conflicts";
/** A dummy table, known only to the inspector, behind the compatibility views for clients of Corrosion (a similar database). */
const holdings = "patina_holdings";

/** This table has the definitions of health checks, with their headers and passwords, so SQL needs `admin` for it. */
export const registrationsTable = "catalog_registrations";

export const namesRegistrations = (sql: string): boolean =>
  sql.toLowerCase().includes(registrationsTable);

/**
 * The table whose read right grants access to this internal table; "*" if it has rows of all tables. Null if no read
 * right is enough.
 */
export function rightToOwn(table: string): string | null {
  if (table === conflicts || table === leftOutTable || table === holdings) return "*";
  return table.startsWith(asidePrefix) ? table.slice(asidePrefix.length) : null;
}

/** Whether the table exists only on read-only connections. */
export function isForQueries(table: string): boolean {
  return table === holdings;
}

export function namesOwn(sql: string): boolean {
  return /patina_/i.test(sql);
}

/** A schema table with the same name takes precedence over the view. */
export function addCorrosionViews(copy: DatabaseSync): void {
  copy.exec(`CREATE TABLE ${holdings} (a, b, c)`);
  const taken = copy.prepare("SELECT 1 FROM sqlite_schema WHERE name = ? COLLATE NOCASE");
  for (const { name, columns } of corrosionViews) {
    if (taken.get(name) !== undefined) continue;
    const values = columns.split(",").map((_, i) => "abc"[i]);
    copy.exec(`CREATE VIEW ${name} (${columns}) AS SELECT ${values.join()} FROM ${holdings}`);
  }
}
