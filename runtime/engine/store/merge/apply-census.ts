/**
 * Applies new censuses (CT25). In a census, a rebuilt node lists which of the rows inserted by certain versions are still alive.
 * The others are deleted here: that node has purged their tombstones, so the rows could otherwise come back.
 */
import type { PreparedChange } from "../../../../core/crdt/merge.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { KeptCensus } from "../database/censuses.ts";
import { LogOrigin } from "../log/log-origin.ts";
import { allRows } from "./key-range.ts";
import { RowBatch } from "./row-batch.ts";

const rowsPerBatch = 1000;

/** Call outside a transaction. @returns whether there was a new census */
export function applyCensuses(engine: Engine): boolean {
  const fresh = engine.censuses.all.filter(({ isApplied }) => !isApplied);
  if (fresh.length === 0) return false;
  engine.inFlushedTransaction(() => {
    engine.beginBulk();
    for (const kept of fresh) {
      for (const plan of engine.plans.values()) endGenerations(engine, plan, kept);
      engine.censuses.markApplied(kept);
    }
    engine.settle();
    // Listeners tell commits apart by the last log id.
    engine.nextId();
  });
  return true;
}

function endGenerations(engine: Engine, plan: TablePlan, kept: KeptCensus): void {
  const { id, census } = kept;
  for (const rows of allRows(engine, plan, false)) {
    const deletes = rows.flatMap((row) =>
      census.deletesIn(plan.rules, row, engine.purges.purged.stable),
    );
    mergeDeletes(
      engine,
      plan,
      deletes.map(([change, by]) => [change, by instanceof LogOrigin ? by.id : id]),
    );
  }
  const { all } = engine.censuses;
  for (const listing of all) {
    for (const other of listing === kept ? all : [kept]) {
      const deletes = listing.census.deletesBy(other.census, plan.rules);
      while (deletes.length > 0)
        mergeDeletes(
          engine,
          plan,
          deletes.splice(-rowsPerBatch).map((change) => [change, listing.id]),
        );
    }
  }
}

/** @param deletes each with the log id of its version */
function mergeDeletes(
  engine: Engine,
  plan: TablePlan,
  deletes: readonly (readonly [PreparedChange, number])[],
): void {
  if (deletes.length === 0) return;
  const batch = new RowBatch(engine, plan);
  batch.load(
    deletes.map(([{ key }]) => key),
    deletes.map(([{ keyText }]) => keyText),
  );
  for (const [change, id] of deletes) batch.merge(change, engine.origins.get(id));
  batch.flush();
}
