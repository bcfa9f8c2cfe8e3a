/** The number of conflicts for a node's status. Counting reads whole tables, while writes wait. */
import { beginWork } from "../../../base/process/clock.ts";

/** A shorter count is repeated for each status. */
const cheapMs = 20;
/** A longer one serves for this many times its own duration, so that monitoring takes at most 2 % of the writer. */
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
