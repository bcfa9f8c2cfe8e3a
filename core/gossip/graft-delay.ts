/**
 * How long broadcast waits for an announced message before asking for it (a *graft* in Plumtree): 1.5 times the longest recent
 * delay of a message that arrived unasked. A mean, as in a retransmission timeout (RFC 6298), does not work. The delay depends on
 * where the source is in the tree, so most messages are never late and a few always are.
 */
import { assert } from "../base/assert.ts";

/** However slow the tree, sync is faster than waiting longer than this. */
const maxDelayMs = 2000;
/** The longest delay decays to about a third over a thousand messages. */
const fading = 1 / 1024;

export class GraftDelay {
  readonly #minMs: number;
  #latestMs = 0;

  /** @param minMs the initial and minimum delay. */
  constructor(minMs: number) {
    assert(minMs > 0, "the wait for an announced message is positive");
    this.#minMs = minMs;
  }

  get delayMs(): number {
    return Math.min(maxDelayMs, Math.max(this.#minMs, this.#latestMs * 1.5));
  }

  /** Records that a message arrived unasked `ms` after its announcement; 0 if it arrived before. */
  observe(ms: number): void {
    assert(ms >= 0, "time does not run backwards");
    if (ms > this.#latestMs) this.#latestMs = ms;
    else this.#latestMs -= this.#latestMs * fading;
  }
}
