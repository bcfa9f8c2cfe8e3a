/** Some values are erased by versions that overwrite them. One member writes those, and the others wait for it before they do. */
import { stemOf } from "../../../../core/base/ids.ts";
import { lastRoundOf, type PurgeState } from "../../../../core/node/purge-state.ts";
import { markOf } from "../../../../core/node/region.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";

/** The purge's first member writes the versions. In case it is gone, twice as many members may do so after each such wait. */
const turnMs = 5000;

/** It follows from this node's position among the round's members that hold the table. One that has joined since comes last. */
export function waitForTurnMs(
  { region, nodeId }: Pick<SqliteStore, "region" | "nodeId">,
  collection: PurgeState,
  isRegional: boolean,
): number {
  const { members = [] } =
    (isRegional ? lastRoundOf(collection, markOf(region)) : collection) ?? {};
  const rank = members.findIndex((member) => stemOf(member.nodeId) === stemOf(nodeId));
  return turnMs * Math.ceil(Math.log2((rank < 0 ? members.length : rank) + 1));
}
