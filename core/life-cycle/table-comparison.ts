/**
 * Keeps an incomplete node from serving if its schema files contradict its cluster's tables (RD17). It would otherwise convert and merge
 * the cluster's writes by other rules, and show rows that no other node has.
 */
import type { Address } from "../base/ids.ts";
import { contradictions, describeDifference, tablesOf } from "../schema/schema-difference.ts";
import { transientStates } from "./readiness.ts";

export interface TableComparisonHost {
  /** The statements of this node's replicated tables; null if they are too large for a message, as a peer's then are. */
  own(): readonly string[] | null;
  /** Asks for a peer's statements. The host must call `heard` in any case. */
  ask(peer: Address): void;
}

/** A difference may end at any time, since either side may be applying a change of the cluster's schema. */
const askEveryMs = 1000;
const maxShown = 3;

export class TableComparison {
  readonly #host: TableComparisonHost;
  readonly #askedMs = new Map<Address, number>();
  readonly #answers = new Map<Address, readonly string[] | null>();
  #dueMs = -Infinity;

  constructor(host: TableComparisonHost) {
    this.#host = host;
  }

  /** @param statements null if the peer did not answer */
  heard(peer: Address, statements: readonly string[] | null): void {
    this.#answers.set(peer, statements ?? this.#answers.get(peer) ?? null);
  }

  /** Asks while the data is still arriving, so that joining takes no further round trip. */
  begin(nowMs: number, peers: readonly Address[]): void {
    if (this.#askedMs.size === 0) this.#askNext(nowMs, peers);
  }

  /** Why the node must wait; null if one of the peers agrees with it, or none can tell. */
  look(nowMs: number, peers: readonly Address[]): string | null {
    const why = this.#why(peers);
    if (why !== null) this.#askNext(nowMs, peers);
    return why;
  }

  #why(peers: readonly Address[]): string | null {
    const own = this.#host.own();
    if (own === null || peers.length === 0) return null;
    let why: string | null = null;
    for (const peer of peers) {
      const theirs = this.#answers.get(peer);
      if (!theirs) continue;
      const found = contradictions(tablesOf(own), tablesOf(theirs));
      if (found.length === 0) return null;
      const shown = found.slice(0, maxShown).map(describeDifference).join("; ");
      why ??= `the node's tables differ from those of ${peer} (${shown}): install the cluster's schema files, move the database away and restart, or change the cluster's tables with patina schema apply`;
    }
    if (why !== null || peers.some((peer) => this.#answers.has(peer))) return why;
    return `${transientStates.catchingUp}: it compares its tables with a peer's`;
  }

  #askNext(nowMs: number, peers: readonly Address[]): void {
    if (peers.length === 0 || nowMs < this.#dueMs || this.#host.own() === null) return;
    const askedMs = (peer: Address): number => this.#askedMs.get(peer) ?? -Infinity;
    const peer = peers.reduce((a, b) => (askedMs(b) < askedMs(a) ? b : a));
    this.#askedMs.set(peer, nowMs);
    this.#dueMs = nowMs + askEveryMs;
    this.#host.ask(peer);
  }
}
