/** Collects the network thread's part of the node's status. */
import { isTooOld } from "../../../../core/purge/older-members.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { nodePrefixOf } from "../../../../core/node/region.ts";
import type { Transport } from "../../transport/transport.ts";
import type { StoreInfo } from "../../writer/messages.ts";
import type { StoreClient } from "../../writer/client/store-client.ts";
import type { NetStatus } from "../net-messages.ts";
import type { PeerLag } from "../../service/node-service.ts";
import type { ReplicaHost } from "./replica-host.ts";

export interface StatusSources {
  readonly host: ReplicaHost | null;
  readonly store: StoreClient | null;
  readonly info: StoreInfo | null;
  readonly transport: Transport | null;
  readonly loopDelay: NetStatus["loopDelay"];
  readonly counters: Readonly<Record<string, number>>;
  readonly listsAllHeads: boolean;
}

const unknown: Pick<NetStatus, "lag" | "p99Lag" | "gaps" | "heads" | "members" | "hash" | "rows"> =
  {
    lag: [],
    p99Lag: 0,
    gaps: 0,
    heads: {},
    members: { alive: 0, suspect: 0, down: 0, left: 0 },
    hash: "0000000000000000",
    rows: 0,
  };

export function netStatus(sources: StatusSources): NetStatus {
  const { host, store, info, transport, loopDelay } = sources;
  const replica = host?.replica.stats() ?? null;
  const swim = host?.replica.membership.stats();
  const inbox = replica?.queues.find(({ name }) => name === "inbox")?.size ?? 0;
  return {
    ...(host === null ? unknown : known(host, sources.listsAllHeads)),
    queues: replica?.queues ?? [],
    queueSize: inbox + (store?.waitingRequests ?? 0),
    retired: host === null ? [] : endedMembers(host),
    unlisted: host === null ? [] : unlistedMembers(host),
    olderMembers: host === null ? [] : tooOldMembers(host),
    store: info,
    transport: transport?.stats() ?? null,
    loopDelay,
    counters: {
      ...totals(host?.counters ?? {}, ""),
      ...totals(swim?.counters ?? {}, "swim_"),
      ...totals(
        {
          broadcastFresh: replica?.broadcast.fresh ?? 0,
          broadcastDuplicates: replica?.broadcast.duplicates ?? 0,
          broadcastBatched: replica?.broadcast.batched ?? 0,
          storeRestarts: store?.restarts ?? 0,
        },
        "",
      ),
      ...sources.counters,
      silent_members: host?.replica.silentCount ?? 0,
      swim_pace: host?.replica.membership.pace ?? 1,
      swim_health: swim?.health ?? 0,
    },
  };
}

/** Converts counters to their metric names: snake case, with a prefix and `_total`. */
export function totals(counters: object, prefix: string): Record<string, number> {
  return Object.fromEntries(
    Object.entries(counters).map(([name, value]) => {
      const snake = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      return [`${prefix}${snake}_total`, value as number];
    }),
  );
}

function known(host: ReplicaHost, listsAllHeads: boolean): typeof unknown {
  const { membership, summary, actor: self } = host.replica;
  const { alive, suspect, down, left } = membership.stats();
  const nowMs = performance.now();
  const lag: PeerLag[] = [];
  for (const { actor, state } of membership.members()) {
    if (actor === self || state === "left") continue;
    const { p50, p99 } = host.lag.quantiles(nowMs, actor);
    lag.push({ actorId: actor, p50, p99, versionsBehind: host.behind(actor) });
  }
  const { heads, gaps } = host.books(
    listsAllHeads ? undefined : headsToList([self, ...lag.map(({ actorId }) => actorId)]),
  );
  return {
    lag,
    p99Lag: host.lag.p99(nowMs),
    heads,
    gaps: gaps + host.refusedVersions(),
    members: { alive, suspect, down, left },
    hash: summary.hash,
    rows: summary.rows,
  };
}

function endedMembers({ replica }: ReplicaHost): string[] {
  const listed = replica.membership.members().map(({ address }) => address);
  return listed.filter((address) => replica.records.hasEnded(address));
}

function tooOldMembers({ replica }: ReplicaHost): string[] {
  const running = replica.members.alive();
  return running.filter((one) => isTooOld(one, replica.collection)).map(({ name }) => name);
}

/** Enough for all actors of a young cluster, and for a client to see that two nodes share a history. */
const formerActorsListed = 16;

/** Chooses the actors of these members, and the first few others that it is asked about. */
function headsToList(members: readonly string[]): (actor: ActorId) => boolean {
  const present = new Set(members.map(nodePrefixOf));
  let former = 0;
  return (actor) => present.has(nodePrefixOf(actor)) || ++former <= formerActorsListed;
}

/** The absences to report. Before `from`, the member list may not have arrived yet. After `to`, it would have dropped the member. */
const unlistedMs = { from: 5000, to: 86_400_000 };

function unlistedMembers(host: ReplicaHost): NonNullable<NetStatus["unlisted"]> {
  return host.replica.members
    .unlisted(performance.now())
    .filter(
      ({ state, awayMs }) =>
        state === "down" && awayMs >= unlistedMs.from && awayMs < unlistedMs.to,
    )
    .map(({ address, name = address, state }) => ({ addr: address, name, state }));
}
