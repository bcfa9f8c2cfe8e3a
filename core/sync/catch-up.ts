/**
 * Tracks a joining node's catch-up: what its peers held when it joined, and how much of that it still lacks. Every peer it
 * compares with adds its holdings (the versions that it holds), until the host sees that nothing is missing. Later writes are not
 * waited for, or no node could ever finish joining a busy cluster.
 */
import { getOrAdd } from "../base/get-or-add.ts";
import type { Address } from "../base/ids.ts";
import { IntervalSet } from "../base/interval-set.ts";
import type { HoldingsEntry } from "../wire/sync-messages.ts";
import type { ActorVersions } from "./actor-versions.ts";
import type { VersionTracker } from "./version-tracker.ts";

/** Maximum ranges kept. Overflow policy: further ranges are ignored; anti-entropy still fetches them. */
const maxRanges = 65_536;
/** Maximum peers counted: hearing from this many is enough. */
const maxPeers = 64;

type Wanted = Map<ActorVersions, IntervalSet>;

export class CatchUp {
  readonly #tracker: VersionTracker;
  /** The awaited versions, keyed by the peer that has listed them. */
  readonly #wanted = new Map<Address | undefined, Wanted>();
  /** The union of `#wanted`, so that `total` counts each version once. */
  readonly #counted: Wanted = new Map();
  readonly #peers = new Set<Address>();
  #ranges = 0;
  #over = false;
  /** How many versions were missing when peers first reported them. */
  total = 0;

  constructor(tracker: VersionTracker) {
    this.#tracker = tracker;
  }

  /** The number of peers that have listed all their holdings, or hold nothing that this node lacks. */
  get peers(): number {
    return this.#peers.size;
  }

  /** Adds a page of a peer's holdings. */
  page(entries: readonly HoldingsEntry[], peer?: Address): void {
    if (this.#over) return;
    const wanted = getOrAdd(this.#wanted, peer, () => new Map());
    for (const { actor, held } of entries) {
      const tracker = this.#tracker.open(actor);
      if (tracker === null) continue;
      for (const [from, to] of held) {
        for (const [low, high] of tracker.lacking(from, to)) this.#want(wanted, tracker, low, high);
      }
    }
  }

  /** Records that this node knows of everything the peer holds. */
  told(peer: Address): void {
    if (!this.#over && this.#peers.size < maxPeers) this.#peers.add(peer);
  }

  /**
   * How many of the awaited versions are not held yet.
   * @param canSend whether a peer can supply versions. Once such a peer has reported, versions listed only by others are not
   *   counted
   */
  missing(canSend: (peer: Address) => boolean = () => true): number {
    const hasSource = this.#peers.values().some(canSend);
    const awaited = [...this.#wanted].flatMap(([peer, wanted]) =>
      peer === undefined || !hasSource || canSend(peer) ? [wanted] : [],
    );
    const missing: Wanted = new Map();
    let count = 0;
    // In a fleet, dozens of peers have each listed hundreds of actors. Usually all count, and their union is at hand.
    for (const wanted of awaited.length === this.#wanted.size ? [this.#counted] : awaited) {
      for (const [tracker, versions] of wanted) {
        const left = versions.ranges().flatMap(([from, to]) => [...tracker.lacking(from, to)]);
        if (left.length === 0) wanted.delete(tracker);
        for (const [from, to] of left) count += add(missing, tracker, from, to);
      }
    }
    return count;
  }

  /** Stops tracking: this node has caught up. */
  end(): void {
    this.#over = true;
    this.#wanted.clear();
    this.#counted.clear();
    this.#peers.clear();
  }

  #want(wanted: Wanted, tracker: ActorVersions, from: number, to: number): void {
    if (this.#ranges >= maxRanges) return;
    this.#ranges++;
    add(wanted, tracker, from, to);
    this.total += add(this.#counted, tracker, from, to);
  }
}

/** @returns how many of the versions are new */
function add(wanted: Wanted, tracker: ActorVersions, from: number, to: number): number {
  const versions = getOrAdd(wanted, tracker, () => new IntervalSet());
  return versions.add(from, to);
}
