/** Confirms the unsigned data in a database built from one member's snapshot, by comparing it with another's snapshot (CT10). */
import type { Row } from "../../../../core/crdt/row.ts";
import type { Scope } from "../../../../core/snapshot/confirmation.ts";
import { isCovered, type Side } from "../../../../core/snapshot/pieces.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import type { Engine } from "../../store/database/engine.ts";
import { isStripped } from "../../store/merge/copy-stripped.ts";
import { allRows } from "../../store/merge/key-range.ts";
import type { TablePlan } from "../../store/tables/table-plan.ts";

/**
 * Each unsigned piece (cell or delete) of `built` must be in `witness`. Each of `witness` must be in `built`, or overwritten
 * there.
 * @param built it has merged all versions that `witness` has applied
 * @returns where they differ; null if they agree. It names no key, since it goes to the log
 */
export function findDifference(built: Engine, witness: Engine, scope: Scope): string | null {
  for (const engine of [built, witness]) engine.flushNow();
  const [ours, theirs] = [stableIn(built, scope), stableIn(witness, scope)];
  if (ours.without(theirs).count + theirs.without(ours).count > 0)
    return "in the versions that their last purge has covered";
  if (censusesIn(built, scope) !== censusesIn(witness, scope))
    return "in the rows that a rebuilt node has deleted";
  for (const [id, { schema }] of new Map([...witness.byId, ...built.byId])) {
    if ((schema.regional === true) !== (scope === "regional") || built.gone.has(id)) continue;
    if (!isTableSame(built, witness, id)) return `in table ${schema.name}`;
  }
  return null;
}

function stableIn({ purges: { collection } }: Engine, scope: Scope): VersionSet {
  return VersionSet.of((scope === "shared" ? collection : collection.region)?.stable ?? []);
}

/** As text, the censuses (a rebuilt node's lists of the rows that it still had) in force whose signatures may be gone. */
function censusesIn(engine: Engine, scope: Scope): string {
  const { censuses, purges, origins, region } = engine;
  const texts = censuses.all.flatMap(({ id, census }) => {
    const origin = origins.get(id);
    if (region.has(origin.actor) !== (scope === "regional")) return [];
    if (census.isSpent(origin, purges.purged.stable)) return [];
    if (!purges.isStable(origin) && !isStripped(engine, origin)) return [];
    const parts = censuses.partsOf(id).map(({ payload }) => Buffer.from(payload).toString("hex"));
    return [origin.actor, origin.version, ...parts].join();
  });
  return texts.sort().join(" ");
}

function isTableSame(built: Engine, witness: Engine, id: string): boolean {
  const [ourPlan, theirPlan] = [built.byId.get(id), witness.byId.get(id)];
  const ours = sideOf(built, (ourPlan ?? theirPlan) as TablePlan);
  const theirs = sideOf(witness, (theirPlan ?? ourPlan) as TablePlan);
  for (const [row, other] of pairs(rowsOf(built, ourPlan), rowsOf(witness, theirPlan))) {
    if (row !== undefined && !isCovered(ours, row, theirs, other, false)) return false;
    if (other !== undefined && !isCovered(theirs, other, ours, row, true)) return false;
  }
  return true;
}

function sideOf(engine: Engine, { rules }: TablePlan): Side {
  const { purges } = engine;
  return {
    rules,
    purged: purges.purged,
    isCompared: (origin) => purges.isStable(origin) || isStripped(engine, origin),
  };
}

function* rowsOf(engine: Engine, plan: TablePlan | undefined): Generator<Row, undefined> {
  for (const rows of plan === undefined ? [] : allRows(engine, plan, true)) yield* rows;
}

/** Joins two lists that are sorted by key. */
function* pairs(
  ours: Iterator<Row, undefined>,
  theirs: Iterator<Row, undefined>,
): Generator<[Row | undefined, Row | undefined]> {
  let [a, b] = [ours.next().value, theirs.next().value];
  while (a !== undefined || b !== undefined) {
    const takesOurs = a !== undefined && (b === undefined || a.keyText <= b.keyText);
    const takesTheirs = b !== undefined && (a === undefined || b.keyText <= a.keyText);
    yield [takesOurs ? a : undefined, takesTheirs ? b : undefined];
    if (takesOurs) a = ours.next().value;
    if (takesTheirs) b = theirs.next().value;
  }
}
