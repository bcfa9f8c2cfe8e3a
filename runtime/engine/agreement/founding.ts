/** Starts a group: the first one, or one that supersedes a group whose majority is lost. */
import { randomInt } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { groupKey, parseGroup } from "../../../core/agreement/mirror.ts";
import { blankEntry } from "../../../core/agreement/operations.ts";
import {
  comparePositions,
  type Entry,
  type Group,
  isAgreed,
  isMajority,
  isNewerGroup,
} from "../../../core/agreement/state.ts";
import type { Address } from "../../../core/base/ids.ts";
import { indexesPerMs } from "../catalog/catalog.ts";
import type { AgreementOrder } from "../service/agreement-service.ts";
import { type Fleet, isSameSet, refusal, until } from "./fleet.ts";

/** Together with the clock, this covers the rounds that only the lost voters knew, at up to 10,000 a second. */
const lostIndexes = 1e10;
/** Consul's longest lock delay. Also the least TTL that is assumed, since the last sessions may be unknown. */
const minuteMs = 60_000;

function firstIndex(above: number): number {
  const index = Math.max(Date.now() * indexesPerMs, above + 1);
  if (index >= 1e14)
    throw refusal("the group's indexes would exceed 14 digits", "check this node's clock");
  return index;
}

/**
 * First writes a claim to the reserved key: a group with id 0, and its future id as its version. It stops plain writes
 * under the prefixes, and of two claims only one is read back. The loser's silences no voter, whatever its clock.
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
  const id = known?.version ?? firstIndex(catalog.state.index);
  const group = { id, version: id, voters, wanted: voters, prefixes, longestTtlMs: 0 };
  for (const [address, status] of await fleet.inspectAll(order.force)) {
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

/** @returns what the operator must know */
export async function recover(
  fleet: Fleet,
  known: Group,
  order: AgreementOrder & { order: "recover" },
): Promise<string[]> {
  const named = await fleet.enlist(order.voters);
  const addresses = [...named, ...known.voters, ...known.wanted].map(({ address }) => address);
  // An interrupted recovery may have named any member.
  const members = fleet.node
    .members()
    .filter(({ state }) => state === "alive" || state === "suspect");
  const [leader, found] = await Promise.all([
    fleet.leader(),
    fleet.inspect([...addresses, ...members.map(({ addr }) => addr)]),
  ]);
  if (leader !== null && leader.delayMs > 0 && isSameSet(leader.group?.wanted ?? [], named)) {
    if (order.delay_ms !== undefined) await fleet.ask({ op: "delay", delayMs: order.delay_ms });
    return [];
  }
  let old = known;
  for (const { group } of found.values())
    if (group !== null && isNewerGroup(group, old)) old = group;
  const survivors = [...found]
    .filter(([, { group }]) => group?.id === old.id)
    .toSorted(([, a], [, b]) => comparePositions(b.stamp, a.stamp));
  const serves = (id: string) => survivors.some(([, one]) => one.id === id && one.fence === old.id);
  if (leader !== null || isMajority(old.voters, serves))
    throw refusal("the group still has a majority of its voters", "use patina agreement replace");
  // One that missed the group's last change is behind the mirror, which has that change.
  const source = survivors.find(([, { stamp }]) => stamp.index >= old.version)?.[0];
  const voters = named.toSorted(
    (a, b) => Number(b.address === source) - Number(a.address === source),
  );
  if (source !== undefined && voters[0]?.address !== source)
    throw refusal(
      `${fleet.nameOf(source)} has the newest keys`,
      "name it as a voter; it can be replaced afterwards",
    );
  const indexes = [...found.values()].flatMap(({ stamp, fence }) => [stamp.index, fence]);
  // Two recoveries at once must not take the same id.
  const id = firstIndex(Math.max(old.version, ...indexes) + lostIndexes) + randomInt(1e9);
  const group = { ...old, id, version: id, voters, wanted: voters };
  const delayMs = order.delay_ms ?? 2 * Math.max(old.longestTtlMs, minuteMs) + minuteMs;
  const keys = source === undefined ? { keys: mirroredKeys(fleet, group) } : {};
  for (const [address, status] of found)
    if (
      status.id !== "" &&
      (await fleet.ask({ op: "fence", group: id - 1 }, address as Address)).fence >= id
    )
      throw refusal("another recovery is running", "see patina agreement status");
  await fleet.ask({ op: "found", group, delayMs, ...keys }, voters[0]?.address);
  await serving(fleet, group);
  return [
    `took the keys from ${source === undefined ? "catalog_keys" : fleet.nameOf(source)}; the last writes may be lost`,
    "all sessions have ended",
  ];
}

function mirroredKeys({ catalog }: Fleet, group: Group): Entry[] {
  const rows = [...catalog.state.keys.values()].filter(({ key }) => isAgreed(group, key));
  return rows.map(({ key, value, flags }) =>
    Object.assign(blankEntry(key, group.id), { value, flags: String(flags) }),
  );
}

async function serving(fleet: Fleet, group: Group): Promise<void> {
  await fleet.spread(group);
  await until("all voters to follow a leader", async () => {
    const leader = await fleet.leader();
    return group.wanted.every(({ id }) => leader?.healthy.includes(id));
  });
}
