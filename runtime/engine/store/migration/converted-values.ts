/**
 * Changing a column's type can lose information, as when `'007'` becomes 7. When the type is changed back, nodes read
 * the original from the log. But the log drops versions that all members hold, so an undo writes such values again from
 * a saved copy.
 */
import { normalise } from "../../../../core/crdt/affinity.ts";
import { isCopyTimestamp } from "../../../../core/crdt/copy-timestamp.ts";
import { nameOfGeneration } from "../../../../core/crdt/generation.ts";
import { mainGenerationOf } from "../../../../core/crdt/main-generation.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { decodeChanges, encodeChunks, type RowChange } from "../../../../core/wire/changes.ts";
import { targetChunkBytes } from "../../../../core/wire/limits.ts";
import type { Engine } from "../database/engine.ts";
import { haveSameKey } from "../schema/rebuilt.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { columnById } from "./conversion/redefinitions.ts";
import { type CopyWriter, readRows, copiedCell } from "./copy-writer.ts";
import { savedRows } from "./undo-row-identity.ts";

/**
 * Saves the values that would not survive conversion to the new type and back, under the names that an undo restores.
 * Call in the transaction that converts them.
 * @param was the table before the change
 * @param next its new definition
 */
export function keepConverted(
  { db }: Engine,
  into: string,
  was: TableSchema,
  plan: TablePlan,
  next: TableSchema,
  rows: readonly Row[],
): void {
  const retyped = plan.rules.dataColumns.flatMap((one, at) => {
    const [from, to] = [was, next].map((table) => columnById(table, idOf(one)));
    return from && to && from.affinity !== to.affinity ? [{ at, from, to }] : [];
  });
  if (retyped.length === 0 || !haveSameKey(was, next)) return;
  const changes = rows.flatMap(({ alive, key, causalLength, values }) => {
    const cells = (alive ? retyped : []).flatMap(({ at, from, to }) => {
      const value = values[at] as Value;
      const back = normalise(normalise(value, to.affinity), from.affinity);
      return valuesEqual(value, back) ? [] : [{ column: from.name, value }];
    });
    return cells.length === 0 ? [] : [{ table: was.name, key, causalLength, cells }];
  });
  if (changes.length === 0) return;
  if (!isTable(db, into)) db.exec(`CREATE TABLE ${into} (changes BLOB)`);
  const insert = db.prepare(`INSERT INTO ${into} VALUES (?)`);
  for (const payload of encodeChunks(changes, targetChunkBytes)) insert.run(payload);
}

/** Writes the saved values that the cells still hold in converted form. @param tables their definitions after the undo */
export function restoreConverted(
  engine: Engine,
  writer: CopyWriter,
  from: string,
  tables: readonly TableSchema[],
): void {
  if (!isTable(engine.db, from)) return;
  engine.flushNow();
  for (const batch of savedRows(engine.db, from, ["changes"])) {
    for (const { values } of batch) {
      const saved = [...decodeChanges(values[0] as Uint8Array)];
      const table = tables.find(({ name }) => name === saved[0]?.table);
      const plan = table && engine.byId.get(idOf(table));
      if (table === undefined || plan === undefined) continue;
      const rows = readRows(
        engine,
        plan,
        saved.map(({ key }) => key),
      );
      const changes = rows.flatMap((row, i) => {
        const { alive, key, origins, values: now } = row;
        const cells = (alive ? (saved[i] as RowChange).cells : []).flatMap((cell) => {
          const column = table.columns.find(({ name }) => name === cell.column);
          const at = column && plan.rules.position(idOf(column));
          if (column === undefined || at === undefined || !("value" in cell)) return [];
          const { affinity } = plan.rules.dataColumns[at] as ColumnSchema;
          const isSame = valuesEqual(now[at] as Value, normalise(cell.value, affinity));
          const isNeeded = isSame && mayLackOriginal(engine, origins[at] ?? null);
          return isNeeded ? [{ ...copiedCell(column, null), value: cell.value }] : [];
        });
        const generation = nameOfGeneration(mainGenerationOf(generationsOf(row)) ?? row);
        return cells.length === 0 ? [] : [{ table: plan.id, key, ...generation, cells }];
      });
      writer.overwrite(table, plan, changes);
    }
  }
}

/**
 * Whether some node may lack the original value: a copied row has only the converted one, and the content of a version
 * that all members hold may have been dropped.
 */
function mayLackOriginal({ clock, purges }: Engine, origin: Origin | null): boolean {
  if (origin === null || origin.version === 0) return true;
  return purges.isStable(origin) || isCopyTimestamp(origin.hlc, clock.last.ms);
}
