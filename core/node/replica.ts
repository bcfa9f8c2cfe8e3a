/**
 * One node of a cluster: membership, broadcast, anti-entropy and the purging of tombstones as one state machine. It
 * hands each event to the part that it belongs to, and passes membership changes on to the other parts.
 */
import { assert, unreachable } from "../base/assert.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { emptySummary } from "../crdt/state-summary.ts";
import { Purger } from "../purge/purger.ts";
import { MemberRecords } from "../members/member-records.ts";
import { MemberView } from "../members/member-view.ts";
import { Patience } from "../members/patience.ts";
import { RetiredMembers } from "../members/retired.ts";
import { type AwaitedMember, awaitedMembers } from "../members/waiting.ts";
import type { BroadcastStats } from "../gossip/broadcast.ts";
import type { Directory } from "../swim/directory.ts";
import type { Identity } from "../swim/identity.ts";
import { Membership, type QueueSize } from "../swim/membership.ts";
import type { ActorVersions } from "../sync/actor-versions.ts";
import type { CatchUp } from "../sync/catch-up.ts";
import type { ChunkPool } from "../sync/chunk-pool.ts";
import type { Sides } from "../sync/healing.ts";
import { VersionTracker } from "../sync/version-tracker.ts";
import type { Condition, PeerHoldings } from "../sync/peer-holdings.ts";
import { StateView } from "../sync/state-view.ts";
import type { SyncStats } from "../sync/sync.ts";
import { isPurge } from "../wire/purge-messages.ts";
import { isRegional } from "../wire/regional.ts";
import { hashOfHex } from "../wire/wire-hash.ts";
import { type ActorDoubt, ActorWatch } from "./actor-watch.ts";
import { ReplicationGroup } from "./replication-group.ts";
import type { ReplicaConfig } from "./config.ts";
import type { AbsentMember, Effect, Event, Now, Silence, StoreResponse } from "./event.ts";
import { IdSource, machineOf, machines } from "./ids.ts";
import { isOfRegion, markOf } from "./region.ts";
import { RegionalGroup } from "./regional-group.ts";
import { type PurgeState, nothingPurged } from "./purge-state.ts";
import type { ActorHoldings, StoreSummary, VersionRange } from "./store.ts";
import { KnownActors } from "./known-actors.ts";
import { hasWatch, Watch } from "../watch/watch.ts";
import { isWatchMessage } from "../wire/watch-messages.ts";
import type { KnownMember } from "../wire/known-members.ts";
import type { StallOf } from "../stall/stall.ts";

/** What a `Replica` starts from: its identity, its store's state and its settings. */
export interface ReplicaOptions {
  readonly self: Identity;
  /** The actor of this node's versions: its store's actor. */
  readonly actor: ActorId;
  /** The versions that the store holds, read at the same moment as `summary`. */
  readonly holdings: readonly ActorHoldings[];
  /** The store's staged versions (`VersionGate.staged`). If left out, they are fetched again. */
  readonly staged?: readonly VersionRange[];
  readonly summary: StoreSummary;
  readonly config: ReplicaConfig;
  readonly rng: Rng;
  /** Identities known to the process; shared between the replicas of one simulation. */
  readonly directory: Directory;
  /** Set if replicas share a process, as in a simulation, so that equal chunks are one object. */
  readonly chunks?: ChunkPool;
  /**
   * The hash of the store's schema, as 16 hex digits. Only nodes with equal hashes compare rows. If left out, all nodes
   * are assumed to have the same schema.
   */
  readonly schema?: string;
  /** Whether the database may be a copy of another node's. Default: it is not. */
  readonly doubt?: ActorDoubt;
  /** The stored purge state. If omitted, no tombstone was ever purged. */
  readonly collection?: PurgeState;
  /** When the database, or the one that it is a copy of, was last empty, by the wall clock. Default: 0, long ago. */
  readonly beganMs?: number;
  /** Whether the node is moving away from the region in its identity; see `handedOver`. */
  readonly moves?: boolean;
}

export interface ReplicaStats {
  readonly queues: readonly QueueSize[];
  readonly broadcast: BroadcastStats;
  readonly sync: SyncStats;
}

/** Keeps the data of revoked members out (`core/revoke`). */
interface Guard {
  admits(nowMs: number, from: Address): boolean;
  readonly voided: VersionTracker["voided"];
}

const noSchema = "0000000000000000";

/**
 * One node's protocol as a state machine, without clock, network or disk. The host passes each `Event` to `handle`, and
 * carries out each `Effect` that it gets back.
 * @example
 * ```ts
 * import { actorId, address, defaultConfig, Directory, nodeId, Replica } from "patina/core";
 * import type { Effect, Rng } from "patina/core";
 *
 * const below = (bound: number) => Math.floor(Math.random() * bound);
 * const rng: Rng = { fork: () => rng, unit: Math.random, below, uint32: () => below(2 ** 32) };
 * const actor = actorId("a".repeat(32));
 * const self = { address: address("n0"), nodeId: nodeId("b".repeat(32)), epoch: 1, actor, name: "n0", region: "" };
 * const empty = { holdings: [], summary: { hash: "0".repeat(16), rows: 0 } };
 * const replica = new Replica({ self, actor, ...empty, config: defaultConfig, rng, directory: new Directory() });
 *
 * const effects: Effect[] = [];
 * replica.handle({ monoMs: 0, wallMs: Date.now() }, { type: "start", seeds: [address("n1")] }, effects);
 * console.log(effects.find((effect) => effect.type === "send")?.to); // => n1
 * ```
 */
export class Replica {
  #actor: ActorId;
  readonly membership: Membership;
  readonly ledger: VersionTracker;
  /** Who is a member, and who is absent. */
  readonly members: MemberView;
  /** The members that are absent or gone for good. */
  readonly records: MemberRecords;
  readonly retired: RetiredMembers;
  /** Why a member's store makes no progress. A host that runs `core/stall` sets this. */
  stallOf: StallOf = () => null;
  /** The group for the tables that all members share. */
  readonly #all: ReplicationGroup;
  readonly #watch: Watch | null;
  readonly #sides: Sides = {
    silentCount: () => this.silentCount,
    wasApart: (now, member) => this.#watch?.wasApart(now, member) === true,
    isNear: (member) => this.membership.regionOf(member) === this.membership.identity.region,
  };
  readonly #actorWatch: ActorWatch;
  readonly #actors: KnownActors;
  readonly #purger: Purger;
  readonly #options: Pick<ReplicaOptions, "rng" | "chunks" | "moves"> & {
    readonly config: ReplicaConfig;
  };
  /** The group for the regional tables; null if there are none. */
  #region: RegionalGroup | null = null;
  #regionalDrops: readonly number[] = [];
  /** How many regional groups this replica has had. */
  #regions = 0;
  #started = false;
  #guard: Guard | null = null;

  constructor(options: ReplicaOptions) {
    const { actor, summary, config, rng, directory, chunks, doubt = "none" } = options;
    // As long as this node may be a copy, the original must not see a second node with its actor.
    const self = doubt === "moved" ? { ...options.self, actor: nobody(rng) } : options.self;
    this.#actor = actor;
    this.membership = new Membership({
      self,
      config: config.swim,
      rng: rng.fork("swim"),
      directory,
    });
    const { moves = false } = options;
    this.#options = { config, rng, moves, ...(chunks === undefined ? {} : { chunks }) };
    const [holdings, regional] = splitHoldings(options);
    this.ledger = new VersionTracker(holdings);
    const ids = new IdSource(machines.replica);
    this.#actorWatch = new ActorWatch(doubt, actor, this.membership, this.ledger, ids);
    const state = new StateView(summary, hashOfHex(options.schema ?? noSchema));
    this.#actors = new KnownActors(this.membership);
    this.#all = new ReplicationGroup({
      stallOf: (member) => this.stallOf(member),
      actors: this.#actors,
      self: self.address,
      members: this.membership,
      sides: this.#sides,
      tracker: this.ledger,
      state,
      ids,
      config,
      rng,
      chunks,
      actorWatch: this.#actorWatch,
      serves: (now, from, wants, out) => this.#purger.serves(now, from, wants, out),
    });
    this.#watch = this.#makeWatch(ids);
    const { membership } = this;
    const records = new MemberRecords(membership, new Patience(config), () => this.era);
    this.records = records;
    const stallOf: StallOf = (member) => this.stallOf(member);
    const silenceOf = (member: Address): Silence | null => this.silenceOf(member);
    this.members = new MemberView({ membership, records, silenceOf, stallOf });
    this.retired = new RetiredMembers({ membership, records, rng: rng.fork("retired"), ids });
    this.#purger = new Purger({
      records,
      heardRecords: (now, from, message, out) => this.retired.message(now, from, message, out),
      stallOf,
      self: self.address,
      membership,
      members: this.members,
      tracker: this.ledger,
      state,
      region: () => this.#region,
      ids,
      rng: rng.fork("collect"),
      collection: options.collection ?? nothingPurged,
      ...config.collect,
      beganEmpty: holdings.length === 0,
      mayBeImage: doubt !== "none",
      beganMs: options.beganMs ?? 0,
      admitted: (now, peer, out) => this.#all.sync.admitted(now, peer, out),
    });
    this.#actors.purger = this.#purger;
    if (summary.regional !== undefined) this.#enterRegion(self.region, summary, regional, moves);
    // Each version tracker takes only the ranges of its own actors.
    for (const range of options.staged ?? []) {
      this.ledger.stage(range);
      this.#region?.tracker.stage(range);
    }
  }

  /** The actor of this node's versions. */
  get actor(): ActorId {
    return this.#actor;
  }

  /** The state hash and rows as of the store's last answer. */
  get summary(): StoreSummary {
    return this.#all.state.summary;
  }

  /** What the other members held when this node joined them. */
  get catchUp(): CatchUp {
    return this.#all.sync.catchUp;
  }

  /** What peers are known to hold of the shared tables. */
  get peerHoldings(): PeerHoldings {
    return this.#all.sync.peerHoldings;
  }

  /** From now on the node's reports of the versions that it holds carry this condition. */
  reportCondition(condition: (asker: Address) => Condition): void {
    this.peerHoldings.condition = condition;
    if (this.#region !== null) this.#region.peerHoldings.condition = condition;
  }

  /** Call before the start if the database comes from a backup or a copy. */
  markRestored(): void {
    this.#purger.isRestored = true;
  }

  /** From now on the node takes only the messages and versions that pass this guard. */
  guard(guard: Guard): void {
    this.#guard = guard;
    this.ledger.voided = guard.voided;
    if (this.#region !== null) this.#region.tracker.voided = guard.voided;
  }

  /** Whether any versions are held but not applied yet. */
  get waiting(): boolean {
    return this.#all.state.quarantined || this.#region?.waiting === true;
  }

  /** Whether any chunks have arrived that the store has not been given yet. */
  get hasUnstoredChunks(): boolean {
    return this.stats().queues.some(({ name, size }) => name.endsWith("inbox") && size > 0);
  }

  /** Since when peers' fresh writes have waited for the store (ST01); Infinity if none does. */
  get pushedMs(): number {
    return Math.min(this.#all.pushedMs, this.#region?.pushedMs ?? Infinity);
  }

  /** The group for this node's region; null if there are no regional tables. */
  get regional(): RegionalGroup | null {
    return this.#region;
  }

  /** How many members are silent, but not down yet. */
  get silentCount(): number {
    return this.#watch?.silentCount ?? 0;
  }

  /** Why no request should be sent to a member that is alive or suspect; null if nothing speaks against it. */
  silenceOf(member: Address): Silence | null {
    return this.#watch?.silenceOf(member) ?? null;
  }

  /** The version tracker entry of an actor, regional or not. */
  booksOf(actor: ActorId): ActorVersions | undefined {
    return this.ledger.get(actor) ?? this.#region?.tracker.get(actor);
  }

  /** Whether the store holds a version, or never will because its actor was revoked. Version 0 is always held. */
  holds({ actor, version }: { readonly actor: ActorId; readonly version: number }): boolean {
    if (version === 0 || this.ledger.voided?.has(actor, version) === true) return true;
    return this.booksOf(actor)?.held.has(version) === true;
  }

  /** How many versions of an actor this node knows of and still expects. */
  behind(now: Now, actor: ActorId): number {
    const books = this.booksOf(actor);
    return books === undefined ? 0 : this.#actors.behind(now, books);
  }

  /** Sorts peers by how soon they can confirm a version that this node wrote as `actor`. */
  nearestFirst(actor: ActorId, peers: readonly Address[]): Address[] {
    const group =
      this.#region?.tracker.get(actor) === undefined ? this.#all.broadcast : this.#region;
    return group.nearestFirst(peers);
  }

  /** Whether the others have purged tombstones without this node. If so, it takes no part until it is rebuilt. */
  get outdated(): boolean {
    return this.#purger.outdated;
  }

  /** The last round after which this node has purged tombstones; 0 if there was none. */
  get era(): number {
    return this.#purger.era;
  }

  get collection(): PurgeState {
    return this.#purger.collection;
  }

  /**
   * The absent members, for the `start` event of the next run, so that a restart neither ends nor resets the wait for
   * them.
   */
  absentMembers(now: Now): readonly AbsentMember[] {
    return this.records.absentMembers(now.monoMs);
  }

  /** What waits for each absent member. */
  awaitedMembers(now: Now): AwaitedMember[] {
    return awaitedMembers(this, now.monoMs);
  }

  /** Counts as absent the members that a peer has named and that this node knows nothing about (RD13). */
  hearOf(nowMs: number, members: readonly KnownMember[]): void {
    this.records.hearOf(nowMs, members);
  }

  /**
   * Another node is about to start from a snapshot of this node's store. @returns false if this store is outdated
   * itself
   */
  giveSnapshot(): boolean {
    return this.#purger.giveSnapshot();
  }

  /**
   * Call when the store's schema has changed.
   * @param schema the hash of the new schema, as in the options
   * @param quarantined whether versions still wait for a schema that has their tables and columns
   * @param regionalDrops a hash of each regional table and column that the cluster's schema has dropped
   */
  schemaChanged(schema: string, quarantined: boolean, regionalDrops: readonly number[] = []): void {
    const { state } = this.#all;
    state.schema = hashOfHex(schema);
    state.quarantined = quarantined;
    this.#regionalDrops = regionalDrops;
    this.#region?.schemaChanged(state.schema, quarantined, regionalDrops);
  }

  handle(now: Now, event: Event, out: Effect[]): void {
    const before = out.length;
    switch (event.type) {
      case "start":
        this.#started = true;
        this.membership.start(now, event.seeds, out, event.known, event.former);
        this.#watch?.start(now, out);
        this.#all.broadcast.start(now, out);
        this.#all.sync.start(now, out);
        this.#region?.start(now, out);
        this.records.start(now, event);
        this.retired.start(now, event.retired ?? [], out);
        this.#purger.start(now, event);
        this.#actorWatch.start(now, event.seeds.length + (event.known?.length ?? 0) === 0, out);
        this.#passOnMembers(now, before, out);
        break;
      case "seeds":
        this.membership.reseed(now, event.seeds, out);
        this.#passOnMembers(now, before, out);
        break;
      case "message":
        this.#message(now, event.from, event.plane, event.bytes, out);
        if (event.more !== true) {
          this.#all.flush(out);
          this.#region?.flush(out);
        }
        break;
      case "timer":
        this.#timer(now, event.token, out);
        break;
      case "committed":
        this.#committed(now, event, out);
        break;
      case "stored":
        this.#stored(now, event.id, event.response, out);
        break;
      case "unreachable":
        this.#unreachable(now, event.to, event.plane, out);
        break;
      case "rtt":
        this.#watch?.rtt(event.peer, event.rttMs);
        this.#all.broadcast.rtt(event.peer, event.rttMs);
        this.#region?.rtt(event.peer, event.rttMs);
        break;
      case "backlog":
        this.membership.heardPeer(now);
        this.#watch?.heard(now, event.from, out);
        this.#all.sync.backlog(now, event);
        this.#region?.backlog(now, event);
        break;
      case "author":
        this.#actor = event.actor;
        this.#region?.renew(event.actor);
        if (event.region !== undefined) this.#move(now, event.region, event.summary, out);
        else this.#actorWatch.replaced(now, event.actor, out);
        break;
      case "collect":
        // A purge round led by a node with an incomplete database could leave behind the nodes that have the data (RD06).
        if (this.peerHoldings.condition?.(this.membership.identity.address).isIncomplete === true)
          break;
        if (event.regional === true) this.#purger.purgeRegion(now, out);
        else this.#purger.collect(now, out);
        break;
      case "askHoldings":
        this.peerHoldings.ask(event.peer, out);
        if (this.membership.regionOf(event.peer) === this.membership.identity.region)
          this.#region?.askHoldings(event.peer, out);
        break;
      case "retire":
        this.retired.retire(now, event.address, out);
        break;
      case "hurry":
        this.#hurry(now, out);
        break;
      case "stall":
        this.#purger.stallChanged(now, out);
        break;
      case "leave":
        this.#hurry(now, out);
        this.membership.leave(now, out);
        this.#passOnMembers(now, before, out);
        break;
      default:
        unreachable(event);
    }
    if (this.retired.isUnsettled) {
      const from = out.length;
      this.retired.settle(now, out);
      this.#passOnMembers(now, from, out);
    }
    this.#actorWatch.settle(now, out);
    if (this.#purger.waits) this.#purger.settle(now, out);
  }

  stats(): ReplicaStats {
    const queues: QueueSize[] = [
      ...this.membership.stats().queues,
      ...this.#all.queues(),
      ...(this.#region?.queues() ?? []),
    ];
    return { queues, broadcast: this.#all.broadcast.stats(), sync: this.#all.sync.stats() };
  }

  #makeWatch(ids: IdSource): Watch | null {
    const { config, rng } = this.#options;
    if (!hasWatch(config.swim)) return null;
    return new Watch({
      members: this.membership,
      config: config.swim,
      rng: rng.fork("watch"),
      ids,
      reroute: (about, isSilent) => {
        this.#all.broadcast.setSilent(about, isSilent);
        this.#region?.setSilent(about, isSilent);
      },
    });
  }

  #message(
    now: Now,
    from: Address,
    plane: "swim" | "gossip" | "sync",
    bytes: Uint8Array,
    out: Effect[],
  ): void {
    this.membership.heardPeer(now);
    const hasReturned = this.#watch?.heard(now, from, out) === true;
    const before = out.length;
    // The guard sees pings too, so that revocations spread in an idle cluster.
    const isAdmitted = this.#guard?.admits(now.monoMs, from) ?? true;
    if (hasReturned && isAdmitted) {
      this.#all.sync.returned(now, from, out);
      this.#region?.returned(now, from, out);
    }
    if (plane !== "swim") {
      if (!isAdmitted) return;
      if (plane === "sync" && isPurge(bytes)) {
        this.#purger.message(now, from, bytes, out);
        return;
      }
      if (!this.#purger.admits(now, from, out)) return;
      if (isRegional(bytes)) this.#region?.message(now, from, plane, bytes, out);
      else this.#all.message(now, from, plane, bytes, out);
      return;
    }
    if (isWatchMessage(bytes)) {
      if (isAdmitted) this.#watch?.message(now, from, bytes, out);
      return;
    }
    this.membership.message(now, from, bytes, out);
    this.#passOnMembers(now, before, out);
  }

  #hurry(now: Now, out: Effect[]): void {
    this.#all.hurry(now, out);
    this.#region?.hurry(now, out);
  }

  #timer(now: Now, token: number, out: Effect[]): void {
    if (token < 0) {
      this.#region?.timer(now, token, out);
      return;
    }
    const before = out.length;
    const machine = machineOf(token);
    if (machine === machines.swim) {
      this.membership.timer(now, token, out);
      this.#passOnMembers(now, before, out);
    } else if (machine === machines.gossip || machine === machines.sync) {
      this.#all.timer(now, token, out);
    } else {
      this.#watch?.timer(now, token, out);
      this.#purger.timer(now, token, out);
      this.retired.timer(now, token, out);
      this.#actorWatch.timer(now, token, out);
    }
  }

  #committed(now: Now, event: Extract<Event, { type: "committed" }>, out: Effect[]): void {
    const { chunks, summary, busy = 0 } = event;
    this.#summarised(now, summary, out);
    const first = chunks[0];
    if (first === undefined) return;
    assert(first.count === chunks.length, "a commit hands over all of its chunks");
    if (first.actor === this.#region?.actor) {
      this.#region.committed(now, chunks, summary, out, busy);
      return;
    }
    assert(first.actor === this.#actor, "a local commit is of this node's actor");
    this.#all.committed(now, chunks, busy, out);
  }

  #stored(now: Now, id: number, response: StoreResponse, out: Effect[]): void {
    if (id < 0) {
      if ("summary" in response) this.#all.state.update(response.summary);
      this.#region?.stored(now, id, response, out);
      return;
    }
    if (machineOf(id) === machines.sync) {
      this.#all.sync.stored(now, id, response, out);
      return;
    }
    if (this.#purger.stored(now, id, response, out)) return;
    this.#all.stored(now, id, response, out);
  }

  #summarised(now: Now, summary: StoreSummary, out: Effect[]): void {
    this.#all.state.update(summary);
    if (summary.regional === undefined) return;
    if (this.#region !== null) {
      this.#region.summarised(summary);
      return;
    }
    // The first regional table was created.
    const region = this.#enterRegion(this.membership.identity.region, summary, [], false);
    if (this.#started) region.start(now, out);
  }

  #enterRegion(
    name: string,
    summary: StoreSummary,
    holdings: readonly ActorHoldings[],
    moves: boolean,
  ): RegionalGroup {
    const { config, rng, chunks } = this.#options;
    const { address: self } = this.membership.identity;
    const { schema, quarantined } = this.#all.state;
    const state = new StateView(summary.regional ?? emptySummary, schema);
    state.quarantined = quarantined;
    state.drops = this.#regionalDrops;
    const region = new RegionalGroup({
      self,
      name,
      members: this.membership,
      sides: this.#sides,
      actors: this.#actors,
      actor: this.#actor,
      stallOf: (member) => this.stallOf(member),
      holdings,
      state,
      config,
      rng,
      chunks,
      actorWatch: this.#actorWatch,
      purger: this.#purger,
      moves,
      generation: this.#regions++,
    });
    this.#region = region;
    region.peerHoldings.condition = this.peerHoldings.condition;
    region.tracker.voided = this.ledger.voided;
    this.ledger.without = region.mark;
    return region;
  }

  /** Call when the node has dropped its former region's data and now belongs to `region`. */
  #move(now: Now, region: string, summary: StoreSummary | undefined, out: Effect[]): void {
    const before = out.length;
    this.membership.move(region);
    this.#purger.leftRegion();
    this.#actorWatch.replaced(now, this.#actor, out);
    this.#passOnMembers(now, before, out);
    if (summary === undefined) return;
    this.#all.state.update(summary);
    // Others may learn of the move a little later (`ActorWatch`).
    this.#enterRegion(region, summary, [], false).start(now, out);
  }

  #unreachable(now: Now, to: Address, plane: "swim" | "gossip" | "sync", out: Effect[]): void {
    const before = out.length;
    switch (plane) {
      case "swim":
        this.membership.unreachable(now, to, out);
        this.#passOnMembers(now, before, out);
        break;
      case "gossip":
      case "sync":
        this.#all.unreachable(now, to, plane, out);
        this.#region?.unreachable(now, to, plane, out);
        break;
      default:
        unreachable(plane);
    }
  }

  /** Passes membership changes on to the other state machines. */
  #passOnMembers(now: Now, from: number, out: Effect[]): void {
    const end = out.length;
    for (let i = from; i < end; i++) {
      const effect = out[i] as Effect;
      if (effect.type !== "notify") continue;
      const { notice } = effect;
      this.#actors.membersChanged();
      if (notice.type === "member") {
        this.#watch?.memberChanged(now, notice, out);
        this.records.memberChanged(now, notice);
        this.retired.memberChanged(now, notice, out);
        this.#purger.memberChanged(now, notice, out);
        this.#all.memberChanged(now, notice.about, notice.state, out);
        this.#region?.memberChanged(now, notice.about, notice.state, out);
        // A node started from a copy of this disk has the same node id.
        if (notice.nodeId === this.membership.identity.nodeId) this.#met(now, notice.about, out);
      } else if (notice.type === "forgotten") {
        this.#watch?.forgotten(notice.about);
        this.#all.sync.forgotten(notice.about);
        this.#region?.forgotten(notice.about);
        this.#purger.forgotten(notice.about);
      }
    }
  }

  #met(now: Now, about: Address, out: Effect[]): void {
    const member = this.membership.identityOf(about);
    if (member !== undefined) this.#actorWatch.met(now, member, out);
  }
}

/** Holdings of the versions that all members share, and of those that only the region shares. */
function splitHoldings({
  self,
  holdings,
  summary,
}: ReplicaOptions): readonly [readonly ActorHoldings[], readonly ActorHoldings[]] {
  if (summary.regional === undefined) return [holdings, []];
  const mark = markOf(self.region);
  const isRegions = ({ actor }: ActorHoldings): boolean => isOfRegion(actor, mark);
  return [holdings.filter((held) => !isRegions(held)), holdings.filter(isRegions)];
}

/** The id of an actor that does not exist. */
function nobody(rng: Rng): ActorId {
  const words = rng.fork("nobody");
  const word = (): string => words.uint32().toString(16).padStart(8, "0");
  return (word() + word() + word() + word()) as ActorId;
}
