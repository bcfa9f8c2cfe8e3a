/** Asks peers to report when they have applied a version of this node, for clients that wait for it. */
import type { Address } from "../../core/base/ids.ts";

/** A question can be lost with its connection or with the peer's process, so it is repeated with backoff. */
const firstAgainMs = 1000;
const lastAgainMs = 30_000;

interface PeersAsked {
  readonly wanted: number;
  /** If set, a peer counts only once its own earlier writes have arrived here too. */
  readonly isForDecision?: boolean;
}

interface PeerWait extends PeersAsked {
  readonly peers: readonly Address[];
  readonly applied: Set<Address>;
  readonly ask: AskPeer;
  readonly untilMs: number;
  readonly done: (result: PeerResult) => void;
  timer: NodeJS.Timeout | null;
}

/** Sends the question; the answer comes to `applied`, with this id. */
export type AskPeer = (to: Address, id: number) => void;

export interface PeerResult {
  readonly wanted: number;
  readonly applied: number;
}

export class PeerWaits {
  readonly #waits = new Map<number, PeerWait>();
  #nextId = 1;

  get size(): number {
    return this.#waits.size;
  }

  /** @param peers all of them are asked; the first `wanted` that answer are enough. */
  begin(
    peers: readonly Address[],
    asked: PeersAsked,
    timeoutMs: number,
    ask: AskPeer,
    done: (result: PeerResult) => void,
  ): void {
    if (asked.wanted <= 0) {
      done({ wanted: 0, applied: 0 });
      return;
    }
    const id = this.#nextId++;
    const untilMs = performance.now() + timeoutMs;
    const wait = { ...asked, peers, applied: new Set<Address>(), ask, untilMs, done, timer: null };
    this.#waits.set(id, wait);
    this.#ask(id, wait, firstAgainMs);
  }

  #ask(id: number, wait: PeerWait, againMs: number): void {
    const leftMs = wait.untilMs - performance.now();
    wait.timer =
      leftMs <= againMs
        ? setTimeout(() => this.#end(id), leftMs)
        : setTimeout(() => this.#ask(id, wait, Math.min(2 * againMs, lastAgainMs)), againMs);
    for (const peer of wait.peers) if (!wait.applied.has(peer)) wait.ask(peer, id);
  }

  isForDecision(id: number): boolean {
    return this.#waits.get(id)?.isForDecision ?? false;
  }

  applied(peer: Address, id: number): void {
    const wait = this.#waits.get(id);
    if (wait === undefined) return;
    wait.applied.add(peer);
    if (wait.applied.size >= wait.wanted) this.#end(id);
  }

  #end(id: number): void {
    const wait = this.#waits.get(id);
    if (wait === undefined) return;
    this.#waits.delete(id);
    if (wait.timer !== null) clearTimeout(wait.timer);
    wait.done({ wanted: wait.wanted, applied: wait.applied.size });
  }
}
