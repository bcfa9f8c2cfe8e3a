/**
 * Which internal tables a token may read: the rows that merges left in conflict and the writes that a
 * rebuild left out, so that a program can resolve them. The inspector's copies of the schema lack
 * internal tables, so it uses stand-ins for these.
 */
import type { DatabaseSync } from "node:sqlite";
import { corrosionViews } from "../store/local/corrosion-views.ts";
import { conflictColumns } from "../sqlite/text/conflict-columns.ts";
import { leftOutColumns, leftOutTable } from "../sqlite/text/left-out-columns.ts";
import { quoteName } from "../sqlite/text/quoting.ts";

const conflicts = "patina_conflicts";
const asidePrefix = "patina_aside_";
/** The stand-in table behind the views for Corrosion's clients. The name exists only here. */
const holdings = "patina_holdings";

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

export function namesAside(sql: string): boolean {
  return /patina_aside_/i.test(sql);
}

export function addConflicts(copy: DatabaseSync): void {
  copy.exec(`CREATE TABLE ${conflicts} (${conflictColumns})`);
  copy.exec(`CREATE TABLE ${leftOutTable} (id INTEGER PRIMARY KEY, ${leftOutColumns})`);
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

/** Adds a stand-in `patina_aside_` table for every table, with the same columns, whether or not the node has one. */
export function addAsides(copy: DatabaseSync): void {
  const tables = copy.prepare(
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage <> 0 AND name NOT LIKE 'sqlite~_%' ESCAPE '~' AND name NOT LIKE 'patina~_%' ESCAPE '~'",
  );
  for (const { name } of tables.all()) {
    const aside = quoteName(`${asidePrefix}${String(name)}`);
    copy.exec(`CREATE TABLE ${aside} AS SELECT * FROM ${quoteName(String(name))} WHERE 0`);
  }
}
