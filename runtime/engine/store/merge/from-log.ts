/**
 * Replays the log into a table. Two operators may concurrently create one table with different keys, or one column with
 * different merge policies. The rows written under the losing definition cannot be carried over as they are.
 */
import type { PreparedChange } from "../../../../core/crdt/merge.ts";
import { prepareChange } from "../../../../core/crdt/prepare.ts";
import { slotOf } from "../../../../core/crdt/slots.ts";
import { decodeChanges, type RowChange } from "../../../../core/wire/changes.ts";
import type { Engine } from "../database/engine.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { RowBatch } from "./row-batch.ts";
import { strippedChanges } from "./stripped-changes.ts";

interface Logged {
  readonly id: number;
  readonly actor: number;
  readonly count: number;
}

/**
 * Call inside a transaction, with everything flushed.
 * @param former the table under its losing definition, whose rows have the surviving values of versions whose content was purged
 * @param columns replay only these columns, and only into existing rows; null: all
 */
export function mergeFromLog(
  engine: Engine,
  former: TablePlan,
  plan: TablePlan,
  columns: ReadonlySet<string> | null,
): void {
  let gathered: (readonly [PreparedChange, LogOrigin])[] = [];
  const merge = (): void => {
    const batch = new RowBatch(engine, plan);
    batch.load(
      gathered.map(([{ key }]) => key),
      gathered.map(([{ keyText }]) => keyText),
    );
    for (const [change, origin] of gathered) {
      const { key, keyText, inserter, causalLength } = change;
      if (
        columns === null ||
        slotOf(batch.row(key, keyText), inserter)?.causalLength === causalLength
      )
        batch.merge(change, origin);
    }
    batch.flush();
    gathered = [];
  };
  const rules = new Map([[plan.id, plan.rules]]);
  for (const [origin, left] of engine.purges.any ? strippedChanges(engine, former) : []) {
    const wanted = columns === null ? left : onlyCells(left, columns);
    if (columns !== null && wanted.cells.length === 0) continue;
    // As an update, it would be taken for one of a row that was deleted and purged.
    const change = prepareChange(rules, { ...wanted, isInsert: true }, engine.gone);
    if (change !== null && typeof change !== "string") gathered.push([change, origin]);
    if (gathered.length >= engine.thresholds.mergeChanges) merge();
  }
  // Read all versions first, because merging writes to the log being read.
  const versions = Array.from(versionsIn(engine));
  for (const version of versions) {
    const origin = engine.origins.get(version.id);
    for (const change of changesOf(engine, version, origin, plan, columns)) {
      gathered.push([change, origin]);
    }
    if (gathered.length >= engine.thresholds.mergeChanges) merge();
  }
  merge();
}

/** The applied versions in the log. */
function* versionsIn(engine: Engine): Generator<Logged> {
  for (const { id, actor } of engine.packs.all()) yield { id, actor, count: 1 };
  const rows = engine.db.prepare(
    "SELECT id, actor, count FROM patina_log WHERE version > 0 AND live IS NOT NULL ORDER BY id",
  );
  yield* rows.all() as Logged[];
}

/**
 * The version's changes to this table. Empty if the schema cannot apply one of them: such a version would be
 * quarantined.
 */
function changesOf(
  engine: Engine,
  { id, actor, count }: Logged,
  { version, hlc }: LogOrigin,
  plan: TablePlan,
  columns: ReadonlySet<string> | null,
): readonly PreparedChange[] {
  const changes: PreparedChange[] = [];
  // The old table, which was set aside, still exists under the same id.
  const rules = new Map([[plan.id, plan.rules]]);
  const actorLog = engine.actors.byNumber(actor);
  for (let index = 0; index < count; index++) {
    const { payload } = engine.log.chunk(actorLog, { id, version, hlc, count }, index);
    for (const sent of decodeChanges(payload, { actor: actorLog.actor, version })) {
      if (sent.table !== plan.id) continue;
      const wanted = columns === null ? sent : onlyCells(sent, columns);
      if (columns !== null && wanted.cells.length === 0) continue;
      const change = prepareChange(rules, wanted, engine.gone);
      if (typeof change === "string") return [];
      if (change !== null) changes.push(change);
    }
  }
  return changes;
}

function onlyCells(change: RowChange, columns: ReadonlySet<string>): RowChange {
  return { ...change, cells: change.cells.filter(({ column }) => columns.has(column)) };
}
