/**
 * Keeps a small list of signed entries the same on all members. It holds one entry for each key, and asks each peer about
 * the list's digest until the peer confirms it. The list's owner sends the messages. See `DESIGN.md`.
 */
import { Backoff } from "../base/backoff.ts";
import { hashText } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import { hexOfLanes } from "../crdt/state-hash.ts";

export interface ListRules<Entry> {
  keyOf(entry: Entry): string;
  supersedes(entry: Entry, known: Entry): boolean;
  isProven(entry: Entry): boolean;
  /** After this many invalid proofs, the rest of a message is ignored. */
  readonly maxInvalidProofs: number;
  /** Called for each entry that is learnt. */
  learnt(entry: Entry): void;
  /** The pause between two questions to a peer doubles from `least` to `most`. */
  readonly pauseMs: { readonly least: number; readonly most: number };
  /** If given, a peer's answer holds only until the peer restarts. */
  epochOf?(peer: Address): number | undefined;
}

interface Peer<Answer> {
  /** What the peer has said about the present list. */
  answer: Answer | null;
  dueMs: number;
  readonly pause: Backoff;
  readonly epoch: number;
}

export class Reconciler<Entry, Answer> {
  readonly entries = new Map<string, Entry>();
  /** Bounded by the members, through `keepPeers`. */
  readonly peers = new Map<Address, Peer<Answer>>();
  digest = "";
  readonly #rules: ListRules<Entry>;

  /** @param stored were proven when they were learnt */
  constructor(rules: ListRules<Entry>, stored: readonly Entry[]) {
    this.#rules = rules;
    for (const entry of stored) this.entries.set(rules.keyOf(entry), entry);
  }

  /** @returns whether any entry was news. The owner must then call `changed`. */
  learn(heard: readonly Entry[]): boolean {
    const rules = this.#rules;
    let [invalid, isNews] = [0, false];
    for (const entry of heard) {
      if (invalid === rules.maxInvalidProofs) break;
      const known = this.entries.get(rules.keyOf(entry));
      if (known !== undefined && !rules.supersedes(entry, known)) continue;
      if (rules.isProven(entry)) {
        isNews = true;
        this.entries.set(rules.keyOf(entry), entry);
        rules.learnt(entry);
      } else invalid++;
    }
    return isNews;
  }

  /** All peers must confirm the list again. @param lines describe the list, in an order that is the same on all nodes */
  changed(lines: readonly string[]): void {
    this.digest = digestOf(lines);
    this.peers.clear();
  }

  peerAt(address: Address): Peer<Answer> {
    const epoch = this.#rules.epochOf?.(address) ?? 0;
    const known = this.peers.get(address);
    if (known?.epoch === epoch) return known;
    const { least, most } = this.#rules.pauseMs;
    const peer = { answer: null, dueMs: 0, pause: new Backoff(least, most), epoch };
    this.peers.set(address, peer);
    return peer;
  }

  /** Whether the pause since the last question to the peer is over. If so, the next pause begins. */
  mayAsk(nowMs: number, address: Address): boolean {
    const peer = this.peerAt(address);
    if (nowMs < peer.dueMs) return false;
    peer.dueMs = nowMs + peer.pause.next();
    return true;
  }

  keepPeers(isMember: (address: Address) => boolean): void {
    for (const address of this.peers.keys()) if (!isMember(address)) this.peers.delete(address);
  }
}

export function digestOf(lines: readonly string[]): string {
  const { hi, lo } = hashText(lines.join("\n"));
  return hexOfLanes(hi, lo);
}
