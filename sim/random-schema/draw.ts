/** Random choices for the generators of random schemas and SQL, drawn from one stream. */
import type { Rng } from "../../core/base/rng.ts";

export class Draw {
  readonly #rng: Rng;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** A uniformly distributed integer from `least` to `most`, both included. */
  between(least: number, most: number): number {
    return least + this.#rng.below(most - least + 1);
  }

  chance(percent: number): boolean {
    return this.#rng.unit() * 100 < percent;
  }

  one<T>(items: readonly T[]): T {
    return items[this.#rng.below(items.length)] as T;
  }

  /** A random subset of the items, in order; each is included with a chance of `percent`. */
  some<T>(items: readonly T[], percent: number): T[] {
    return items.filter(() => this.chance(percent));
  }
}
