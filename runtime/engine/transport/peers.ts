/** The state of each peer, keyed by its advertised address, and the aliases under which peers were dialled. */
import { backoffMs } from "../../../core/base/backoff.ts";
import type { Address } from "../../../core/base/ids.ts";
import type { Dial } from "./dial.ts";
import { maxBackoffMs, minBackoffMs } from "./limits.ts";
import { SendQueue } from "./send-queue.ts";
import type { Introduction } from "./control.ts";
import type { Session } from "./session.ts";
import type { Cause, Channel } from "./transport.ts";

export interface PeerState {
  readonly address: Address;
  readonly outbox: SendQueue;
  /** The session that messages travel on: ready, or ending. */
  session: Session | null;
  /** The session that takes over once `session` has closed gracefully. */
  next: Session | null;
  dial: Dial | null;
  /** The dial for a better connection than `session`; see `connection-migration.ts`. */
  move: Dial | null;
  movesFailed: number;
  /** Whether we have reported that UDP does not reach this peer. */
  isTcpReported: boolean;
  /** The earliest time for the next `move`. */
  moveAtMs: number;
  /** The peer's dial that crossed ours. It is answered once our own dial succeeds or fails. */
  held: { readonly session: Session; readonly who: Introduction } | null;
  /** The number of failed dials in a row. Until `retryAtMs`, sends fail at once with the last dial's `why` and `cause`. */
  failures: number;
  retryAtMs: number;
  why: string;
  cause: Cause;
  /** Channels whose current queue overflow has already been reported. */
  readonly overflowing: Set<Channel>;
  /** With kind `auto`: until when TCP is tried first. */
  tcpUntilMs: number;
}

export class Peers {
  readonly #states = new Map<Address, PeerState>();
  readonly #aliases = new Map<Address, Address>();

  of(address: Address): PeerState {
    const name = this.#aliases.get(address) ?? address;
    let state = this.#states.get(name);
    if (state === undefined) {
      state = {
        address: name,
        outbox: new SendQueue(),
        session: null,
        next: null,
        dial: null,
        move: null,
        movesFailed: 0,
        isTcpReported: false,
        moveAtMs: 0,
        held: null,
        failures: 0,
        retryAtMs: 0,
        why: "",
        cause: "other",
        overflowing: new Set(),
        tcpUntilMs: 0,
      };
      this.#states.set(name, state);
    }
    return state;
  }

  known(address: Address): PeerState | undefined {
    return this.#states.get(this.#aliases.get(address) ?? address);
  }

  all(): Iterable<PeerState> {
    return this.#states.values();
  }

  /** Makes `other` an alias of the peer that advertises `address`, and moves its queued messages to that peer. */
  alias(other: Address, address: Address): PeerState {
    const to = this.of(address);
    const from = this.#states.get(other);
    if (other === to.address || from === undefined) return to;
    this.#states.delete(other);
    this.#aliases.set(other, to.address);
    to.outbox.take(from.outbox);
    return to;
  }

  /** All names of a peer, the advertised one first. */
  namesOf(peer: PeerState): Address[] {
    const names = [peer.address];
    for (const [other, address] of this.#aliases) if (address === peer.address) names.push(other);
    return names;
  }

  /** Removes peers that have no state worth keeping. */
  prune(nowMs: number): void {
    for (const [address, peer] of this.#states) {
      const dialling = peer.dial !== null || peer.move !== null;
      const busy = peer.session !== null || dialling || peer.held !== null;
      if (busy || !peer.outbox.empty || peer.tcpUntilMs > nowMs) continue;
      if (peer.failures > 0 && nowMs < peer.retryAtMs + maxBackoffMs) continue;
      this.#states.delete(address);
      // An alias may come to mean another node, so it is learned again at the next dial.
      for (const name of this.namesOf(peer)) this.#aliases.delete(name);
    }
  }
}

export function failed(peer: PeerState, nowMs: number, why: string, cause: Cause = "other"): void {
  peer.retryAtMs = nowMs + backoffMs(minBackoffMs, maxBackoffMs, peer.failures);
  peer.failures = Math.min(peer.failures + 1, 16);
  peer.why = why;
  peer.cause = cause;
}

export function succeeded(peer: PeerState): void {
  peer.failures = 0;
  peer.retryAtMs = 0;
}
