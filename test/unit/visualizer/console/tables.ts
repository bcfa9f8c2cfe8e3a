/** Runs the console's statements on plain SQLite. */
import type { DatabaseSync, SQLInputValue } from "node:sqlite";
import { isReal, type Value } from "../../../../core/crdt/value.ts";
import type { Statement } from "../../../../visualizer/console/follow.ts";
import type { Column, Table } from "../../../../visualizer/console/session.ts";

export function column(name: string, type: string, key = 0): Column {
  return { name, type, key, not_null: key > 0, default: null, generated: false };
}

export function tableOf(name: string, columns: readonly Column[], more?: Partial<Table>): Table {
  const usual = { kind: "replicated", writable: true, without_rowid: false, aside: 0 } as const;
  return { name, columns, references: [], ...usual, ...more };
}

export function runOn(db: DatabaseSync, [sql, parameters]: Statement): Value[][] {
  const values = parameters.map((value) => (isReal(value) ? value.real : value) as SQLInputValue);
  const statement = db.prepare(sql, { returnArrays: true });
  const rows = sql.includes("?1")
    ? statement.all(Object.fromEntries(values.map((value, i) => [`?${i + 1}`, value])))
    : statement.all(...values);
  return rows as unknown as Value[][];
}
