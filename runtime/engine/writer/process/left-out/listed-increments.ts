/**
 * Applies the counter increments that a rebuild has listed in `patina_left_out` because it rewrote their versions (CT40). They go
 * to the row generation that they were made in and fire no trigger, as if those versions had arrived.
 */
import { formatHlc } from "../../../../../core/clock/hlc.ts";
import { nameOfGeneration } from "../../../../../core/crdt/generation.ts";
import { type Row, tallyOf } from "../../../../../core/crdt/row.ts";
import { generationsOf } from "../../../../../core/crdt/slots.ts";
import { integerValue } from "../../../../../core/crdt/value.ts";
import { generationOf } from "../../../../../core/node/left-out.ts";
import type { Chunk } from "../../../../../core/node/store.ts";
import type { Applied, AppliedWrites } from "../../../../../core/rejoin/applied-writes.ts";
import { mayBeReceipt } from "../../../../../core/sync/receipts.ts";
import type { RowChange } from "../../../../../core/wire/changes.ts";
import type { Engine } from "../../../store/database/engine.ts";
import { CopyWriter } from "../../../store/migration/copy-writer.ts";
import type { TablePlan } from "../../../store/tables/table-plan.ts";
import type { LeftOutEntry } from "./left-out-entry.ts";

/**
 * Whether all members hold the receipts (records of rewritten versions). Until then the increments must not be applied: a
 * returning node may still bring the original versions, and they would count twice.
 */
export function areReceiptsStable({ actors, purges, log }: Engine): boolean {
  return [...actors.logs].filter(mayBeReceipt).every(({ n, actor, head }) => {
    const isReceipt = head > 0 && log.highest(n, head, head) === null;
    return !isReceipt || purges.purged.stable.has(actor, head);
  });
}

/** @returns the version that adds what the cluster lacks of the entry; none if its generations have ended */
export function addIncrements(
  engine: Engine,
  entry: LeftOutEntry,
  applied: AppliedWrites,
): { readonly chunks: readonly Chunk[]; readonly record: Applied } {
  const { listed } = entry;
  const plan = entry.plan as TablePlan;
  const row = entry.ownRow();
  const changes: RowChange[] = [];
  const marks: Applied["marks"][number][] = [];
  for (const generation of row === undefined ? [] : generationsOf(row)) {
    const totalOf = (column: string, actor: string) => {
      const tally = tallyOf(generation, plan.rules.position(column) as number, actor);
      if (tally === null) return undefined;
      return { upTo: formatHlc(tally.origin.hlc), total: BigInt(tally.total as number | bigint) };
    };
    const increments = listed.source.increments.filter(
      (one) => one.life === generationOf(generation),
    );
    const source = { ...listed.source, increments };
    const remaining = applied.remaining({ ...listed, source }, totalOf);
    if (remaining === null) continue;
    marks.push(...remaining.record.marks);
    const cells = [...remaining.amounts].map(([column, amount]) => {
      const total = (totalOf(column, engine.actorOf(plan))?.total ?? 0n) + amount;
      return { column, add: integerValue(amount), total: integerValue(total) };
    });
    changes.push({ table: plan.id, key: (row as Row).key, ...nameOfGeneration(generation), cells });
  }
  const writer = new CopyWriter(engine, Date.now());
  writer.overwrite(plan.schema, plan, changes);
  return { chunks: writer.chunks, record: { marks, written: listed.source.stamp } };
}
