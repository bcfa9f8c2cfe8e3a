/**
 * Selects the rows that a schema change must copy so that each keeps its values. Runs before the change is in force.
 */
import { normalise } from "../../../core/crdt/affinity.ts";
import type { Row } from "../../../core/crdt/row.ts";
import type { Successor } from "../../../core/crdt/schema-history.ts";
import { idOf, type TableSchema } from "../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../core/crdt/value.ts";
import type { RowChange } from "../../../core/wire/changes.ts";
import type { Engine } from "../engine/engine.ts";
import { KeyRange } from "../merge/key-range.ts";
import { withConstants } from "../schema/expression-defaults.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { changeOf, type CopyWriter, renamed, valuesOf } from "./copy-writer.ts";

const everything = new Uint8Array(0);

/** Fills a rebuilt table, or rebuilt columns. @param table its new definition */
export function copyToSuccessor(
  engine: Engine,
  writer: CopyWriter,
  { from, to, columns }: Successor,
  table: TableSchema,
): void {
  const plan = engine.byId.get(from) as TablePlan;
  const keys = plan.rules.keyColumns.map((column) => [idOf(column), idOf(column)] as const);
  const ids = from === to ? [...keys, ...columns] : columns;
  copyEach(engine, writer, plan, table, (row) =>
    changeOf(table, renamed(valuesOf(plan.rules, row), ids), from === to ? row.causalLength : 1),
  );
}

/**
 * Rows older than a column have no value of their own and show its default. If the default changes, they get the old
 * one as their value. The exception is a NULL that is no longer allowed: there people want the new default.
 */
export function keepDefaults(engine: Engine, writer: CopyWriter, table: TableSchema): void {
  const plan = engine.byId.get(idOf(table));
  if (plan === undefined) return;
  const next = new Map(withConstants(table).columns.map((column) => [idOf(column), column]));
  const changed = plan.rules.dataColumns.flatMap((before, at) => {
    const after = next.get(idOf(before));
    if (after === undefined || (before.defaultValue === null && after.notNull)) return [];
    const value: Value = before.defaultValue;
    if (valuesEqual(normalise(value, after.affinity), after.defaultValue)) return [];
    return [{ at, cell: { column: idOf(before), value } }];
  });
  if (changed.length === 0) return;
  copyEach(engine, writer, plan, table, ({ key, causalLength, origins }) => {
    const cells = changed.flatMap(({ at, cell }) => (origins[at] === null ? cell : []));
    return cells.length === 0 ? null : { table: plan.id, key, causalLength, cells };
  });
}

function copyEach(
  engine: Engine,
  writer: CopyWriter,
  from: TablePlan,
  to: TableSchema,
  change: (row: Row) => RowChange | null,
): void {
  engine.foldNow();
  for (const rows of new KeyRange(engine, from, everything, everything).batches(true)) {
    writer.copy(
      to,
      rows.flatMap((row) => (row.alive ? change(row) : null) ?? []),
    );
  }
}
