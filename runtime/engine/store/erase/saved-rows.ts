/**
 * Schema changes save old data so that they can be undone. After a purge, this file erases from that data the rows that were
 * deleted since, and the values that were overwritten. Data that the change itself dropped is kept for the undo.
 */
import { normalise } from "../../../../core/crdt/affinity.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { nameOfStep, type SchemaStep } from "../../../../core/schema/schema-history.ts";
import { decodeChanges, encodeChunks, type RowChange } from "../../../../core/wire/changes.ts";
import { targetChunkBytes } from "../../../../core/wire/limits.ts";
import { machineMs } from "../../../base/process/clock.ts";
import type { Engine } from "../database/engine.ts";
import { readRows } from "../migration/copy-writer.ts";
import { FormerTable } from "../migration/former-table.ts";
import { type UndoRecord, UndoRecords, undoKeptMs } from "../migration/schema-undo.ts";
import { generationColumn, generationsThatHad, savedRows } from "../migration/undo-row-identity.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import type { Erasing } from "./free-space.ts";
import { recreatedFrom } from "./recreated-rows.ts";

const stepMs = 5;

export function* eraseSavedRows(engine: Engine, steps: readonly SchemaStep[]): Erasing {
  const undo = new UndoRecords(engine);
  for (const { copy, keys, plan, heads } of undo.savedColumns()) {
    yield* rewrite(engine, copy, [generationColumn, ...keys], ([length, ...key]) => {
      // A schema change between two steps replaces the plan.
      if (engine.byId.get(plan.id) !== plan) throw new Error("the schema has changed meanwhile");
      const [row] = readRows(engine, plan, [key]) as [Row];
      return generationsThatHad(row, Number(length), heads, steps).length === 0 ? [] : null;
    });
  }
  for (const { table, columns, savedIn } of undo.lateParts()) {
    if (columns === null) continue;
    yield* rewrite(engine, savedIn, ["row"], ([bytes]) => {
      const [{ key }] = decodeChanges(bytes as Uint8Array) as [RowChange];
      const plan = engine.byId.get(table);
      return plan === undefined || readRows(engine, plan, [key])[0]?.alive ? null : [];
    });
  }
  for (const record of undo.all()) {
    yield* rewrite(engine, undo.convertedRows(record), ["changes"], ([bytes]) => {
      const saved = [...decodeChanges(bytes as Uint8Array)];
      const left = stillConverted(engine, record, saved);
      if (cellCount(left) === cellCount(saved)) return null;
      return left.length === 0 ? [] : encodeChunks(left, targetChunkBytes);
    });
  }
}

/** Rewrites a table of saved rows in steps. `replace` returns null to keep a row, or the values of the rows that replace it. */
function* rewrite(
  engine: Engine,
  table: string,
  columns: readonly string[],
  replace: (values: Value[]) => readonly Uint8Array[] | null,
): Erasing {
  const { db } = engine;
  if (!isTable(db, table)) return;
  for (const batch of savedRows(db, table, columns)) {
    // One saved row may hold many converted values, so a step is limited by time and not by a count of rows.
    while (batch.length > 0) {
      const endMs = machineMs() + stepMs;
      engine.inTransaction(() => {
        engine.flush();
        for (let row = batch.pop(); row; row = machineMs() < endMs ? batch.pop() : undefined) {
          const replacements = replace(row.values);
          if (replacements === null) continue;
          db.prepare(`DELETE FROM ${table} WHERE _rowid_ = ?`).run(row.rowid);
          for (const one of replacements) db.prepare(`INSERT INTO ${table} VALUES (?)`).run(one);
        }
      });
      yield null;
    }
  }
}

/** Of the values that a change of type has saved (`converted-values.ts`), those that their cells still hold in converted form. */
function stillConverted(engine: Engine, record: UndoRecord, saved: RowChange[]): RowChange[] {
  const was = replicatedIn(record.before).find(({ name }) => name === saved[0]?.table);
  const plan = was && engine.byId.get(idOf(was));
  // A later change has dropped the table, and may be undone first.
  if (was === undefined || plan === undefined) return saved;
  const next = replicatedIn(record.after ?? []).find((table) => idOf(table) === plan.id);
  const rows = readRows(
    engine,
    plan,
    saved.map(({ key }) => key),
  );
  return saved.flatMap((change, i) => {
    const { alive, values } = rows[i] as Row;
    const cells = (alive ? change.cells : []).filter((cell) => {
      const id = idOf(was.columns.find(({ name }) => name === cell.column) as Column);
      const at = plan.rules.position(id);
      const affinity = next?.columns.find((column) => idOf(column) === id)?.affinity;
      // Likewise if a later change has dropped or converted the column.
      if (at === undefined || affinity === undefined || !("value" in cell)) return true;
      if (plan.rules.dataColumns[at]?.affinity !== affinity) return true;
      return valuesEqual(values[at] as Value, normalise(cell.value, affinity));
    });
    return cells.length === 0 ? [] : { ...change, cells };
  });
}

type Column = TableSchema["columns"][number];

function cellCount(changes: readonly RowChange[]): number {
  return changes.reduce((sum, { cells }) => sum + cells.length, 0);
}

/**
 * A former table (its copy from before a schema change) takes late writes from nodes that lacked the change. It can be discarded
 * once every member has the change, and has sent its own writes.
 */
export function discardFormerTables(engine: Engine, steps: readonly SchemaStep[]): void {
  const { collection, purged } = engine.purges;
  const mayBeLate = collection.hasAbsentees === true || collection.hasRetired === true;
  if (mayBeLate || !isTable(engine.db, "patina_former")) return;
  const isOpen = ({ id }: SchemaStep): boolean => {
    const [actor, version] = id.split("/");
    return !purged.stable.has(actor as ActorId, Number(version));
  };
  const open = steps.filter(isOpen);
  engine.inTransaction(() => FormerTable.discardBut(engine, new Set(open.map(({ id }) => id))));
}

/** @returns the schema changes for which rows are still saved, each with the time at which they are removed */
export function keptForChanges(
  engine: Engine,
  steps: () => readonly SchemaStep[],
): [what: string, untilMs: number][] {
  const { db } = engine;
  const undo = new UndoRecords(engine);
  const records = undo.withLostRows();
  const former = isTable(db, "patina_former")
    ? db.prepare("SELECT change FROM patina_former").pluck().all()
    : [];
  const hasRows = (table: string): boolean =>
    db.prepare(`SELECT 1 FROM ${table}`).get() !== undefined;
  const late = undo.lateParts().flatMap(({ change, savedIn }) => (hasRows(savedIn) ? change : []));
  const all = records.length + former.length + late.length === 0 ? [] : steps();
  const hasDroppedRows = (record: UndoRecord): boolean =>
    record.lost.some(
      (lost) =>
        recreatedFrom(engine, all, record, lost)?.hasDropped !== false &&
        hasRows(undo.lostRows(record, lost)),
    );
  const kept = new Set([...former, ...late, ...records.filter(hasDroppedRows).map(({ id }) => id)]);
  return all
    .filter(({ id }) => kept.has(id))
    .map(({ id, atMs }) => [`rows from before schema change ${nameOfStep(id)}`, atMs + undoKeptMs]);
}
