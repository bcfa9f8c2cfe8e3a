/**
 * Fetches missing versions from a few peers at once. No two peers are asked for the same version, because every request is marked
 * in the version tracker. A peer is asked for its holdings (the versions that it holds), then for versions in windows of bounded
 * size. If it served markers (stand-ins for overwritten versions), it is asked for its holdings again, since only then is it known
 * what the markers must wait for (`marker-pool.ts`).
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { BatchDelay } from "../gossip/batching.ts";
import type { Backlog, Effect, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { Chunk, VersionRange, Want } from "../node/store.ts";
import { encodeAsk, encodeRequest, type SyncMessage } from "../wire/sync-messages.ts";
import { equalHashes, type WireHash } from "../wire/wire-hash.ts";
import { CatchUp } from "./catch-up.ts";
import type { SyncConfig } from "./config.ts";
import type { Inbox } from "./inbox.ts";
import { bucketBits, type VersionTracker } from "./version-tracker.ts";
import type { MarkerPool } from "./marker-pool.ts";
import { type OpenRequest, Pull } from "./pull.ts";
import { type AskedWant, choosePartWants, chooseWants, unask, wireWants } from "./wants.ts";
import type { Actors, Stalls } from "./stalls.ts";
import type { StallOf } from "../stall/stall.ts";

/** Maximum listings of holdings in one pull: a peer that changes faster than it is read is left alone for a while. */
const maxRounds = 8;

/** Maximum answers in a row that bring none of the versions the peer offered. */
const maxEmptyAnswers = 3;

/** A stalled peer that can still read, as on a full disk, answers within this time. */
const stalledAnswerMs = 500;

export interface PullEnd {
  readonly peer: Address;
  readonly versions: number;
  /** Whether the peer disconnected or timed out. */
  readonly failed: boolean;
}

type Of<T extends SyncMessage["type"]> = Extract<SyncMessage, { type: T }>;

export class Pulls {
  readonly #tracker: VersionTracker;
  readonly #inbox: Inbox;
  readonly #markers: MarkerPool;
  readonly #stalls: Stalls;
  readonly #actors: Actors;
  readonly #config: SyncConfig;
  readonly #batching: BatchDelay;
  readonly #stallOf: StallOf;
  /** The running pulls. The array is replaced, never mutated, so that it can be iterated during changes. */
  #pulls: readonly Pull[] = [];
  readonly #ended: PullEnd[] = [];
  /** Until when each peer is assumed to have broadcasts queued for this node. Requesting those would send them twice. */
  readonly #pushing = new Map<Address, number>();
  readonly #firstNumber: number;
  #nextToken: number;
  #nextRequest: number;
  readonly catchUp: CatchUp;
  /** How many received chunks this node already had. */
  duplicates = 0;

  constructor(
    tracker: VersionTracker,
    inbox: Inbox,
    markers: MarkerPool,
    stalls: Stalls,
    actors: Actors,
    config: SyncConfig,
    rng: Rng,
    batching: BatchDelay,
    stallOf: StallOf = () => null,
  ) {
    this.#stallOf = stallOf;
    this.#batching = batching;
    this.#tracker = tracker;
    this.catchUp = new CatchUp(tracker);
    this.#inbox = inbox;
    this.#markers = markers;
    this.#stalls = stalls;
    this.#actors = actors;
    this.#config = config;
    // A random start, so that an answer meant for an earlier run of this node, which may have held more, is not
    // accepted.
    this.#firstNumber = 1 + rng.uint32();
    this.#nextToken = this.#firstNumber;
    this.#nextRequest = this.#firstNumber;
  }

  get size(): number {
    return this.#pulls.length;
  }

  get openRequests(): number {
    let count = 0;
    for (const pull of this.#pulls) count += pull.requests.length;
    return count;
  }

  isPulling(peer: Address): boolean {
    return this.#find(peer) !== undefined;
  }

  /**
   * Starts a pull from `peer`. A pull in progress lists the peer's holdings again later, unless it already knows
   * `holdings`. Returns false if there are too many pulls or the store is failing.
   */
  begin(
    now: Now,
    peer: Address,
    holdings: WireHash | null,
    urgent: boolean,
    out: Effect[],
  ): boolean {
    const known = this.#find(peer);
    if (known !== undefined) {
      if (holdings !== null) known.since = { hi: holdings.hi, lo: holdings.lo };
      if (urgent) {
        known.urgent = true;
        known.askFromMs = Math.min(known.askFromMs, now.monoMs + this.#batching.delayMs(now));
      }
      return true;
    }
    if (this.#pulls.length >= this.#config.maxPulls || this.#inbox.failing) return false;
    const pull = new Pull(peer, this.#nextToken++, urgent, this.#config.sliceVersions, now.monoMs);
    this.#pulls = [...this.#pulls, pull];
    this.#sendAsk(pull, out);
    return true;
  }

  /**
   * Call when a peer is heard. If its listing does not follow, one of the two nodes had not admitted the other yet, and
   * has dropped the question or the answer (SY31). The pull would keep its place until it times out.
   */
  heard({ monoMs }: Now, peer: Address): void {
    const pull = this.#find(peer);
    if (pull?.awaitsFirstPage !== true || pull.repeatAtMs < Infinity) return;
    const { gapDelayMs, askAgainMs = gapDelayMs } = this.#config;
    pull.repeatAtMs = monoMs + askAgainMs * (1 << pull.repeats);
  }

  /** Repeats the request for a listing. It keeps its token, so a slow answer to the first request still counts. */
  #askAgain(pull: Pull, out: Effect[]): void {
    pull.repeats++;
    pull.repeatAtMs = Infinity;
    this.#sendAsk(pull, out);
  }

  /** Handles a page of the peer's holdings. Returns what is wrong with it, or null. */
  tell(now: Now, from: Address, message: Of<"tell">, out: Effect[]): string | null {
    const pull = this.#find(from);
    if (pull === undefined || pull.stage !== "telling" || pull.token !== message.token) {
      return this.#late(message.token, this.#nextToken);
    }
    if (message.page !== pull.nextPage) return "page received out of order";
    // After a loss, the pages might belong to different answers.
    if (pull.repeats > 0 && message.page > 0) pull.incomplete = true;
    pull.nextPage++;
    pull.repeatAtMs = Infinity;
    pull.touchedMs = now.monoMs;
    for (const entry of message.entries) pull.offer(this.#tracker, entry);
    this.catchUp.page(message.entries, from);
    if (!message.last) return null;
    this.catchUp.told(from);
    pull.stage = "fetching";
    pull.told = message.holdings;
    pull.rounds++;
    if (!pull.earlier.add(pull.offered, this.#actors.epochOf(from), !pull.incomplete))
      this.#markers.discardOpen(from);
    if (!pull.incomplete) {
      this.#markers.close(now.monoMs, from, pull.offered);
      this.#stalls.told(from, pull.offered);
    }
    // Stranded versions are offered only now: the peer has not applied them, so its markers must not wait for them.
    for (const [tracker, versions] of pull.stranded)
      for (const [low, high] of versions.ranges()) pull.offerRange(tracker, low, high);
    const { graceVersions, graceMs } = this.#config;
    const onTheirWay = graceVersions + this.#batching.delayedVersions(now);
    // Even an urgent pull waits for broadcast to send its batches. What sync fetches is not forwarded, so the nodes further down
    // the
    // tree would have to fetch it too.
    const waitMs = (pull.urgent ? 0 : graceMs) + this.#batching.delayMs(now);
    pull.askFromMs = pull.offeredVersions <= onTheirWay ? now.monoMs + waitMs : 0;
    this.pump(now, out);
    return null;
  }

  /**
   * Handles one part of an answer. Returns why the message is invalid, or null.
   * @param taken is called with each chunk that is new to this node
   */
  chunks(
    now: Now,
    from: Address,
    message: Of<"chunks">,
    taken: (chunk: Chunk) => void,
  ): string | null {
    const pull = this.#find(from);
    const request = pull?.requests.find(({ id }) => id === message.id);
    if (pull === undefined || request === undefined) {
      return this.#late(message.id, this.#nextRequest);
    }
    pull.touchedMs = now.monoMs;
    let wrong: string | null = null;
    request.answered ||= message.chunks.length > 0;
    for (const chunk of message.chunks) {
      const { actor, version, index, count } = chunk;
      const tracker = this.#tracker.get(actor);
      const part = tracker?.partial(version);
      const asked = part?.asked.has(index) === true || tracker?.isAsked(version) === true;
      const verdict = this.#tracker.verdict(actor, version, index, count);
      if (verdict === "known") this.duplicates++;
      else if (!asked) wrong = "received a chunk that was not requested";
      else if (verdict === "conflict") {
        wrong = "chunk count does not match that of its version";
        this.#inbox.takeContradicting(chunk);
      } else if (this.#inbox.take(chunk, "sync")) {
        if (index === count - 1) pull.versions++;
        taken(chunk);
      }
    }
    return wrong;
  }

  /** Handles the end of an answer. Returns why the message is invalid, or null. */
  done(now: Now, from: Address, message: Of<"done">, out: Effect[]): string | null {
    const pull = this.#find(from);
    const at = pull?.requests.findIndex(({ id }) => id === message.id) ?? -1;
    if (pull === undefined || at < 0) return this.#late(message.id, this.#nextRequest);
    const [request] = pull.requests.splice(at, 1) as [OpenRequest];
    pull.touchedMs = now.monoMs;
    const { overwritten, rest } = message;
    const answered = request.answered || overwritten.length > 0 || rest.length > 0;
    if (answered) pull.empty = 0;
    // Count empty answers, to stop pulling from a peer that does not deliver what it offers.
    else pull.empty++;
    if (message.failed || pull.empty > maxEmptyAnswers) {
      unask(this.#tracker, request.wants);
      this.#end(pull, true);
      return null;
    }
    this.#mark(now, pull, request, overwritten, out);
    unask(this.#tracker, request.wants);
    this.#offerAgain(pull, request, rest);
    const { sliceVersions, sliceVersionsMax } = this.#config;
    if (rest.length > 0) pull.slice = Math.max(sliceVersions, Math.floor(pull.slice / 2));
    else pull.slice = Math.min(sliceVersionsMax, pull.slice * 2);
    this.pump(now, out);
    return null;
  }

  /** A peer whose bytes keep arriving is not silent, and what it still pushes need not be requested (SY26, SY27). */
  backlog({ monoMs }: Now, { from, plane, ended }: Backlog): void {
    const pull = this.#find(from);
    if (pull !== undefined && plane === "sync") pull.touchedMs = monoMs;
    if (plane !== "gossip") return;
    for (const [peer, untilMs] of this.#pushing) if (untilMs <= monoMs) this.#pushing.delete(peer);
    // A message may end with a packet by chance, while others are still queued. And lost packets can
    // stall a full link for seconds.
    this.#pushing.set(
      from,
      monoMs + (ended ? this.#config.graceMs : 2 * this.#config.answerTimeoutMs),
    );
  }

  /** Sends more requests where the limits allow, and ends finished pulls. */
  pump(now: Now, out: Effect[]): void {
    if (this.#blocked) return;
    this.#relieveStalled(now);
    for (const pull of this.#pulls) {
      if (pull.stage !== "fetching" || now.monoMs < pull.askFromMs) continue;
      // A pull from a peer with queued pushes ends, to leave its place to a peer with a free link. A later digest starts it again.
      const isPushing = now.monoMs < (this.#pushing.get(pull.peer) ?? -Infinity);
      while (pull.requests.length < this.#config.requestsPerPeer) {
        if (isPushing || !this.#request(now, pull, out)) break;
      }
      if (pull.requests.length > 0) continue;
      const waiting = this.#markers.hasOpen(pull.peer) || this.#hasMore(pull);
      if (waiting && pull.rounds < maxRounds) {
        pull.restart(this.#nextToken++, now.monoMs);
        this.#sendAsk(pull, out);
      } else {
        this.#end(pull, false);
      }
    }
  }

  /** A request reserves its versions. A stalled peer must not keep them from one that could send them (SY28). */
  #relieveStalled({ monoMs }: Now): void {
    const isAble = ({ stage, peer }: Pull): boolean => stage === "fetching" && !this.#stallOf(peer);
    for (const pull of this.#pulls) {
      const isLate = pull.requests.length > 0 && monoMs >= pull.touchedMs + stalledAnswerMs;
      if (isLate && this.#stallOf(pull.peer) && this.#pulls.some(isAble)) this.#end(pull, false);
    }
  }

  /** Ends the pulls from peers that timed out, and repeats the questions that are due. */
  expire(now: Now, out: Effect[]): void {
    for (const pull of this.#pulls) {
      const silent = now.monoMs >= pull.touchedMs + this.#config.answerTimeoutMs;
      if (pull.awaitsAnswer && silent) this.#end(pull, true);
      else if (now.monoMs >= pull.repeatAtMs) this.#askAgain(pull, out);
    }
  }

  /** Ends the pull from `peer`, which cannot be reached. */
  giveUp(peer: Address): void {
    const pull = this.#find(peer);
    if (pull !== undefined) this.#end(pull, true);
  }

  /** Ends all pulls, because the store is failing. */
  giveUpAll(): void {
    for (const pull of this.#pulls) this.#end(pull, true);
  }

  /** Monotonic time at which `pump` or `expire` has something to do; Infinity if never. */
  nextDueMs(): number {
    let due = Infinity;
    for (const pull of this.#pulls) {
      due = Math.min(due, pull.repeatAtMs);
      if (pull.awaitsAnswer) due = Math.min(due, pull.touchedMs + this.#config.answerTimeoutMs);
      else if (!this.#blocked) due = Math.min(due, pull.askFromMs);
    }
    return due;
  }

  /** Pulls that ended since the last call. */
  takeEnded(): readonly PullEnd[] {
    return this.#ended.length === 0 ? this.#ended : this.#ended.splice(0);
  }

  /** Whether to stop requesting because the store cannot keep up: the inbox would only drop more chunks. */
  get #blocked(): boolean {
    return this.#inbox.failing || this.#inbox.bytes > this.#inbox.maxBytes / 2;
  }

  /** Classifies an answer that has no open request: null if it is merely late, an error if this node never asked. */
  #late(number: number, next: number): string | null {
    return number >= this.#firstNumber && number < next
      ? null
      : "received an answer without a request";
  }

  /** Whether the peer has reported holdings that differ from its last listing and are not held here. */
  #hasMore({ told, since }: Pull): boolean {
    if (since === null || (told !== null && equalHashes(told, since))) return false;
    return !this.#tracker.hasHeld(since);
  }

  #find(peer: Address): Pull | undefined {
    for (const pull of this.#pulls) if (pull.peer === peer) return pull;
    return undefined;
  }

  #sendAsk(pull: Pull, out: Effect[]): void {
    const bits = bucketBitsFor(this.#tracker.actorCount);
    const bytes = encodeAsk(pull.token, this.#tracker.hash, this.#tracker.bucketHashes(bits));
    send(pull.peer, "syncSummary", bytes, out);
  }

  /** Sends one more request; returns false if there is nothing to ask for. */
  #request(now: Now, pull: Pull, out: Effect[]): boolean {
    // If several peers offer the same versions, the requests are divided among them.
    const { sliceVersions, requestsPerPeer } = this.#config;
    const share = Math.ceil(pull.offeredVersions / (this.#pulls.length * requestsPerPeer));
    const limit = Math.max(sliceVersions, Math.min(pull.slice, share));
    const wants = chooseWants(this.#tracker, pull.offered, limit, now.monoMs);
    if (wants.length === 0) wants.push(...choosePartWants(this.#tracker, pull.parts, now.monoMs));
    if (wants.length === 0) return false;
    for (const { tracker, from, to } of wants) {
      notify({ type: "need", actor: tracker.actor, from, to }, out);
    }
    const id = this.#nextRequest++;
    if (pull.requests.length === 0) pull.touchedMs = now.monoMs;
    pull.requests.push({ id, wants, answered: false });
    const bytes = encodeRequest(id, this.#config.windowBytes, wireWants(wants));
    send(pull.peer, "syncRequest", bytes, out);
    return true;
  }

  /** Puts markers in the pool until this node holds all that the peer held. Markers that were not requested are ignored. */
  #mark(
    now: Now,
    pull: Pull,
    request: OpenRequest,
    overwritten: readonly VersionRange[],
    out: Effect[],
  ): void {
    const byActor = Map.groupBy(request.wants, ({ tracker }) => tracker.actor);
    for (const { actor, from, to } of overwritten) {
      for (const want of byActor.get(actor) ?? none) {
        if (want.from > to || want.to < from) continue;
        const low = Math.max(from, want.from);
        const high = Math.min(to, want.to);
        want.tracker.setAsked(low, high, false);
        for (const [first, last] of want.tracker.wanting(low, high)) {
          this.#markers.add(now.monoMs, pull.peer, want.tracker, first, last);
          pull.versions += last - first + 1;
        }
      }
    }
    const dropped = this.#markers.trim(this.#tracker.staging);
    if (dropped > 0) notify({ type: "overflow", queue: "markers", count: dropped }, out);
  }

  /** Puts requested versions that did not fit into the answer back on offer. */
  #offerAgain(pull: Pull, request: OpenRequest, rest: readonly Want[]): void {
    const byActor = Map.groupBy(request.wants, ({ tracker }) => tracker.actor);
    for (const { actor, from, to } of rest) {
      for (const want of byActor.get(actor) ?? none) {
        if (want.from > to || want.to < from) continue;
        const low = Math.max(from, want.from);
        const high = Math.min(to, want.to);
        pull.offerRange(want.tracker, low, high);
      }
    }
  }

  #end(pull: Pull, failed: boolean): void {
    this.#pulls = this.#pulls.filter((other) => other !== pull);
    for (const request of pull.requests) unask(this.#tracker, request.wants);
    pull.requests.length = 0;
    // The peer will never list what these markers must wait for.
    this.#markers.discardOpen(pull.peer);
    this.#ended.push({ peer: pull.peer, versions: pull.versions, failed });
  }
}

const none: readonly AskedWant[] = [];

/** About four actors per bucket, so that a differing actor causes few others to be listed. */
function bucketBitsFor(actors: number): number {
  if (actors <= 4) return 0;
  if (actors <= 16) return 2;
  return actors <= 64 ? 4 : bucketBits;
}

function send(
  to: Address,
  kind: "syncSummary" | "syncRequest",
  bytes: Uint8Array,
  out: Effect[],
): void {
  out.push({ type: "send", to, plane: "sync", reliable: true, kind, bytes });
}
