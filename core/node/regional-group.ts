/**
 * Replicates the versions that write regional tables among the members of this node's region. It runs the same state machines as
 * the whole cluster, with a separate version tracker. This class translates between them and the replica: their messages get the
 * region's mark (a hash of its name), and their timers and store requests get negative ids.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Purger } from "../purge/purger.ts";
import { RegionAdmission } from "../purge/region-admission.ts";
import { emptySummary } from "../crdt/state-summary.ts";
import type { Peers } from "../gossip/overlay.ts";
import type { QueueSize } from "../swim/membership.ts";
import type { ChunkPool } from "../sync/chunk-pool.ts";
import type { Members } from "../sync/contacts.ts";
import { VersionTracker } from "../sync/version-tracker.ts";
import { StateView } from "../sync/state-view.ts";
import { isPurge } from "../wire/purge-messages.ts";
import { messageKinds } from "../wire/kinds.ts";
import { wireVersion } from "../wire/envelope.ts";
import { decodeRegional, encodeRegional } from "../wire/regional.ts";
import type { HoldingsEntry } from "../wire/sync-messages.ts";
import type { ActorWatch } from "./actor-watch.ts";
import { ReplicationGroup } from "./replication-group.ts";
import type { ReplicaConfig } from "./config.ts";
import type { Backlog, Effect, MemberState, Now, Plane, StoreResponse } from "./event.ts";
import { Handover } from "./handover.ts";
import { IdSource, machineOf, machines } from "./ids.ts";
import { markOf, type RegionMark, regionalActor } from "./region.ts";
import type { ActorHoldings, Chunk, StoreSummary } from "./store.ts";
import type { Sides } from "../sync/healing.ts";
import type { Actors } from "../sync/stalls.ts";
import type { StallOf } from "../stall/stall.ts";

export interface RegionOptions {
  readonly self: Address;
  readonly name: string;
  /** The members of the whole cluster. */
  readonly members: Members & Peers;
  readonly sides: Sides;
  readonly stallOf?: StallOf | undefined;
  readonly actors: Actors;
  readonly actor: ActorId;
  readonly holdings: readonly ActorHoldings[];
  readonly state: StateView;
  readonly config: ReplicaConfig;
  readonly rng: Rng;
  readonly chunks: ChunkPool | undefined;
  readonly actorWatch: ActorWatch;
  readonly purger: Purger;
  /** Whether the node is moving to another region. */
  readonly moves: boolean;
  /** How many regional groups the replica had before this one. */
  readonly generation: number;
}

/** How many ids each regional group of a replica has for timers and store requests. */
const idsOfEach = 2 ** 40;
/** A message that is sent only for its regional header. */
const bareStanding = Uint8Array.of(wireVersion, messageKinds.standing);

export class RegionalGroup {
  readonly name: string;
  readonly mark: RegionMark;
  readonly tracker: VersionTracker;
  actor: ActorId;
  readonly #group: ReplicationGroup;
  readonly #members: RegionMembers;
  readonly #actorWatch: ActorWatch;
  readonly #purger: Purger;
  readonly #admission: RegionAdmission;
  readonly #handover: Handover | null;
  /** Members of the region that the state machines were notified of. */
  readonly #known = new Set<Address>();
  readonly #firstId: number;

  constructor(options: RegionOptions) {
    const { self, name, members, actor, holdings, state, config, chunks } = options;
    const rng = options.rng.fork(`region/${options.generation}`);
    this.name = name;
    this.mark = markOf(name);
    this.actor = regionalActor(actor, this.mark);
    this.tracker = new VersionTracker(holdings, this.mark);
    this.#members = new RegionMembers(name, members);
    this.#actorWatch = options.actorWatch;
    this.#purger = options.purger;
    this.#admission = new RegionAdmission(this.mark, options.purger);
    this.#firstId = options.generation * idsOfEach;
    const ids = new IdSource(machines.replica);
    this.#group = new ReplicationGroup({
      self,
      members: this.#members,
      sides: options.sides,
      actors: options.actors,
      stallOf: options.stallOf,
      tracker: this.tracker,
      state,
      ids,
      config,
      rng,
      chunks,
      actorWatch: this,
    });
    this.#handover = options.moves
      ? new Handover(this.tracker, this.#members, ids, rng.fork("handover"))
      : null;
  }

  /** Switches to the node's fresh actor. */
  renew(actor: ActorId): void {
    this.actor = regionalActor(actor, this.mark);
  }

  start(now: Now, out: Effect[]): void {
    const before = out.length;
    this.#group.broadcast.start(now, out);
    this.#group.sync.start(now, out);
    this.#handover?.start(now, out);
    // The first regional table may be created long after the cluster began.
    for (const about of this.#members.aliveAddresses()) {
      this.#known.add(about);
      this.#group.memberChanged(now, about, "alive", out);
    }
    this.#tellOutside(before, out);
  }

  message(
    now: Now,
    from: Address,
    plane: Exclude<Plane, "swim">,
    bytes: Uint8Array,
    out: Effect[],
  ): void {
    const told = decodeRegional(this.mark, bytes);
    // Ignore a message for another region: one of the two nodes has moved, and the other does not know yet.
    if (told === null) return;
    const admission = this.#admission;
    admission.heard(now, from, told);
    if (admission.ahead.size > 0) {
      this.#purger.behindInRegion(now, admission.ahead, out);
      return;
    }
    const { message } = told;
    if (isPurge(message)) return;
    const isAdmitted = admission.admits(told);
    if (!isAdmitted) this.#purger.askAboutRound(now, from, out);
    const before = out.length;
    if (isAdmitted) {
      const isHandover =
        plane === "sync" && this.#handover?.message(from, message, this.actor, out) === true;
      if (!isHandover) this.#group.message(now, from, plane, message, out);
    } else if (plane === "sync") {
      // Reply, so that the sender learns at once that it was left behind.
      out.push({
        type: "send",
        to: from,
        plane,
        reliable: true,
        kind: "standing",
        bytes: bareStanding,
      });
    }
    this.#tellOutside(before, out);
  }

  flush(out: Effect[]): void {
    const before = out.length;
    this.#group.flush(out);
    this.#tellOutside(before, out);
  }

  nearestFirst(peers: readonly Address[]): Address[] {
    return this.#group.broadcast.nearestFirst(peers);
  }

  hurry(now: Now, out: Effect[]): void {
    const before = out.length;
    this.#group.hurry(now, out);
    this.#tellOutside(before, out);
  }

  /** @param outside the timer's number as the host sees it */
  timer(now: Now, outside: number, out: Effect[]): void {
    const token = this.#inside(outside);
    if (token === null) return;
    const before = out.length;
    if (machineOf(token) === machines.replica) this.#handover?.timer(now, token, out);
    else this.#group.timer(now, token, out);
    this.#tellOutside(before, out);
  }

  committed(
    now: Now,
    chunks: readonly Chunk[],
    summary: StoreSummary,
    out: Effect[],
    busy = 0,
  ): void {
    const before = out.length;
    this.summarised(summary);
    this.#group.committed(now, chunks, busy, out);
    this.#tellOutside(before, out);
  }

  stored(now: Now, outside: number, response: StoreResponse, out: Effect[]): void {
    const id = this.#inside(outside);
    if (id === null) return;
    const before = out.length;
    const own = ofRegion(response);
    if (machineOf(id) === machines.sync) this.#group.sync.stored(now, id, own, out);
    else this.#group.stored(now, id, own, out);
    this.#tellOutside(before, out);
  }

  /** Call when the store's rows have changed. */
  summarised({ regional = emptySummary }: StoreSummary): void {
    this.#group.state.update(regional);
  }

  schemaChanged(
    schema: StateView["schema"],
    quarantined: boolean,
    drops: readonly number[] = [],
  ): void {
    this.#group.state.schema = schema;
    this.#group.state.drops = drops;
    this.#group.state.quarantined = quarantined;
  }

  memberChanged(now: Now, about: Address, state: MemberState, out: Effect[]): void {
    this.#members.changed();
    const isHere = this.#members.has(about);
    if (isHere) this.#known.add(about);
    else if (!this.#known.delete(about)) return;
    const before = out.length;
    this.#group.memberChanged(now, about, isHere ? state : "left", out);
    this.#tellOutside(before, out);
  }

  forgotten(about: Address): void {
    this.#members.changed();
    if (this.#known.delete(about)) this.#group.sync.forgotten(about);
  }

  unreachable(now: Now, to: Address, plane: Exclude<Plane, "swim">, out: Effect[]): void {
    if (!this.#known.has(to)) return;
    const before = out.length;
    this.#group.unreachable(now, to, plane, out);
    this.#tellOutside(before, out);
  }

  backlog(now: Now, event: Backlog): void {
    this.#group.sync.backlog(now, event);
  }

  returned(now: Now, peer: Address, out: Effect[]): void {
    if (!this.#known.has(peer)) return;
    const before = out.length;
    this.#group.sync.returned(now, peer, out);
    this.#tellOutside(before, out);
  }

  setSilent(member: Address, isSilent: boolean): void {
    this.#group.broadcast.setSilent(member, isSilent);
  }

  rtt(peer: Address, rttMs: number): void {
    if (this.#known.has(peer)) this.#group.broadcast.rtt(peer, rttMs);
  }

  /** Whether any regional versions are held but not applied yet. */
  get waiting(): boolean {
    return this.#group.state.quarantined;
  }

  /** How many other members of the region are alive. */
  get peers(): number {
    return this.#members.aliveCount;
  }

  /** What the other members held when this node joined them. */
  get catchUp(): ReplicationGroup["sync"]["catchUp"] {
    return this.#group.sync.catchUp;
  }

  get peerHoldings(): ReplicationGroup["sync"]["peerHoldings"] {
    return this.#group.sync.peerHoldings;
  }

  askHoldings(peer: Address, out: Effect[]): void {
    const before = out.length;
    this.peerHoldings.ask(peer, out);
    this.#tellOutside(before, out);
  }

  get pushedMs(): number {
    return this.#group.pushedMs;
  }

  queues(): QueueSize[] {
    return this.#group.queues().map((queue) => ({ ...queue, name: `regional_${queue.name}` }));
  }

  // `told` and `agreed` make this group the actor watch of its own anti-entropy.

  told(peer: Address, entries: readonly HoldingsEntry[]): void {
    this.#actorWatch.compare(peer, entries, this.actor, this.tracker);
  }

  agreed(): void {
    // Whether this node may write is decided by the whole cluster, not by its region.
  }

  // Timer and request ids are positive inside this group, and negative as the host sees them.

  #inside(outside: number): number | null {
    const id = -outside - this.#firstId;
    return id > 0 && id < idsOfEach ? id : null;
  }

  #outside(id: number): number {
    return -(id + this.#firstId);
  }

  /** Translates the effects in `out`, from index `from` on, into the form that the host sees. */
  #tellOutside(from: number, out: Effect[]): void {
    for (let i = from; i < out.length; i++) {
      const effect = out[i] as Effect;
      if (effect.type === "send") {
        const { era, round } = this.#admission.standing;
        out[i] = {
          ...effect,
          bytes: encodeRegional(this.mark, { era, round, message: effect.bytes }),
        };
      } else if (effect.type === "timer") {
        out[i] = { ...effect, token: this.#outside(effect.token) };
      } else if (effect.type === "store") {
        const { id, request } = effect;
        const asked = { ...request, region: this.name };
        out[i] = { type: "store", id: this.#outside(id), request: asked };
      }
    }
  }
}

function ofRegion(response: StoreResponse): StoreResponse {
  if (!("summary" in response)) return response;
  return { ...response, summary: response.summary.regional ?? emptySummary };
}

/** The members of one region, for state machines that see only that region. */
class RegionMembers implements Members, Peers {
  readonly #name: string;
  readonly #all: Members & Peers;
  /** The member list from which `#here` was computed; null if `#here` is out of date. */
  #of: readonly Address[] | null = null;
  #here: readonly Address[] = [];

  constructor(name: string, all: Members & Peers) {
    this.#name = name;
    this.#all = all;
  }

  /** Call when a member joins, leaves or changes region. */
  changed(): void {
    this.#of = null;
  }

  has(address: Address): boolean {
    return this.#all.regionOf(address) === this.#name;
  }

  aliveAddresses(): readonly Address[] {
    const all = this.#all.aliveAddresses();
    if (this.#of !== all) {
      this.#of = all;
      this.#here = all.filter((address) => this.has(address));
    }
    return this.#here;
  }

  get pace(): number {
    return this.#all.pace ?? 1;
  }

  get aliveCount(): number {
    return this.aliveAddresses().length;
  }

  aliveAt(index: number): Address {
    return this.aliveAddresses()[index] as Address;
  }

  regionOf(): string {
    return this.#name;
  }
}
