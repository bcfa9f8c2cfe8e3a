/**
 * Chooses the packet size for one direction of a QUIC connection (RFC 8899). It is QUIC's minimum until a probe of the size agreed
 * in the handshake has been answered, and again whenever the losses suggest a black hole. So only probes, never data, are put at
 * risk to try a larger size.
 */
import { Backoff } from "../../../../core/base/backoff.ts";
import { stalledMs } from "../limits.ts";
import { minInitialBytes } from "./packets.ts";

/**
 * Consecutive timeouts, with nothing received, before the packet size is suspected. quiche doubles its wait each time.
 */
const suspiciousTimeouts = 3;
/** Congestion loses a far smaller share of the bytes. A black hole loses all but pings and acknowledgements. */
const suspiciousShare = 1 / 3;
const suspiciousLosses = 3;
export const suspiciousBytes = 2 * minInitialBytes;
const firstRetryMs = 1000;
const lastRetryMs = 600_000;
/**
 * How long a size must hold before probes become frequent again. A full link can look like a black hole, and still let probes
 * through. If each answered probe reset the interval, probes and resent packets would take a third of that link.
 */
const heldMs = 60_000;

export interface PathCounts {
  readonly sentBytes: number;
  readonly lost: number;
  readonly lostBytes: number;
}

export class PathLength {
  packetBytes = minInitialBytes;
  /** Whether data has been getting lost for `stalledMs`, although the packets cannot be shorter. */
  isBlocked = false;
  #agreed = minInitialBytes;
  #timeouts = 0;
  readonly #backoff = new Backoff(firstRetryMs, lastRetryMs);
  #probeAtMs = 0;
  /** The counts before the current run of heavy losses, and at the last poll. */
  #before: PathCounts = { sentBytes: 0, lost: 0, lostBytes: 0 };
  #last = this.#before;
  #losingSinceMs: number | null = null;
  #lastLossMs = 0;

  /** Whether the last poll found heavy losses. */
  get isLosing(): boolean {
    return this.#losingSinceMs !== null;
  }

  begin(agreed: number): void {
    this.#agreed = agreed;
  }

  /** @returns the size of the probe to send now; null if none is due. */
  takeProbe(nowMs: number): number | null {
    if (this.packetBytes >= this.#agreed) {
      if (nowMs >= this.#probeAtMs + heldMs) this.#backoff.reset();
      return null;
    }
    if (nowMs < this.#probeAtMs) return null;
    this.#probeAtMs = nowMs + this.#backoff.next();
    return this.#agreed;
  }

  probeArrived(): void {
    this.packetBytes = this.#agreed;
    this.#discardLosses();
  }

  heard(): void {
    this.#timeouts = 0;
  }

  /** Records a timeout. @returns whether to shrink. */
  timedOut(): boolean {
    return ++this.#timeouts >= suspiciousTimeouts;
  }

  /** Falls back to the minimum. @returns whether the size changed. */
  shrink(): boolean {
    if (this.packetBytes === minInitialBytes) return false;
    this.packetBytes = minInitialBytes;
    this.#discardLosses();
    return true;
  }

  /** Checks the losses. @returns whether to shrink. */
  poll({ sentBytes, lost, lostBytes }: PathCounts, nowMs: number): boolean {
    if (lost > this.#last.lost) this.#lastLossMs = nowMs;
    // Copy the fields: the caller's object may hold more, which would be kept alive.
    this.#last = { sentBytes, lost, lostBytes };
    const bytes = lostBytes - this.#before.lostBytes;
    const isHeavy = bytes > suspiciousShare * (sentBytes - this.#before.sentBytes);
    if (!isHeavy || nowMs - this.#lastLossMs > stalledMs / 2) {
      this.#discardLosses();
      return false;
    }
    this.#losingSinceMs ??= nowMs;
    const isSuspicious = lost - this.#before.lost >= suspiciousLosses && bytes > suspiciousBytes;
    this.isBlocked = isSuspicious && nowMs - this.#losingSinceMs >= stalledMs;
    return isSuspicious;
  }

  #discardLosses(): void {
    this.#before = this.#last;
    this.#losingSinceMs = null;
    this.isBlocked = false;
  }
}
