/**
 * Fills a table that a schema change rewrites, without passing its rows through JavaScript. SQLite copies the rows and their
 * clocks (merge metadata), and the table's digest (hash) is taken over. Only the columns that are dropped or converted are then
 * read, by `changed-cells.ts`.
 */
import { haveSameKey } from "../schema/rebuilt.ts";
import { idOf, mergeAlike } from "../../../../core/crdt/schema.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import type { Engine } from "../database/engine.ts";
import type { ApplyOptions } from "../schema/apply-schema.ts";
import { leaveRowidsSql, rowidName } from "../tables/rowid-clocks.ts";
import { MissingAsideTableError } from "../tables/row-store.ts";
import type { RowTable } from "../tables/row-table.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { ChangedCells } from "./changed-cells.ts";

/** Whether each row keeps its key, and each remaining column its way of merging. */
export function mayTransfer(from: TablePlan, to: TablePlan): boolean {
  return (
    haveSameKey(from.schema, to.schema) && columnsWithNewPolicy(from.rules, to.rules).size === 0
  );
}

/** Columns whose merge policy changed, by their ids in versions. */
export function columnsWithNewPolicy(from: TableRules, to: TableRules): ReadonlySet<string> {
  const columns = to.dataColumns.filter((column) => {
    const before = from.dataColumns[from.position(idOf(column)) ?? -1];
    return before !== undefined && !mergeAlike(before, column);
  });
  return new Set(columns.map(idOf));
}

/**
 * Copies `from` into the empty table `to`, which needs an aside table if rows of `from` stand aside. Flush everything first.
 * @throws MissingAsideTableError if SQLite rejects a row. The transaction must then be rolled back.
 */
export function transferTable(
  engine: Engine,
  from: TablePlan,
  to: TablePlan,
  leaving: ApplyOptions["leaving"],
): void {
  const { db } = engine;
  const [source, target] = [engine.rows(from), engine.rows(to)];
  const tables = [[source.table, target.table] as const];
  if (source.asideCount > 0) tables.push([source.aside as RowTable, target.aside as RowTable]);
  try {
    copyClocks(db, from, to);
    const cells = new ChangedCells(engine, from, to, leaving);
    withoutTriggers(db, to, () => {
      for (const [old, next] of tables) {
        copyRows(db, from, to, old.name, next.name);
        cells.follow(old, next);
      }
    });
    target.countAside();
    for (const check of to.checks) db.prepare(`SELECT count((${check}\n)) FROM ${to.table}`).get();
  } catch (error) {
    throw isAboutRow(error) ? new MissingAsideTableError(to.schema.name, error) : error;
  }
}

function copyClocks(db: Db, from: TablePlan, to: TablePlan): void {
  if (from.rowids !== null && to.rowids === null) {
    for (const sql of leaveRowidsSql(from)) db.exec(sql);
    from.keyed = true;
  }
  db.exec(`INSERT INTO ${to.clock} SELECT * FROM ${from.clock}`);
  if (from.rowids !== null && to.rowids !== null)
    db.exec(`INSERT INTO ${to.rowids.clock} SELECT * FROM ${from.rowids.clock}`);
  db.prepare(
    "INSERT INTO patina_span SELECT ?, first, last, c, step FROM patina_span WHERE n = ?",
  ).run(to.n, from.n);
  to.keyed ||= from.keyed || from.rowids === null;
  db.prepare("UPDATE patina_object SET keyed = ? WHERE n = ?").run(Number(to.keyed), to.n);
  to.sum.addSum(from.sum);
  to.dead = from.dead;
  to.buried = from.buried;
}

/** A new column gets its constant default. Rowids stay, if clocks are stored under them. */
function copyRows(db: Db, from: TablePlan, to: TablePlan, old: string, next: string): void {
  const rowid = from.rowids !== null && to.rowids !== null ? [rowidName] : [];
  const sources = to.columns.map((id) => from.dataNames[from.rules.position(id) ?? -1]);
  const defaults = to.rules.defaults.filter((_, i) => sources[i] === undefined);
  const names = [...rowid, ...to.keyNames, ...to.dataNames];
  const values = [...rowid, ...from.keyNames, ...sources.map((name) => name ?? "?")];
  // OR FAIL needs no statement journal.
  db.prepare(
    `INSERT OR FAIL INTO ${next} (${names.join()}) SELECT ${values.join()} FROM ${old}`,
  ).run(defaults.map(toSqlExact));
}

/**
 * If a table has any trigger, SQLite first writes all rows of an INSERT … SELECT to a temporary file. Only the triggers
 * that feed virtual tables have an effect here.
 */
function withoutTriggers(db: Db, plan: TablePlan, work: () => void): void {
  if (plan.indexTriggers.length > 0) return work();
  const triggers = db
    .prepare<[string], { readonly name: string; readonly sql: string }>(
      "SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE ORDER BY rowid",
    )
    .all(plan.schema.name);
  for (const { name } of triggers) db.exec(`DROP TRIGGER ${quoteName(name)}`);
  work();
  for (const { sql } of triggers) db.exec(sql);
}
