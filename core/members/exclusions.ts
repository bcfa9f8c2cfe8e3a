/** Finds the absent members whose keys the certificate authority has withdrawn, so that they can be removed for good (MR05). */
import { type Address, stemOf } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import type { Absence } from "./record.ts";

type Node = Pick<Replica, "membership" | "members" | "records">;

/**
 * A member that has not heard of the withdrawal still counts the excluded host, so both sides of a partition could have a
 * majority. So none is removed unless all others are here, or the members that are here outnumber all that are not.
 */
export function endable(
  { membership, records }: Node,
  nowMs: number,
  isExcluded: (absence: Absence) => boolean,
): Address[] {
  if (!records.absences().some(isExcluded)) return [];
  records.followMoves();
  const excluded = new Set(records.absences().filter(isExcluded));
  const missing = [...records.absences()].filter(
    ({ state, sinceMs }) =>
      (state === "down" || state === "unmet") && nowMs - sinceMs < records.patience.decisionMs,
  );
  const { alive, suspect } = membership.stats();
  const isWhole = suspect === 0 && missing.every((one) => excluded.has(one));
  return isWhole || alive > suspect + missing.length ? [...excluded].map((one) => one.address) : [];
}

/**
 * Whether another host runs under the member's name.
 * @param hasOneKey whether the authority has tied the name to one host. Otherwise several nodes may share it.
 */
export function isSuperseded(
  { members }: Node,
  { name, nodeId, fullIncarnation }: Absence,
  hasOneKey: (name: string) => boolean,
): boolean {
  if (name === undefined || nodeId === null || !hasOneKey(name)) return false;
  return members
    .alive()
    .some(
      (one) =>
        one.name === name &&
        stemOf(one.nodeId) !== stemOf(nodeId) &&
        one.epoch > (fullIncarnation?.epoch ?? 0),
    );
}
