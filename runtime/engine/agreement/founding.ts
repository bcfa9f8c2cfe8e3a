/** Carries out `patina agreement init`, which creates a cluster's first group of voters for locks and agreed keys. */
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { groupKey } from "../../../core/agreement/checkpoint.ts";
import type { VoterStatus } from "../../../core/agreement/commands.ts";
import { parseGroup } from "../../../core/agreement/mirror.ts";
import { nextGroupId } from "../../../core/agreement/recovery.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { AgreementOrder } from "../service/agreement-service.ts";
import { type Fleet, refusal, until } from "./fleet.ts";

/** Derives a new group's id from the clock, and resolves when the clock has passed that id. */
export async function drawGroupId(
  marginMs: number,
  known: number,
  found: ReadonlyMap<string, VoterStatus>,
): Promise<{ id: number; notes: string[] }> {
  const { id, waitMs, isAhead } = nextGroupId(Date.now(), marginMs, known, found.values());
  if (id >= 1e14)
    throw refusal("the group's indexes would exceed 14 digits", "check this node's clock");
  await sleep(waitMs);
  const note =
    "fencing tokens are ahead of this node's clock: check it, since they could fall if a backup is restored on new hosts";
  return { id, notes: isAhead ? [note] : [] };
}

/**
 * First writes a claim to the reserved key (the row of `catalog_keys` that describes the group): a group with id 0, and its future
 * id as its version. The claim stops ordinary writes under the prefixes, and of two concurrent claims only one is read back. With
 * id 0, the losing claim cannot supersede the winner's group, even if it was made on a clock that is ahead.
 */
export async function init(fleet: Fleet, order: AgreementOrder & { order: "init" }): Promise<void> {
  const { catalog } = fleet;
  const prefixes = [...new Set(order.prefixes)];
  const before = catalog.state.groupText;
  const known = fleet.node.agreement.group;
  if (known === null) fleet.requireEmpty(prefixes);
  const voters = await fleet.enlist(order.voters);
  if (known !== null && !isDeepStrictEqual([known.wanted, known.prefixes], [voters, prefixes]))
    throw refusal(
      known.id > 0
        ? "the cluster already has a group"
        : "an init with other voters or prefixes is unfinished",
      "see patina agreement status",
    );
  if (known !== null && known.id > 0) return await serving(fleet, known);
  const found = await fleet.inspectAll(order.force);
  const id = known?.version ?? (await drawGroupId(0, catalog.state.index, found)).id;
  const group = { id, origin: id, version: id, voters, wanted: voters, prefixes, longestTtlMs: 0 };
  for (const [address, status] of found) {
    if (status.group?.id === id) return await serving(fleet, group);
    if (status.group !== null)
      throw refusal(
        `${fleet.nameOf(address)} already has a group`,
        "see patina agreement status on that node",
      );
  }
  const claim = JSON.stringify({ ...group, id: 0 });
  try {
    if (!(await fleet.swap(before, claim, order.force)))
      throw refusal("another init is running", "see patina agreement status");
    fleet.requireEmpty(prefixes);
  } catch (error) {
    const sql = "DELETE FROM catalog_keys WHERE key = ? AND value = ? AND flags = 0";
    // A claim that was written twice stays, since the other run may be about to found its group.
    if (parseGroup(before) === null)
      await catalog.write([{ sql, parameters: [groupKey, claim] }], { writesMirror: true });
    throw error;
  }
  await fleet.ask({ op: "found", group, delayMs: 0 }, voters[0]?.address);
  await serving(fleet, group);
}

export async function serving(fleet: Fleet, group: Group): Promise<void> {
  await fleet.spread(group);
  await until("all voters to follow a leader", async () => {
    const leader = await fleet.leader();
    return group.wanted.every(({ id }) => leader?.healthy.includes(id));
  });
}
