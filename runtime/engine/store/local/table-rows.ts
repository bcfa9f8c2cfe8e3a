/** Reads a table's live rows: all columns, in primary-key order, with exact values. */
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Engine } from "../database/engine.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** The live rows that a merge has moved aside. */
export function rowsAside(engine: Engine, table: string): readonly (readonly Value[])[] {
  const plan = engine.plans.get(table);
  const aside = plan === undefined ? null : engine.rows(plan).aside;
  if (plan === undefined || aside === null) return [];
  const names = plan.schema.columns.map(({ name }) => quoteName(name)).join(", ");
  const rows = engine.statements.get(`SELECT ${names} FROM ${aside.name}`).raw().safeIntegers();
  return (rows.all() as unknown[][]).map((row) => row.map(fromSqlExact));
}

export function* readTable(engine: Engine, plan: TablePlan): Generator<readonly Value[]> {
  const { keyNames, schema } = plan;
  const names = schema.columns.map(({ name }) => quoteName(name)).join(", ");
  const keys = keyNames.join(", ");
  const after = `WHERE (${keys}) > (${keyNames.map(() => "?").join(", ")})`;
  const select = (where: string) =>
    `SELECT ${names} FROM ${plan.table} ${where} ORDER BY ${keys} LIMIT ${engine.thresholds.scanRows}`;
  // Read in batches, since nothing could be written while a statement is being stepped through.
  let rows = engine.statements.get(select("")).raw().safeIntegers().all() as unknown[][];
  while (rows.length > 0) {
    for (const row of rows) yield row.map(fromSqlExact);
    const last = rows.at(-1) as unknown[];
    const key = schema.keyColumns.map((i) => last[i]);
    if (rows.length < engine.thresholds.scanRows) return;
    rows = engine.statements.get(select(after)).raw().safeIntegers().all(key) as unknown[][];
  }
}
