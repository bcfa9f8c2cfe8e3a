/** Fetches and caches problems that only another node or process knows. It asks on demand, so an unobserved node sends nothing. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProblem } from "../../engine/observe/problem.ts";

/** However many clients poll the status, an answer serves them all for this long. */
const freshMs = 1000;
/** If a problem was found within this time, the next answer is expected to be slow, and is awaited only for `briefWaitMs`. */
const standsMs = 60_000;
const briefWaitMs = 100;

export class Probe {
  readonly #ask: () => Promise<Iterable<NodeProblem>>;
  readonly #waitMs: number;
  #found: readonly NodeProblem[] = [];
  #foundMs = -Infinity;
  #asking: Promise<void> | null = null;

  /** @param waitMs after this long, the previous answer is given */
  constructor(ask: () => Promise<Iterable<NodeProblem>>, waitMs = briefWaitMs) {
    this.#ask = ask;
    this.#waitMs = waitMs;
  }

  async problems(): Promise<readonly NodeProblem[]> {
    const ageMs = performance.now() - this.#foundMs;
    if (ageMs < freshMs) return this.#found;
    this.#asking ??= this.#refresh().finally(() => (this.#asking = null));
    const waitMs = this.#found.length > 0 && ageMs < standsMs ? briefWaitMs : this.#waitMs;
    await Promise.race([this.#asking, sleep(waitMs, null, { ref: false })]);
    return this.#found;
  }

  async #refresh(): Promise<void> {
    this.#found = [...(await this.#ask())];
    this.#foundMs = performance.now();
  }
}
