/** Starts a group that supersedes one whose majority is lost. `core/agreement/recovery.ts` decides from what. */
import { randomInt } from "node:crypto";
import { groupKey } from "../../../core/agreement/checkpoint.ts";
import type { VoterStatus } from "../../../core/agreement/commands.ts";
import { type MirrorTable, parseGroup } from "../../../core/agreement/mirror.ts";
import {
  chooseSource,
  copiesOf,
  type Copy,
  type Source,
} from "../../../core/agreement/recovery.ts";
import { type Group, isMajority, isNewerGroup } from "../../../core/agreement/state.ts";
import type { Address } from "../../../core/base/ids.ts";
import type { AgreementOrder } from "../service/agreement-service.ts";
import { type Fleet, isSameSet, refusal, until } from "./fleet.ts";
import { drawGroupId, serving } from "./founding.ts";

type Order = AgreementOrder & { order: "recover" };

/** Consul's longest lock delay. Also the least TTL that is assumed, since the last sessions may be unknown. */
const minuteMs = 60_000;
/** For replication to bring the last writes of the mirror. */
const catchUpMs = 10_000;

/** @returns what the operator must know */
export async function recover(fleet: Fleet, known: Group, order: Order): Promise<string[]> {
  const named = await fleet.enlist(order.voters);
  const addresses = [...named, ...known.voters, ...known.wanted].map(({ address }) => address);
  // Any member may have the newest mirror, or have been named by an interrupted recovery.
  const [leader, found] = await Promise.all([
    fleet.leader(),
    fleet.inspect([...addresses, ...fleet.running.map(({ addr }) => addr)]),
  ]);
  if (leader !== null && leader.delayMs > 0 && isSameSet(leader.group?.wanted ?? [], named)) {
    if (order.delay_ms !== undefined) await fleet.ask({ op: "delay", delayMs: order.delay_ms });
    return [];
  }
  let old = fleet.node.agreement.group ?? known;
  for (const { group } of found.values())
    if (group !== null && isNewerGroup(group, old)) old = group;
  const serves = (id: string) =>
    found.values().some((one) => one.id === id && one.group?.id === old.id && one.fence === old.id);
  if (leader !== null || isMajority(old.voters, serves))
    throw refusal("the group still has a majority of its voters", "use patina agreement replace");
  const source = await findSource(fleet, old, found, order);
  if (isNewerGroup(fleet.node.agreement.group ?? old, old))
    throw refusal("this node has just learned of a change to the group", "try again");
  const first = source.is === "voter" ? source.address : undefined;
  const voters = named.toSorted(
    (a, b) => Number(b.address === first) - Number(a.address === first),
  );
  if (first !== undefined && voters[0]?.address !== first)
    throw refusal(
      `${fleet.nameOf(first)} has the newest keys`,
      "name it as a voter; it can be replaced afterwards",
    );
  const { id, notes } = await drawGroupId(500 + randomInt(1e6) / 1e3, old.version, found);
  const group = { ...old, id, version: id, voters, wanted: voters };
  const delayMs = order.delay_ms ?? 2 * Math.max(old.longestTtlMs, minuteMs) + minuteMs;
  const keys = source.is === "mirror" && {
    keys: source.keys.map((entry) => ({ ...entry, createIndex: id })),
  };
  for (const [address, status] of found)
    if (
      status.id !== "" &&
      (await fleet.ask({ op: "fence", group: id - 1 }, address as Address)).fence >= id
    )
      throw refusal("another recovery is running", "see patina agreement status");
  await fleet.ask({ op: "found", group, delayMs, ...keys }, voters[0]?.address);
  await serving(fleet, group);
  return [
    `took the keys from ${first === undefined ? "catalog_keys" : fleet.nameOf(first)}; the last writes may be lost`,
    ...describe(fleet, copiesOf(old, found)),
    "all sessions have ended",
    ...notes,
  ];
}

/** @throws ServiceError unless the source is a voter or the mirror */
async function findSource(
  fleet: Fleet,
  old: Group,
  found: ReadonlyMap<string, VoterStatus>,
  order: Order,
): Promise<Source> {
  const { reader } = fleet.catalog;
  const copies = copiesOf(old, found);
  // The catalogue in memory is filled in slices, so it may hold half of a transaction.
  const table = (): MirrorTable => ({
    group: parseGroup(reader.key(groupKey)?.value.toString() ?? ""),
    keys: () => reader.all<{ key: string }>("SELECT key FROM catalog_keys").map(({ key }) => key),
    get: (key) => {
      const row = reader.key(key);
      return row === null ? undefined : { value: row.value, flags: String(row.flags) };
    },
  });
  const choose = () => reader.snapshot(() => chooseSource(old, copies, table(), order.keys_from));
  await until("the mirror", () => !["behind", "torn"].includes(choose().is), catchUpMs).catch(
    () => {},
  );
  const source = choose();
  if (source.is === "voter" || source.is === "mirror") return source;
  if (source.is === "noVoter")
    throw refusal("no running node has a voter's file", "leave out --keys-from");
  const why =
    source.is === "behind"
      ? `this node's mirror is behind that of ${fleet.nameOf(source.address)}`
      : "the mirror does not match its checkpoint, so it may hold part of a transaction";
  throw refusal(
    [why, ...describe(fleet, copies)].join("; "),
    "try another node or backup; or take the rows as they are with --keys-from mirror, or an older state with --keys-from voter",
  );
}

/** All voters, and the newest mirror. */
function describe(fleet: Fleet, copies: readonly Copy[]): string[] {
  const newest = copies.find(({ kind }) => kind === "mirror");
  const lines = copies
    .filter((copy) => copy.kind === "voter" || copy === newest)
    .map(
      ({ kind, address, at }) =>
        `the ${kind} at ${fleet.nameOf(address)} was at term ${at.term}, index ${at.index}`,
    );
  return newest === undefined
    ? [...lines, "the mirror has no checkpoint, so its age is unknown"]
    : lines;
}
