/** Copies a rebuilt node's idempotency keys and their answers into its new database, replacing those of the snapshot. */
import type { ActorId } from "../../../../core/base/ids.ts";
import { isOfRegion, markOf } from "../../../../core/node/region.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { inheritOutcomes } from "../process/outcome-table.ts";

/**
 * Clients wait for the version that an answer names. If that version was written anew, it never reaches the cluster. The
 * answer then names the last of the new versions, which covers the earlier ones, or none if all were left out.
 */
export function carryAnswers(from: SqliteStore, into: SqliteStore): void {
  const ranges = VersionSet.heldIn(into.holdings()).ranges();
  const heldUpTo = new Map(
    ranges.filter((one) => one.from === 1).map(({ actor, to }) => [actor, to]),
  );
  const mark = markOf(from.region);
  inheritOutcomes(into.engine.db, from.engine.db, (answer) => {
    if (answer.version === null) return answer;
    const actor = (answer.author as ActorId | undefined) ?? from.actor;
    if (answer.version <= (heldUpTo.get(actor) ?? 0)) return { ...answer, author: actor };
    const heir = isOfRegion(actor, mark) ? into.regionalActor : into.actor;
    return { ...answer, author: heir, version: heldUpTo.get(heir) ?? null };
  });
}
