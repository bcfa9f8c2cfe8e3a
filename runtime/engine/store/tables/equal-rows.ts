/** Finds the rows that conflict with a given row in a UNIQUE index on plain columns. */
import type { Value } from "../../../../core/crdt/value.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { fromSqlExact, type SqlValue, toSql } from "../../../base/sqlite/sql-value.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { TablePlan } from "./table-plan.ts";
import type { UniqueIndex } from "./unique-index.ts";

/**
 * @param table quoted: the table of `plan`, or its aside table.
 * @returns the keys of the matching rows. NULL matches nothing.
 */
export function equalRows(
  statements: StatementCache,
  plan: TablePlan,
  table: string,
  index: UniqueIndex,
  key: readonly Value[],
  values: readonly Value[],
): Value[][] {
  const { keyNames, rules } = plan;
  const parameters: SqlValue[] = [];
  for (const name of index.columns) {
    const at = rules.keyColumns.findIndex((column) => column.name === name);
    const i = rules.dataColumns.findIndex((column) => column.name === name);
    const value = at >= 0 ? key[at] : values[i];
    if (value === null || value === undefined) return [];
    const column = at >= 0 ? rules.keyColumns[at] : rules.dataColumns[i];
    parameters.push(toSql(value, column?.affinity ?? "blob"));
  }
  const sql = plan.sql(`${table} rivals ${index.name}`, () => {
    const equal = index.columns.map(
      (name, i) => `${quoteName(name)} = ? COLLATE ${quoteName(index.collations[i] ?? "BINARY")}`,
    );
    return `SELECT ${keyNames.join(", ")} FROM ${table} WHERE ${equal.join(" AND ")}`;
  });
  const rows = statements.get(sql).raw().safeIntegers().all(parameters);
  return (rows as unknown[][]).map((row) => row.map(fromSqlExact));
}
