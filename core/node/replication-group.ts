/**
 * A group of members that replicate the same versions, with its version tracker, broadcast and anti-entropy. The whole cluster
 * is one such group. If there are regional tables, each region is another (`regional-group.ts`).
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { Batching } from "../gossip/batching.ts";
import { Broadcast } from "../gossip/broadcast.ts";
import type { Peers } from "../gossip/overlay.ts";
import type { QueueSize } from "../swim/membership.ts";
import type { ChunkPool } from "../sync/chunk-pool.ts";
import type { Members } from "../sync/contacts.ts";
import type { Sides } from "../sync/healing.ts";
import { Inbox, maxInboxChunks, type Received } from "../sync/inbox.ts";
import { maxActors } from "../sync/actor-limit.ts";
import { type VersionTracker, maxPartials } from "../sync/version-tracker.ts";
import type { StateView } from "../sync/state-view.ts";
import { Sync, type SyncOptions } from "../sync/sync.ts";
import type { ReplicaConfig } from "./config.ts";
import type { Effect, MemberState, Now, Plane, StoreResponse } from "./event.ts";
import { IdSource, machineOf, machines } from "./ids.ts";
import { PushIntake } from "./push-intake.ts";
import { queueSizes } from "./queue-sizes.ts";
import type { Chunk } from "./store.ts";
import type { StallOf } from "../stall/stall.ts";

export interface GroupOptions {
  readonly self: Address;
  readonly members: Members & Peers;
  readonly sides: Sides;
  readonly stallOf?: StallOf | undefined;
  readonly actors: SyncOptions["actors"];
  readonly tracker: VersionTracker;
  readonly state: StateView;
  readonly ids: IdSource;
  readonly config: ReplicaConfig;
  readonly rng: Rng;
  readonly chunks: ChunkPool | undefined;
  readonly actorWatch: SyncOptions["actorWatch"];
  readonly serves?: SyncOptions["serves"];
}

export class ReplicationGroup {
  readonly tracker: VersionTracker;
  readonly state: StateView;
  readonly broadcast: Broadcast;
  readonly sync: Sync;
  readonly #batching: Batching;
  readonly #inbox: Inbox;
  readonly #intake: PushIntake;

  constructor(options: GroupOptions) {
    const { self, members, sides, tracker, state, ids, config, rng, chunks, actorWatch } = options;
    this.tracker = tracker;
    this.state = state;
    this.#inbox = new Inbox(tracker, config.sync, ids, chunks);
    const gossipIds = new IdSource(machines.gossip);
    this.#batching = new Batching(config.gossip.batchMs ?? 0, members, gossipIds);
    this.sync = new Sync({
      self,
      tracker,
      inbox: this.#inbox,
      state,
      members,
      sides,
      forward: (now, chunk, out) => {
        const writer = options.actors.memberOf(chunk.actor);
        const origin = writer && members.regionOf(writer.address);
        // The other members of the actor's region get it there sooner (GO20).
        const lacksIt = (member: Address): boolean =>
          !sides.wasApart(now, member) &&
          (sides.isNear(member) || members.regionOf(member) !== origin);
        this.broadcast.forward(now, chunk, lacksIt, out);
      },
      actors: options.actors,
      stallOf: options.stallOf,
      serves: options.serves,
      actorWatch,
      batching: this.#batching,
      config: config.sync,
      rng: rng.fork("sync"),
    });
    this.#intake = new PushIntake(tracker, this.#inbox, this.sync);
    this.broadcast = new Broadcast({
      self,
      config: config.gossip,
      rng: rng.fork("gossip"),
      peers: members,
      intake: this.#intake,
      ids: gossipIds,
      batching: this.#batching,
    });
  }

  message(
    now: Now,
    from: Address,
    plane: Exclude<Plane, "swim">,
    bytes: Uint8Array,
    out: Effect[],
  ): void {
    if (plane === "gossip") this.broadcast.message(now, from, bytes, out);
    else this.sync.message(now, from, bytes, out);
  }

  unreachable(now: Now, to: Address, plane: Exclude<Plane, "swim">, out: Effect[]): void {
    if (plane === "sync") {
      this.sync.unreachable(now, to, out);
      return;
    }
    this.broadcast.unreachable(now, to, out);
    this.sync.pushesLost(now, to, out);
  }

  /** Hands pushed chunks to the store, unless they wait for their batch to leave. */
  flush(out: Effect[]): void {
    if (!this.#batching.isHolding) this.#intake.flush(out);
  }

  hurry(now: Now, out: Effect[]): void {
    this.#batching.hurry(now, out);
    this.flush(out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (machineOf(token) === machines.gossip) this.broadcast.timer(now, token, out);
    else this.sync.timer(now, token, out);
    this.flush(out);
  }

  /** Call when a transaction of this node is durable. */
  committed(now: Now, chunks: readonly Chunk[], busy: number, out: Effect[]): void {
    const { actor, version } = chunks[0] as Chunk;
    this.tracker.hold(actor, version, version);
    this.#batching.setBusy(now, busy);
    this.broadcast.committed(now, chunks, out);
    this.sync.committed(now, out);
    this.flush(out);
  }

  /** Handles the store's answer about received chunks. */
  stored(now: Now, id: number, response: StoreResponse, out: Effect[]): void {
    const received = this.#inbox.stored(now, id, response);
    if (received !== null) this.state.update(received.summary);
    if (received?.outcomes.some(({ type }) => type === "quarantined") === true) {
      this.state.quarantined = true;
    }
    this.#noteGaps(now, received, out);
    this.sync.received(now, received, out);
  }

  /** A version that overtook earlier ones of its actor leaves a gap. If those were lost, the node must ask for them. */
  #noteGaps(now: Now, received: Received | null, out: Effect[]): void {
    const { lastPusher } = this.#intake;
    if (received === null || received.via !== "gossip" || lastPusher === null) return;
    for (const { actor, version } of received.outcomes) {
      const tracker = this.tracker.get(actor);
      if (tracker === undefined || version === 1 || tracker.held.hasAll(1, version)) continue;
      this.sync.gap(now, lastPusher, tracker, version - 1, out);
    }
  }

  memberChanged(now: Now, about: Address, state: MemberState, out: Effect[]): void {
    this.broadcast.memberChanged(now, about, state, out);
    this.sync.memberChanged(now, about, state, out);
  }

  /** Since when peers' fresh writes have waited for the store; Infinity if none does. */
  get pushedMs(): number {
    return this.#inbox.pushedMs;
  }

  queues(): QueueSize[] {
    return [
      { name: "actors", size: this.tracker.actorCount, max: maxActors },
      { name: "partials", size: this.tracker.partialCount, max: maxPartials },
      { name: "inbox", size: this.#inbox.size, max: maxInboxChunks },
      // A single chunk may exceed this bound.
      { name: "inboxBytes", size: this.#inbox.bytes, max: this.#inbox.maxBytes },
      ...queueSizes(this.broadcast.stats(), this.sync.stats()),
    ];
  }
}
