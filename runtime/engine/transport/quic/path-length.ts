/**
 * The packet size of one connection: the size agreed in the handshake, or the base size if those packets get lost (a
 * black hole, RFC 8899, section 4.3). The larger size is retried with growing delays, because the peer may only have
 * been stalled.
 */
import { basePacketBytes } from "./packets.ts";

/**
 * Consecutive timeouts, with nothing received, before the packet size is suspected. quiche doubles its wait each time.
 */
const suspiciousTimeouts = 3;
/** This many lost packets suggest a black hole, if they are at least half of the bytes sent. */
const suspiciousLosses = 3;
const firstRetryMs = 5000;
const lastRetryMs = 600_000;

export interface PathCounts {
  readonly sentBytes: number;
  readonly lost: number;
  readonly lostBytes: number;
}

export class PathLength {
  packetBytes = basePacketBytes;
  #agreed = basePacketBytes;
  #timeouts = 0;
  #retryMs = firstRetryMs;
  #retryAtMs = Number.POSITIVE_INFINITY;
  #before: PathCounts = { sentBytes: 0, lost: 0, lostBytes: 0 };

  /** Whether a retry of the larger size is pending. */
  get waits(): boolean {
    return this.#retryAtMs < Number.POSITIVE_INFINITY;
  }

  begin(agreed: number): void {
    this.#agreed = agreed;
    this.packetBytes = agreed;
  }

  heard(): void {
    this.#timeouts = 0;
  }

  /** Records a timeout. @returns whether to fall back to the base packet size. */
  timedOut(): boolean {
    this.#timeouts++;
    return this.#timeouts >= suspiciousTimeouts && this.packetBytes > basePacketBytes;
  }

  /** Falls back to the base size. @returns whether the size changed. */
  shrink(nowMs: number): boolean {
    if (this.packetBytes <= basePacketBytes) return false;
    this.packetBytes = basePacketBytes;
    this.#retryAtMs = nowMs + this.#retryMs;
    this.#retryMs = Math.min(this.#retryMs * 2, lastRetryMs);
    return true;
  }

  /** Checks the losses since the last call, and retries the larger size when due. @returns whether the size changed. */
  poll(counts: PathCounts, nowMs: number): boolean {
    const before = this.#before;
    // Copy the fields: the caller's object may hold more, which would be kept alive.
    this.#before = { sentBytes: counts.sentBytes, lost: counts.lost, lostBytes: counts.lostBytes };
    const lost = counts.lost - before.lost;
    const lostBytes = counts.lostBytes - before.lostBytes;
    const sentBytes = counts.sentBytes - before.sentBytes;
    const long = lostBytes > lost * basePacketBytes;
    if (lost >= suspiciousLosses && long && lostBytes * 2 >= sentBytes) return this.shrink(nowMs);
    if (nowMs < this.#retryAtMs) return false;
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    this.packetBytes = this.#agreed;
    return true;
  }
}
