/** Checks OR06: in a settled cluster, a version stays staged only while some node is away, and it is then staged on all nodes. */
import { isOfRegion, markOf } from "../../core/node/region.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import type { SimNode } from "../host/node.ts";

/** Null if no version waits without reason. */
export function waitingProblem(nodes: readonly SimNode[]): string | null {
  const live = nodes.filter((node) => node.live && node.store !== null);
  const isSomeAway = nodes.some((node) => !node.live);
  for (const { store, name } of live) {
    for (const range of store?.gate.staged() ?? []) {
      const what = `version ${range.from} of ${range.actor.slice(0, 8)} still waits on ${name}`;
      if (!isSomeAway) return what;
      const isRegional = isOfRegion(range.actor, markOf(store?.region ?? ""));
      const other = live.find(({ store: theirs }) => {
        if (isRegional && theirs?.region !== store?.region) return false;
        return !VersionSet.of(theirs?.gate.staged() ?? []).hasAll(range);
      });
      if (other !== undefined) return `${what}, but not on ${other.name}`;
    }
  }
  return null;
}
