/** Admits one run per reader, so that waiting for a reader does not count against a run's timeout. */
import type { ServiceError } from "../service/node-service.ts";

export interface Claim {
  /**
   * The lowest goes first. Among runs that are expected to finish (rank 0) the oldest does, and among others the newest,
   * so that a newcomer does not wait behind a flood of costly ones.
   */
  readonly rank: () => number;
  /** @returns why the run should wait no longer; null if it should. */
  readonly givesUp: () => ServiceError | null;
}

interface Waiting extends Claim {
  readonly admit: () => void;
  readonly refuse: (why: ServiceError) => void;
}

export class RunSlots {
  #free: number;
  /** The oldest first. */
  readonly #waiting = new Set<Waiting>();

  constructor(slots: number) {
    this.#free = slots;
  }

  get hasFree(): boolean {
    return this.#free > 0;
  }

  /** @throws ServiceError if it gives up waiting. */
  async run<T>(work: () => Promise<T>, claim: Claim): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((admit, refuse) => this.#waiting.add({ ...claim, admit, refuse }));
    try {
      return await work();
    } finally {
      this.#handOn();
    }
  }

  dropGivenUp(): void {
    for (const one of this.#waiting) this.#dropsOut(one);
  }

  #dropsOut(one: Waiting): boolean {
    const why = one.givesUp();
    if (why === null) return false;
    this.#waiting.delete(one);
    one.refuse(why);
    return true;
  }

  #handOn(): void {
    let next: Waiting | null = null;
    let lowest = Infinity;
    for (const one of this.#waiting) {
      const rank = one.rank();
      if (rank > lowest || this.#dropsOut(one)) continue;
      [next, lowest] = [one, rank];
      if (rank === 0) break;
    }
    if (next === null) this.#free++;
    else {
      this.#waiting.delete(next);
      next.admit();
    }
  }
}

/** Ranks by which groups take turns (fair queueing): each run comes after the last of its group, or else next. */
export class FairRanks {
  /** The highest rank of each group that has runs. */
  readonly #last = new Map<string, number>();
  /** The rank of the run that ended last. */
  #now = 0;

  enter(group: string): number {
    const rank = Math.max(this.#now, this.#last.get(group) ?? 0) + 1;
    this.#last.set(group, rank);
    return rank;
  }

  leave(group: string, rank: number): void {
    this.#now = rank;
    if (this.#last.get(group) === rank) this.#last.delete(group);
  }
}
