/**
 * The state of one pull (an anti-entropy fetch from one peer). In the stage `telling`, the peer lists the versions that it holds,
 * and those missing here form its offer. In the stage `fetching`, they are requested in batches (`pulls.ts`).
 */
import type { Address } from "../base/ids.ts";
import { IntervalSet } from "../base/interval-set.ts";
import type { WireHash } from "../wire/wire-hash.ts";
import type { HoldingsEntry } from "../wire/sync-messages.ts";
import type { ActorVersions } from "./actor-versions.ts";
import { EarlierListings } from "./earlier-listings.ts";
import type { VersionTracker } from "./version-tracker.ts";
import type { Ranges } from "./marker-pool.ts";
import type { AskedWant, PartOffer } from "./wants.ts";

/** Maximum ranges kept of one peer's offer. Overflow policy: more are ignored; the next round finds them. */
const maxOfferedRanges = 262_144;

/** A request whose answer is not complete yet. */
export interface OpenRequest {
  readonly id: number;
  readonly wants: readonly AskedWant[];
  /** Whether any chunk of the answer has arrived. */
  answered: boolean;
}

export class Pull {
  readonly peer: Address;
  /** Identifies the awaited listing of the peer's holdings (the versions that it holds). Listings with another token are ignored. */
  token: number;
  stage: "telling" | "fetching" = "telling";
  /** Whether to skip the grace period for versions that may be on their way by broadcast. */
  urgent: boolean;
  /** The versions that the peer holds in full and this node does not. */
  offered: Ranges = new Map();
  /** Versions that the peer has but cannot apply, because an earlier write is missing and their actor is gone (`stalls.ts`). */
  stranded: Ranges = new Map();
  readonly earlier = new EarlierListings();
  readonly parts: PartOffer[] = [];
  readonly requests: OpenRequest[] = [];
  nextPage = 0;
  /** How often the current listing was asked for again. */
  repeats = 0;
  /** When to ask for the listing again, unless its first page has arrived. */
  repeatAtMs = Infinity;
  /** Whether part of the listing may be missing, so that the offer need not be all that the peer holds. */
  incomplete = false;
  /** The number of versions to ask for in one request. */
  slice: number;
  /** How many versions were fetched so far, including markers (empty changesets for overwritten versions). */
  versions = 0;
  /** No request is sent before this monotonic time. */
  askFromMs = 0;
  /** Monotonic time of the last message from the peer, or of the last request to it. */
  touchedMs: number;
  /** The number of consecutive answers that brought no data. */
  empty = 0;
  /** How many listings of the peer's holdings have been received. */
  rounds = 0;
  /** The peer's holdings hash at its last listing. */
  told: WireHash | null = null;
  /** The holdings hash that the peer has reported after its last listing, if any. */
  since: WireHash | null = null;
  #offeredRanges = 0;

  constructor(peer: Address, token: number, urgent: boolean, slice: number, monoMs: number) {
    this.peer = peer;
    this.token = token;
    this.urgent = urgent;
    this.slice = slice;
    this.touchedMs = monoMs;
  }

  get awaitsAnswer(): boolean {
    return this.stage === "telling" || this.requests.length > 0;
  }

  get awaitsFirstPage(): boolean {
    return this.stage === "telling" && this.nextPage === 0;
  }

  /** Versions on offer that were not asked for yet. */
  get offeredVersions(): number {
    let count = 0;
    for (const set of this.offered.values()) count += set.count;
    return count;
  }

  /** Starts another listing, which replaces the current offer. */
  restart(token: number, monoMs: number): void {
    this.token = token;
    this.stage = "telling";
    this.offered = new Map();
    this.stranded = new Map();
    this.parts.length = 0;
    this.nextPage = 0;
    this.repeats = 0;
    this.incomplete = false;
    this.told = null;
    this.since = null;
    this.touchedMs = monoMs;
    this.#offeredRanges = 0;
  }

  /** Puts `from`..`to` back on offer because it did not fit into an answer. */
  offerRange(tracker: ActorVersions, from: number, to: number): void {
    for (const [low, high] of tracker.lacking(from, to)) {
      const set = this.offered.get(tracker);
      if (set === undefined) this.offered.set(tracker, IntervalSet.of([[low, high]]));
      else set.add(low, high);
    }
  }

  /** Adds to the offer the versions of `entry` that this node lacks. */
  offer(books: VersionTracker, entry: HoldingsEntry): void {
    if (this.#offeredRanges >= maxOfferedRanges) {
      this.incomplete = true;
      return;
    }
    const tracker = books.open(entry.actor);
    if (tracker === null) {
      this.incomplete = true;
      return;
    }
    let set = this.offered.get(tracker);
    for (const [from, to] of entry.held) {
      for (const [low, high] of tracker.lacking(from, to)) {
        if (set === undefined) {
          set = new IntervalSet();
          this.offered.set(tracker, set);
        }
        set.add(low, high);
        this.#offeredRanges++;
      }
    }
    if (entry.stranded !== undefined) {
      const stranded = IntervalSet.of(entry.stranded);
      if (tracker.abandoned !== null) stranded.removeAll(tracker.abandoned);
      this.stranded.set(tracker, stranded);
      this.#offeredRanges += stranded.size;
    }
    for (const { version, count, have } of entry.partial) {
      if (tracker.held.has(version)) continue;
      this.parts.push({ tracker, version, count, have });
      this.#offeredRanges += have.length;
    }
  }
}
