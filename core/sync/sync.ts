/**
 * The anti-entropy state machine. Digests find peers that differ, pulls fetch what is missing, serving answers other nodes, and
 * repair fixes unequal rows under equal holdings (sets of versions). A node that receives an unknown digest pulls. If the digest
 * matches its own past holdings, it replies with its current digest, so that the sender pulls. Equal digests end the exchange
 * after one message.
 */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { BatchDelay } from "../gossip/batching.ts";
import type { Backlog, Effect, MemberState, Now, StoreResponse } from "../node/event.ts";
import type { Chunk, Want } from "../node/store.ts";
import { notify } from "../node/notify.ts";
import { IdSource, machines } from "../node/ids.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import { decodeMessage } from "../wire/envelope.ts";
import {
  type Digest,
  encodeDigest,
  maxSyncBytes,
  type SyncMessage,
  syncDecoders,
} from "../wire/sync-messages.ts";
import { equalHashes } from "../wire/wire-hash.ts";
import type { ActorWatch } from "../node/actor-watch.ts";
import type { SyncConfig } from "./config.ts";
import type { ActorVersions } from "./actor-versions.ts";
import type { CatchUp } from "./catch-up.ts";
import { Contacts, type Members } from "./contacts.ts";
import { Healing, type Sides } from "./healing.ts";
import type { Inbox, Received } from "./inbox.ts";
import type { VersionTracker } from "./version-tracker.ts";
import { MarkerPool, maxRangesBeside } from "./marker-pool.ts";
import { OtherSchemas } from "./other-schemas.ts";
import { Outlier } from "./outlier.ts";
import { PeerHoldings } from "./peer-holdings.ts";
import { Pulls } from "./pulls.ts";
import { Repair } from "./repair.ts";
import { Serving } from "./serving.ts";
import type { StateView } from "./state-view.ts";
import { type Actors, Stalls } from "./stalls.ts";
import type { StallOf } from "../stall/stall.ts";

/** An unreadable version is requested again after this long, in case this node or the peer has been upgraded. */
const forgiveAfterMs = 10_000;
/** How long markers (stand-ins for overwritten versions) from a departed peer may wait to be stored before they are dropped. */
const goneMarkersMs = 2000;

type Serves = (now: Now, from: Address, wants: readonly Want[], out: Effect[]) => boolean;

export interface SyncOptions {
  readonly self: Address;
  readonly tracker: VersionTracker;
  readonly inbox: Inbox;
  readonly state: StateView;
  readonly members: Members;
  readonly sides: Sides;
  readonly stallOf?: StallOf | undefined;
  readonly actors: Actors;
  readonly config: SyncConfig;
  readonly rng: Rng;
  readonly batching: BatchDelay;
  readonly actorWatch: Pick<ActorWatch, "told" | "agreed">;
  /** Whether a peer's request for these versions is served. By default all are. */
  readonly serves?: Serves | undefined;
  /** Broadcasts a version that was fetched from the other side of a partition. */
  readonly forward: (now: Now, chunk: Chunk, out: Effect[]) => void;
}

export class Sync {
  readonly peerHoldings: PeerHoldings;
  readonly #tracker: VersionTracker;
  readonly #inbox: Inbox;
  readonly #state: StateView;
  readonly #config: SyncConfig;
  readonly #contacts: Contacts;
  readonly #healing: Healing;
  readonly #forward: SyncOptions["forward"];
  readonly #markers: MarkerPool;
  readonly #stalls: Stalls;
  readonly #batching: BatchDelay;
  readonly #pulls: Pulls;
  readonly #serving: Serving;
  readonly #repair: Repair;
  readonly #otherSchemas = new OtherSchemas();
  readonly #outlier = new Outlier();
  readonly #digestTimer: TimerSlot;
  readonly #workTimer: TimerSlot;
  readonly #actorWatch: SyncOptions["actorWatch"];
  readonly #serves: Serves;
  #forgivenMs = 0;

  constructor(options: SyncOptions) {
    const { self, tracker, inbox, state, members, actors, config, rng } = options;
    const ids = new IdSource(machines.sync);
    this.#tracker = tracker;
    this.#actorWatch = options.actorWatch;
    this.#serves = options.serves ?? (() => true);
    this.#inbox = inbox;
    this.#state = state;
    this.#config = config;
    this.#contacts = new Contacts(self, config, rng.fork("contacts"), members);
    this.#healing = new Healing(
      config.healingFetchers ?? 0,
      members,
      options.sides,
      rng.fork("healing"),
    );
    this.#forward = options.forward;
    this.#batching = options.batching;
    this.#markers = new MarkerPool(actors);
    this.#stalls = new Stalls(tracker, members, actors, config, rng.fork("stalls").uint32());
    this.#pulls = new Pulls(
      tracker,
      inbox,
      this.#markers,
      this.#stalls,
      actors,
      config,
      rng.fork("pulls"),
      options.batching,
      options.stallOf,
    );
    this.peerHoldings = new PeerHoldings(tracker, rng.fork("reports"));
    this.#serving = new Serving(tracker, config, ids);
    this.#repair = new Repair(tracker, state, config, ids, rng.fork("repair"));
    this.#digestTimer = new TimerSlot(ids);
    this.#workTimer = new TimerSlot(ids);
  }

  /** Tracks what the peers held when this node joined them. */
  get catchUp(): CatchUp {
    return this.#pulls.catchUp;
  }

  start(now: Now, out: Effect[]): void {
    this.#digestTimer.arm(now.monoMs, this.#contacts.nextDelayMs(), out);
    if (this.#tracker.staging.size === 0) return;
    // The process may have ended between a merge and that of the versions which had waited for it.
    this.#inbox.revisitStage();
    this.#work(now, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (this.#digestTimer.take(token)) {
      for (const peer of this.#contacts.periodic()) this.#sendDigest(peer, null, out);
      this.#digestTimer.arm(now.monoMs, this.#contacts.nextDelayMs(), out);
      this.#forgive(now);
    } else if (!this.#workTimer.take(token)) {
      return;
    }
    this.#work(now, out);
  }

  message(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): void {
    const decoded = decodeMessage(bytes, syncDecoders, maxSyncBytes);
    if (decoded.type === "unknownKind") {
      notify({ type: "unknown", from, what: "kind" }, out);
      return;
    }
    if (decoded.type === "rejected") {
      this.#reject(from, decoded.why, out);
      return;
    }
    if (decoded.unknownField) notify({ type: "unknown", from, what: "field" }, out);
    this.#pulls.heard(now, from);
    const wrong = this.#dispatch(now, from, decoded.message, out);
    if (wrong !== null) this.#reject(from, wrong, out);
    this.#work(now, out);
  }

  /** Handles the store's answer to an anti-entropy request. */
  stored(now: Now, id: number, response: StoreResponse, out: Effect[]): void {
    if (!this.#serving.stored(id, response, out, this.#state.drops))
      this.#repair.stored(now, id, response, out);
    this.#work(now, out);
  }

  /** Call when the inbox got an answer from the store. `received` is null if the store failed. */
  received(now: Now, received: Received | null, out: Effect[]): void {
    if (received === null) {
      this.#pulls.giveUpAll();
    } else if (received.held > 0) {
      this.#contacts.quicken();
      this.#digestTimer.armBy(now.monoMs, this.#config.digestIntervalMs, out);
      if (received.via === "sync") this.#contacts.news();
    }
    if (received?.via === "sync" && received.outcomes.some(({ type }) => type === "buffered"))
      this.#markers.progressed(now.monoMs, (peer) => this.#pulls.isPulling(peer));
    if (received === null || received.via === "sync" || this.#busy) this.#work(now, out);
    else this.#inbox.flush(out);
  }

  /** Call when a local transaction was recorded in the version tracker. */
  committed(now: Now, out: Effect[]): void {
    this.#contacts.quicken();
    this.#digestTimer.armBy(now.monoMs, this.#config.digestIntervalMs, out);
  }

  /** Call when an applied push from `peer` left versions up to `to` missing. */
  gap(now: Now, peer: Address, tracker: ActorVersions, to: number, out: Effect[]): void {
    this.#contacts.gap(now, peer, tracker, to);
    this.#armWork(now, out);
  }

  /** Call when broadcast has given up waiting for a message that `peer` announced. */
  missed(now: Now, peer: Address, out: Effect[]): void {
    this.#contacts.missed(now, peer);
    this.#armWork(now, out);
  }

  backlog(now: Now, event: Backlog): void {
    this.#pulls.backlog(now, event);
  }

  /** The broadcast connection to `peer` broke, so it may lack versions without knowing. */
  pushesLost(now: Now, peer: Address, out: Effect[]): void {
    this.#contacts.broke(now, peer);
    this.#armWork(now, out);
  }

  memberChanged(now: Now, about: Address, state: MemberState, out: Effect[]): void {
    this.#contacts.memberChanged(about, state);
    this.#stalls.memberChanged(now);
    this.peerHoldings.memberChanged(about, state);
    if (state === "down" || state === "left") this.#gone(now, about);
    this.#work(now, out);
  }

  /** Call at the first message of a member that was silent. */
  returned(now: Now, peer: Address, out: Effect[]): void {
    if (!this.#healing.returned(now)) return;
    this.#pulls.begin(now, peer, null, true, out);
    this.#armWork(now, out);
  }

  /** Data from `peer` is accepted from now on, so compare with it soon. */
  admitted(now: Now, peer: Address, out: Effect[]): void {
    this.#pulls.heard(now, peer);
    this.#contacts.soon(peer);
    this.#armWork(now, out);
  }

  forgotten(about: Address): void {
    this.#contacts.discard(about);
    this.peerHoldings.discard(about);
    this.#otherSchemas.discard(about);
  }

  unreachable(now: Now, peer: Address, out: Effect[]): void {
    this.#gone(now, peer);
    this.#repair.giveUp(now, peer);
    this.#work(now, out);
  }

  stats(): SyncStats {
    return {
      pulls: this.#pulls.size,
      pullsMax: this.#config.maxPulls,
      openRequests: this.#pulls.openRequests,
      duplicates: this.#pulls.duplicates,
      serving: this.#serving.size,
      markerGroups: this.#markers.groupCount,
      markerRanges: this.#markers.rangeCount,
      markerRangesMax: maxRangesBeside(this.#tracker.staging),
      urgent: this.#contacts.urgentCount,
      down: this.#contacts.downCount,
    };
  }

  /** Whether there are pulls, markers or staged versions that a broadcast version could affect. */
  get #busy(): boolean {
    return this.#pulls.size > 0 || this.#markers.groupCount > 0 || this.#tracker.staging.size > 0;
  }

  #dispatch(now: Now, from: Address, message: SyncMessage, out: Effect[]): string | null {
    switch (message.type) {
      case "digest":
        this.peerHoldings.heard(from, message.holdings);
        this.#compare(now, from, message, out);
        if (message.hasStranded) this.#pulls.begin(now, from, null, true, out);
        return null;
      case "ask": {
        this.peerHoldings.heard(from, message.holdings);
        const token = this.peerHoldings.answerToken(from, message.token);
        const members = this.peerHoldings.membersFor(from, message.token);
        if (token !== null)
          this.#serving.ask(from, { ...message, token }, out, this.#stalls.stranded(), members);
        // The requesting peer may hold versions that this node lacks.
        if (!this.#tracker.hasHeld(message.holdings)) {
          this.#pulls.begin(now, from, message.holdings, false, out);
        }
        return null;
      }
      case "tell":
        this.#actorWatch.told(from, message.entries, message.last);
        if (this.peerHoldings.told(from, message)) return null;
        return this.#pulls.tell(now, from, message, out);
      case "request":
        if (this.#serves(now, from, message.wants, out)) this.#serving.request(from, message, out);
        else this.#serving.refuse(from, message, out);
        return null;
      case "chunks":
        return this.#pulls.chunks(now, from, message, (chunk) => {
          if (this.#healing.forwards(now, from, chunk)) this.#forward(now, chunk, out);
        });
      case "done": {
        // The markers are asked for again later, when this node has the schema changes that dropped their rows (RG12).
        const failed = message.failed || !this.#state.hasDropped(message.drops);
        return this.#pulls.done(now, from, { ...message, failed }, out);
      }
      case "tableDigests":
      case "tablesDiffer":
      case "rangeDigests":
      case "rangesDiffer":
      case "rows":
        return this.#repair.message(now, from, message, out);
      default:
        return unreachable(message);
    }
  }

  #compare(now: Now, from: Address, digest: Digest, out: Effect[]): void {
    this.#otherSchemas.heard(from, digest.schema, this.#state.schema, out);
    if (equalHashes(digest.holdings, this.#tracker.hash)) {
      this.catchUp.told(from);
      this.#actorWatch.agreed();
      this.#compareRows(now, from, digest, out);
      return;
    }
    this.#contacts.quicken();
    this.#digestTimer.armBy(now.monoMs, this.#config.digestIntervalMs, out);
    if (!this.#tracker.hasHeld(digest.holdings)) {
      this.#pulls.begin(now, from, digest.holdings, digest.news, out);
      return;
    }
    this.catchUp.told(from);
    this.#actorWatch.agreed();
    // This node holds all that the peer holds, and more: let the peer pull.
    if (!digest.reply) this.#sendDigest(from, "reply", out);
  }

  /** Compares rows with a peer that holds the same versions, and so should have the same rows. */
  #compareRows(now: Now, from: Address, digest: Digest, out: Effect[]): void {
    const { state, schema, quarantined } = digest;
    if (quarantined || this.#state.quarantined || !equalHashes(schema, this.#state.schema)) return;
    if (equalHashes(state, this.#state.hash)) {
      this.#outlier.agrees();
      return;
    }
    if (this.#outlier.differs(now, from, this.#tracker.hash, state)) {
      out.push({ type: "outlier", peer: from });
    }
    this.#repair.begin(now, from, out);
  }

  /** Does whatever is due. Called at the end of every event. */
  #work(now: Now, out: Effect[]): void {
    this.#resumeStore(now);
    this.#pulls.expire(now, out);
    this.#pulls.pump(now, out);
    this.#releaseMarkers(now);
    this.#endStalls(now, out);
    this.#closeEnded(out);
    const gapPeer = this.#contacts.takeGap(now);
    if (gapPeer !== null) this.#pulls.begin(now, gapPeer, null, true, out);
    for (const peer of this.#contacts.takeHints(now)) {
      // A peer that this node is pulling from needs no hint: the new versions came from it.
      if (!this.#pulls.isPulling(peer)) this.#sendDigest(peer, "news", out);
    }
    for (const peer of this.#contacts.takeBroken(now)) this.#sendDigest(peer, null, out);
    for (const peer of this.#contacts.takeUrgent(now)) {
      if (!this.#pulls.begin(now, peer, null, true, out)) this.#sendDigest(peer, null, out);
    }
    this.#repair.work(now);
    this.#inbox.flush(out);
    this.#armWork(now, out);
  }

  #armWork(now: Now, out: Effect[]): void {
    let due = Math.min(this.#contacts.nextDueMs(), this.#repair.nextDueMs());
    if (this.#inbox.failing) due = Math.min(due, this.#inbox.retryAtMs);
    else due = Math.min(due, this.#pulls.nextDueMs(), this.#stalls.nextDueMs());
    if (this.#markers.groupCount > 0) due = Math.min(due, now.monoMs + 1000);
    if (due === Infinity) return;
    this.#workTimer.armBy(now.monoMs, Math.max(0, due - now.monoMs), out);
  }

  #resumeStore(now: Now): void {
    if (!this.#inbox.failing || now.monoMs < this.#inbox.retryAtMs) return;
    this.#inbox.resume();
    const peer = this.#contacts.randomAlive(null);
    if (peer !== null) this.#contacts.soon(peer);
  }

  #releaseMarkers(now: Now): void {
    if (this.#markers.groupCount === 0) return;
    this.#markers.settle(now.monoMs);
    if (!this.#inbox.failing && !this.#inbox.isDropping) {
      const { overwritten, vouched } = this.#markers.release(now.monoMs);
      this.#inbox.release(overwritten, vouched);
    }
    const expired = this.#markers.expire(now.monoMs - this.#config.markerTimeoutMs);
    if (expired === 0) return;
    // Another peer may hold these versions in full.
    const peer = this.#contacts.randomAlive(null);
    if (peer !== null) this.#contacts.soon(peer);
  }

  #endStalls(now: Now, out: Effect[]): void {
    const { staging, voided } = this.#tracker;
    this.#stalls.update(now, staging.size === 0 ? 0 : this.#batching.delayMs(now));
    if (staging.size === 0 || this.#inbox.failing) return;
    const isDropping = this.#inbox.isDropping;
    for (const { actor, staged } of isDropping ? [] : staging)
      if (voided?.has(actor, staged?.max ?? 0) === true) this.#inbox.drop(actor, "discarded");
    const isBusy = this.#inbox.isDropping || this.#pulls.openRequests > 0;
    const { peers, abandoned } = this.#stalls.takeDue(now, isBusy);
    for (const peer of peers) {
      this.#pulls.begin(now, peer, null, false, out);
      if (this.#stalls.stranded().length > 0) this.#sendDigest(peer, null, out);
    }
    for (const actor of abandoned) {
      actor.abandonStaged();
      this.#inbox.drop(actor.actor, "abandoned");
    }
  }

  #closeEnded(out: Effect[]): void {
    for (const { peer, versions, failed } of this.#pulls.takeEnded()) {
      if (versions > 0) notify({ type: "synced", peer, versions }, out);
      if (!failed) continue;
      // Ask another peer for what this one failed to deliver.
      const other = this.#contacts.randomAlive(peer);
      if (other !== null) this.#contacts.soon(other);
    }
  }

  #gone(now: Now, peer: Address): void {
    this.#pulls.giveUp(peer);
    const { markerTimeoutMs } = this.#config;
    this.#markers.hasten(peer, now.monoMs - markerTimeoutMs + goneMarkersMs);
  }

  #forgive(now: Now): void {
    if (now.monoMs - this.#forgivenMs < forgiveAfterMs) return;
    this.#forgivenMs = now.monoMs;
    this.#tracker.forgiveAll();
  }

  #sendDigest(to: Address, as: "reply" | "news" | null, out: Effect[]): void {
    const digest: Digest = {
      holdings: this.#tracker.hash,
      state: this.#state.hash,
      schema: this.#state.schema,
      quarantined: this.#state.quarantined,
      reply: as === "reply",
      news: as === "news",
      ...(this.#stalls.stranded().length > 0 && { hasStranded: true }),
    };
    const bytes = encodeDigest(digest);
    out.push({ type: "send", to, plane: "sync", reliable: false, kind: "syncDigest", bytes });
  }

  #reject(from: Address, why: string, out: Effect[]): void {
    notify({ type: "rejected", from, plane: "sync", why }, out);
  }
}

/** The sizes of anti-entropy's bounded queues and buffers. */
export interface SyncStats {
  readonly pulls: number;
  readonly pullsMax: number;
  readonly openRequests: number;
  readonly duplicates: number;
  readonly serving: number;
  readonly markerGroups: number;
  readonly markerRanges: number;
  readonly markerRangesMax?: number;
  readonly urgent: number;
  readonly down: number;
}
