/** Network counters, and rate-limited reporting of rejected peers, so that they cannot flood the log. */
import type { PeerState } from "./peers.ts";
import type { Carrier } from "./pipe.ts";
import type { TransportEvents, TransportStats } from "./transport.ts";
import { maxReportsPerSecond } from "./limits.ts";

export class TransportCounters {
  handshakes = 0;
  handshakesRefused = 0;
  #rejected = 0;
  #faults = 0;
  #datagramsSent = 0;
  #datagramsDropped = 0;
  readonly #events: TransportEvents;
  /** The sources and reasons reported since `#sinceMs`. */
  readonly #reported = new Set<string>();
  #sinceMs = 0;

  constructor(events: TransportEvents) {
    this.#events = events;
  }

  datagram(taken: boolean): void {
    if (taken) this.#datagramsSent++;
    else this.#datagramsDropped++;
  }

  stray(): void {
    this.#rejected++;
  }

  fault(from: string, error: unknown): void {
    this.#faults++;
    this.#events.fault?.(from, error);
  }

  /** Reports each reason per source at most once a second, and at most `maxReportsPerSecond` in all. */
  rejected(from: string, why: string, nowMs: number): void {
    this.#rejected++;
    if (nowMs - this.#sinceMs > 1000) {
      this.#sinceMs = nowMs;
      this.#reported.clear();
    }
    // Leave out the port, because a sender can choose it freely.
    const key = `${from.slice(0, from.lastIndexOf(":"))} ${why}`;
    if (this.#reported.has(key) || this.#reported.size >= maxReportsPerSecond) return;
    this.#reported.add(key);
    this.#events.rejected(from, why);
  }

  counts() {
    return {
      handshakes: this.handshakes,
      handshakesRefused: this.handshakesRefused,
      datagramsSent: this.#datagramsSent,
      datagramsDropped: this.#datagramsDropped,
      rejected: this.#rejected,
      faults: this.#faults,
    };
  }
}

export function transportStats(
  peers: Iterable<PeerState>,
  carriers: readonly Carrier[],
  tally: TransportCounters,
): TransportStats {
  let connections = 0;
  let connectionsOverTcp = 0;
  const stalledPeers: string[] = [];
  let queuedBytes = 0;
  for (const { address, outbox, session } of peers) {
    queuedBytes += outbox.bytes;
    if (session === null) continue;
    connections++;
    if (session.isStalled) stalledPeers.push(address);
    if (session.pipe.kind !== "quic") connectionsOverTcp++;
    queuedBytes += session.pipe.bufferedBytes;
  }
  let bytesSent = 0;
  let bytesReceived = 0;
  for (const { traffic } of carriers) {
    bytesSent += traffic.bytesSent;
    bytesReceived += traffic.bytesReceived;
  }
  const { kind } = carriers[0] as Carrier;
  return {
    kind,
    connections,
    connectionsOverTcp,
    stalledPeers,
    bytesSent,
    bytesReceived,
    queuedBytes,
    ...tally.counts(),
  };
}
