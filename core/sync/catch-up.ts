/**
 * Tracks a joining node's catch-up: what its peers held when it joined, and how much of that it still lacks. Every peer
 * it compares with adds its holdings, until the host sees that nothing is missing. Later writes are not waited for, or
 * no node could ever finish joining a busy cluster.
 */
import type { Address } from "../base/ids.ts";
import { IntervalSet } from "../base/interval-set.ts";
import type { HoldingsEntry } from "../wire/sync-messages.ts";
import type { ActorLedger } from "./actor-ledger.ts";
import type { Ledger } from "./ledger.ts";

/** Maximum ranges kept. Overflow policy: further ranges are ignored; anti-entropy still fetches them. */
const maxRanges = 65_536;
/** Maximum peers counted: hearing from this many is enough. */
const maxPeers = 64;

export class CatchUp {
  readonly #ledger: Ledger;
  readonly #wanted = new Map<ActorLedger, IntervalSet>();
  readonly #peers = new Set<Address>();
  #ranges = 0;
  #over = false;
  /** How many versions were missing when peers first reported them. */
  total = 0;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** The number of peers that have listed all their holdings, or hold nothing that this node lacks. */
  get peers(): number {
    return this.#peers.size;
  }

  /** Adds a page of a peer's holdings. */
  page(entries: readonly HoldingsEntry[]): void {
    if (this.#over) return;
    for (const { actor, held } of entries) {
      const ledger = this.#ledger.open(actor);
      if (ledger === null) continue;
      for (const [from, to] of held) {
        for (const [low, high] of ledger.lacking(from, to)) this.#want(ledger, low, high);
      }
    }
  }

  /** Records that this node knows of everything the peer holds. */
  told(peer: Address): void {
    if (!this.#over && this.#peers.size < maxPeers) this.#peers.add(peer);
  }

  /** How many of the awaited versions are not held yet. */
  missing(): number {
    let count = 0;
    for (const [ledger, wanted] of this.#wanted) {
      const left = new IntervalSet();
      for (const [from, to] of wanted.ranges()) {
        for (const [low, high] of ledger.lacking(from, to)) left.add(low, high);
      }
      if (left.isEmpty) this.#wanted.delete(ledger);
      else this.#wanted.set(ledger, left);
      count += left.count;
    }
    return count;
  }

  /** Stops tracking: this node has caught up. */
  end(): void {
    this.#over = true;
    this.#wanted.clear();
    this.#peers.clear();
  }

  #want(ledger: ActorLedger, from: number, to: number): void {
    if (this.#ranges >= maxRanges) return;
    let set = this.#wanted.get(ledger);
    if (set === undefined) {
      set = new IntervalSet();
      this.#wanted.set(ledger, set);
    }
    this.#ranges++;
    this.total += set.add(from, to);
  }
}
