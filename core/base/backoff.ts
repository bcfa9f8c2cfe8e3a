/** Exponential backoff. A caller that needs jitter adds it from its own random numbers. */

/** The delay after `doublings` failures beyond the first. */
export function backoffMs(firstMs: number, maxMs: number, doublings: number): number {
  return Math.min(firstMs * (1 << Math.min(doublings, 30)), maxMs);
}

/** A delay that doubles, up to `maxMs`, until it is reset. */
export class Backoff {
  ms: number;
  readonly #firstMs: number;
  readonly #maxMs: number;

  constructor(firstMs: number, maxMs: number) {
    this.ms = firstMs;
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
  }

  double(): void {
    this.ms = backoffMs(this.ms, this.#maxMs, 1);
  }

  /** Returns the present delay, and doubles the next. */
  next(): number {
    const { ms } = this;
    this.double();
    return ms;
  }

  reset(): void {
    this.ms = this.#firstMs;
  }
}
