/**
 * The recent event loop delay of the network thread, which a peer waits for on top of the network latency. Measured on
 * the protocol's own timers, so it causes no extra wake-ups.
 */
import { quantile } from "./lag-window.ts";

const windowMs = 60_000;
const samplesKept = 512;

export class LoopDelay {
  readonly #delays = new Float64Array(samplesKept);
  readonly #times = new Float64Array(samplesKept);
  #count = 0;
  /** The maximum since startup. */
  max = 0;

  add(nowMs: number, delayMs: number): void {
    const at = this.#count++ % samplesKept;
    this.#delays[at] = delayMs;
    this.#times[at] = nowMs;
    if (delayMs > this.max) this.max = delayMs;
  }

  /** The event loop delay over the last minute. */
  recent(nowMs: number): { readonly p99: number; readonly max: number } {
    const delays: number[] = [];
    for (let i = 0; i < Math.min(this.#count, samplesKept); i++) {
      if (nowMs - (this.#times[i] as number) <= windowMs) delays.push(this.#delays[i] as number);
    }
    delays.sort((a, b) => a - b);
    return { p99: quantile(delays, 0.99), max: delays.at(-1) ?? 0 };
  }
}
