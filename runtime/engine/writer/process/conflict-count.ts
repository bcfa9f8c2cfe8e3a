/** Caches the number of constraint conflicts for a node's status, because counting reads whole tables while writes wait. */
import { beginWork } from "../../../base/process/clock.ts";

/** A count that takes less time than this is not cached. */
const cheapMs = 20;
/** A slower count is cached for this many times its duration, so that monitoring takes at most 2 % of the writer's time. */
const keptFactor = 50;

export class ConflictCount {
  readonly #count: () => number;
  #last = 0;
  #dueMs = 0;

  constructor(count: () => number) {
    this.#count = count;
  }

  read(): number {
    if (performance.now() < this.#dueMs) return this.#last;
    const worked = beginWork();
    this.#last = this.#count();
    const workedMs = worked();
    if (workedMs > cheapMs) this.#dueMs = performance.now() + keptFactor * workedMs;
    return this.#last;
  }
}
