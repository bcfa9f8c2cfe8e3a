/**
 * Limits signature checking per turn of the event loop, so that pings are answered in between. All peers and channels
 * share one budget: many senders at once cause many turns, not one long turn.
 */
import { performance } from "node:perf_hooks";

/** The budget of a turn, in bytes hashed. With unpacking and delivery that is about two milliseconds. */
export const turnCost = 128 * 1024;
/** The fixed cost of a chunk, on top of its bytes. */
export const chunkCost = 512;

export class VerifyBudget {
  #left = turnCost;
  #waiting = 0;
  #resting = 0;
  #next: Promise<void> | null = null;
  #idleMs = 0;

  /** The budget left in this turn. While it is positive, at least one more piece is taken, whatever its size. */
  get left(): number {
    // A thread that has been idle is in a new turn. Otherwise a light load would use up the budget now and then, in
    // the middle of a batch.
    const { idleTime } = performance.nodeTiming;
    if (idleTime > this.#idleMs) this.#left = turnCost;
    this.#idleMs = idleTime;
    return this.#left;
  }

  /** Whether work is waiting for a later turn, because more has arrived than one turn allows. */
  get behind(): boolean {
    return this.#waiting > 0 || this.#resting > 0;
  }

  /** Resolves when there is budget to spend. */
  async turn(): Promise<void> {
    this.#waiting++;
    while (this.#left <= 0) await this.#nextTurn();
    this.#waiting--;
  }

  /** For work that spans many turns: uses up this turn and leaves the next one to any other waiters. */
  async rest(): Promise<void> {
    this.#left = 0;
    this.#resting++;
    await this.#nextTurn();
    if (this.#waiting > 0) await this.#nextTurn();
    await this.turn();
    this.#resting--;
  }

  spend(cost: number): void {
    this.#left -= cost;
  }

  #nextTurn(): Promise<void> {
    this.#next ??= new Promise((resolve) => {
      setImmediate(() => {
        this.#next = null;
        this.#left = turnCost;
        resolve();
      });
    });
    return this.#next;
  }
}
