/**
 * Moves the traffic to a peer onto a better connection while the current one is in use. A second connection is dialled over QUIC.
 * Once it is welcomed, the first closes gracefully and the second carries all later messages (`connection-arbitration.ts`, rule
 * 5), so none is lost or reordered. Two kinds of connection migrate:
 *
 * - A TCP connection made because QUIC did not answer in time, perhaps only due to load at startup. The side that dialled retries
 *   QUIC with growing delays, since retries are futile if UDP is blocked.
 * - A QUIC connection whose round-trip estimate is far too high, so that it retransmits far too late. Whichever side notices
 *   starts the move.
 */
import { backoffMs } from "../../../core/base/backoff.ts";
import type { Carrier } from "./pipe.ts";
import { Dial, type DialOwner } from "./dial.ts";
import { firstMoveMs, lastMoveMs } from "./limits.ts";
import type { PeerState } from "./peers.ts";
import type { Session } from "./session.ts";
import type { TransportEvents } from "./transport.ts";

/** Failed moves away from TCP before UDP is reported as blocked. A single failure may be due to load at startup. */
const reportAfterFailures = 2;

export class ConnectionMigration {
  readonly #owner: DialOwner;
  /** Null if there is no QUIC carrier to move to. */
  readonly #quic: Carrier | null;
  readonly #events: Pick<TransportEvents, "udp">;

  /** @param carriers the carriers, most preferred first */
  constructor(
    owner: DialOwner,
    carriers: readonly Carrier[],
    events: Pick<TransportEvents, "udp">,
  ) {
    this.#owner = owner;
    this.#events = events;
    this.#quic = carriers.find(({ kind }) => kind === "quic") ?? null;
  }

  /** Called periodically. Starts at most one move per call, as none is urgent. */
  poll(peers: Iterable<PeerState>, nowMs: number): void {
    const quic = this.#quic;
    if (quic === null) return;
    for (const peer of peers) {
      if (nowMs < peer.moveAtMs || peer.session === null || !shouldMove(peer.session)) continue;
      if (peer.next !== null || peer.dial !== null || peer.move !== null) continue;
      peer.move = new Dial(this.#owner, peer.address, [quic], "move");
      return;
    }
  }

  /** Called when a session comes into use. */
  connected(peer: PeerState, session: Session, nowMs: number): void {
    if (session.pipe.kind === "quic") {
      peer.movesFailed = 0;
      if (peer.isTcpReported) this.#reportUdp(peer, true);
    }
    peer.moveAtMs = nowMs + waitMs(peer.movesFailed);
  }

  /** @returns whether the dial was a move. */
  failed(peer: PeerState, dial: Dial, nowMs: number): boolean {
    if (peer.move !== dial) return false;
    peer.move = null;
    peer.movesFailed++;
    peer.moveAtMs = nowMs + waitMs(peer.movesFailed);
    const overTcp = peer.session?.pipe.kind === "tcp";
    if (overTcp && !peer.isTcpReported && peer.movesFailed >= reportAfterFailures)
      this.#reportUdp(peer, false);
    return true;
  }

  #reportUdp(peer: PeerState, passes: boolean): void {
    peer.isTcpReported = !passes;
    this.#events.udp?.(peer.address, passes);
  }
}

function shouldMove(session: Session): boolean {
  if (!session.usable) return false;
  return session.pipe.kind === "quic" ? session.late : session.dialled;
}

function waitMs(failed: number): number {
  return backoffMs(firstMoveMs, lastMoveMs, failed);
}
