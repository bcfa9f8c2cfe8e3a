/** Tracks a session's liveness: how long a reply has been outstanding, and how long pings take. */
import { lateRttFactor, lateRttMs, lateRttPings } from "./limits.ts";

export class Keepalive {
  /** Since when a reply has been outstanding; 0 if none is. */
  #waitingSinceMs = 0;
  /** When the unanswered ping was sent; 0 if there is none. */
  #pingedMs = 0;
  /** Consecutive pings that were answered far faster than the carrier's round-trip estimate. */
  #latePings = 0;

  /** Whether the carrier's round-trip estimate, which drives its loss detection, is persistently far too high. */
  get late(): boolean {
    return this.#latePings >= lateRttPings;
  }

  /** Records that something was sent that the peer should acknowledge. */
  spoke(nowMs: number, heardMs: number): void {
    if (this.#waitingSinceMs === 0 || heardMs >= this.#waitingSinceMs) this.#waitingSinceMs = nowMs;
  }

  /** How long a reply has been outstanding. @param slackMs how long this process itself was stalled. */
  silentMs(nowMs: number, heardMs: number, slackMs: number): number {
    if (this.#waitingSinceMs === 0) return 0;
    if (slackMs > 0) this.#waitingSinceMs += slackMs;
    if (heardMs >= this.#waitingSinceMs) this.#waitingSinceMs = 0;
    return this.#waitingSinceMs === 0 ? 0 : nowMs - this.#waitingSinceMs;
  }

  /** @returns whether to send a ping. Only one is outstanding at a time. */
  ping(nowMs: number): boolean {
    if (this.#pingedMs > 0) return false;
    this.#pingedMs = nowMs;
    return true;
  }

  /** @returns the ping's round-trip time, or null if no ping was outstanding. */
  pong(nowMs: number, carrierMs: number | null): number | null {
    if (this.#pingedMs === 0) return null;
    const ms = nowMs - this.#pingedMs;
    this.#pingedMs = 0;
    const late = carrierMs !== null && carrierMs > lateRttMs && carrierMs > ms * lateRttFactor;
    this.#latePings = late ? this.#latePings + 1 : 0;
    return ms;
  }
}
