/**
 * Starts a new group of voters in place of one whose majority is lost. It surveys the nodes, chooses the newest keys
 * (`recovery.ts`), fences the old voters so that they cannot serve again, and founds a group with a higher id. The new group
 * grants no lock until all old sessions must have ended. The steps are a generator that yields only what its host yields, so that
 * a node and the simulator run the same steps.
 */
import type { Address } from "../base/ids.ts";
import type { Command, VoterStatus } from "./commands.ts";
import type { MirrorTable } from "./mirror.ts";
import { chooseSource, copiesOf, type Copy, type Source } from "./recovery.ts";
import { type Group, isMajority, isNewerGroup, isSameSet, type VoterName } from "./state.ts";

/** The nodes that have answered, by address. */
export type Found = ReadonlyMap<string, VoterStatus>;

/** The node at which the operator has given the order. An error of a method ends the recovery, which can be repeated. */
export interface RecoveryHost<Wait> {
  /** The newest group that the node knows now. */
  group(): Group | null;
  /** Asks these nodes and all running members. `leader` is confirmed by a majority. */
  survey(
    addresses: readonly Address[],
  ): Generator<Wait, { leader: VoterStatus | null; found: Found }>;
  ask(command: Command, to?: Address): Generator<Wait, VoterStatus>;
  /** Reads one snapshot of the node's mirror (its copy of the agreed keys in a replicated table). */
  readMirror<T>(read: (table: MirrorTable) => T): T;
  /** Gives replication a limited time to make the condition true. */
  awaitMirror(holds: () => boolean): Generator<Wait, void>;
  /** Returns when the clock has passed the id: see `nextGroupId`. */
  drawGroupId(known: number, found: Found): Generator<Wait, number>;
}

export interface RecoveryOrder {
  readonly voters: readonly VoterName[];
  readonly delayMs?: number | undefined;
  readonly keysFrom?: Copy["kind"] | undefined;
}

/**
 * `contested` means that a competing recovery has a higher id; some nodes may have been fenced. The other refusals have changed
 * nothing.
 */
export type Recovery =
  /** `from`: the voter whose keys were taken; undefined for the mirror */
  | {
      readonly is: "founded";
      readonly group: Group;
      readonly from: string | undefined;
      readonly copies: readonly Copy[];
    }
  /** An earlier order has founded this group, whose delay is still running. */
  | { readonly is: "repeated" }
  | { readonly is: "hasMajority" | "changed" | "contested" }
  /** The voter with the newest keys is not among the voters that the operator has named. */
  | { readonly is: "unnamed"; readonly address: string }
  | (Exclude<Source, { is: "voter" | "mirror" }> & { readonly copies: readonly Copy[] });

/** Consul's longest lock delay. Also the least TTL that is assumed, since the last sessions may be unknown. */
const minuteMs = 60_000;

export function* recoverGroup<Wait>(
  host: RecoveryHost<Wait>,
  known: Group,
  order: RecoveryOrder,
): Generator<Wait, Recovery> {
  const addresses = [...order.voters, ...known.voters, ...known.wanted].map(
    ({ address }) => address,
  );
  // Any member may have the newest mirror, or have been named by an interrupted recovery.
  const { leader, found } = yield* host.survey(addresses);
  if (
    leader !== null &&
    leader.delayMs > 0 &&
    isSameSet(leader.group?.wanted ?? [], order.voters)
  ) {
    if (order.delayMs !== undefined) yield* host.ask({ op: "delay", delayMs: order.delayMs });
    return { is: "repeated" };
  }
  let old = host.group() ?? known;
  for (const { group } of found.values())
    if (group !== null && isNewerGroup(group, old)) old = group;
  const serves = (id: string) =>
    found.values().some((one) => one.id === id && one.group?.id === old.id && one.fence === old.id);
  if (leader !== null || isMajority(old.voters, serves)) return { is: "hasMajority" };

  const copies = copiesOf(old, found);
  const choose = () => host.readMirror((table) => chooseSource(old, copies, table, order.keysFrom));
  yield* host.awaitMirror(() => !["behind", "torn"].includes(choose().is));
  const source = choose();
  if (source.is !== "voter" && source.is !== "mirror") return { ...source, copies };
  if (isNewerGroup(host.group() ?? old, old)) return { is: "changed" };
  const from = source.is === "voter" ? source.address : undefined;
  const voters = order.voters.toSorted(
    (a, b) => Number(b.address === from) - Number(a.address === from),
  );
  if (from !== undefined && voters[0]?.address !== from) return { is: "unnamed", address: from };

  const id = yield* host.drawGroupId(old.version, found);
  for (const [address, status] of found) {
    if (status.id === "") continue;
    const { fence } = yield* host.ask({ op: "fence", group: id - 1 }, address as Address);
    if (fence >= id) return { is: "contested" };
  }
  const group = { ...old, id, version: id, voters, wanted: voters };
  const delayMs = order.delayMs ?? 2 * Math.max(old.longestTtlMs, minuteMs) + minuteMs;
  const keys = source.is === "mirror" && {
    keys: source.keys.map((entry) => ({ ...entry, createIndex: id })),
  };
  yield* host.ask({ op: "found", group, delayMs, ...keys }, voters[0]?.address);
  return { is: "founded", group, from, copies };
}
