/** Admits one run per reader, so that waiting for a reader does not count against a run's timeout. */
import type { ServiceError } from "../../../service/node-service.ts";

export interface Claim {
  /** Runs of one group have the same rank. */
  readonly group: string;
  /**
   * The lowest goes first. Runs that are expected to finish have rank 0: their groups take turns, each with its oldest.
   * Of the others the newest goes first, so that a newcomer does not wait behind a flood of costly ones.
   */
  readonly rank: () => number;
  /** @returns why the run should wait no longer; null if it should. */
  readonly givesUp: () => ServiceError | null;
}

interface Waiting extends Claim {
  readonly admit: () => void;
  readonly refuse: (why: ServiceError) => void;
  /** Counts up from run to run. */
  readonly arrival: number;
}

/** So many turns in a row add one to the rank of a group, so that a large one does not starve the next. */
const turnsOfRank = 16;

export class RunSlots {
  #free: number;
  /** The oldest run of each group comes first, and so does the group whose last turn is longest ago. */
  readonly #groups = new Map<string, Waiting[]>();
  #arrivals = 0;
  /** The group that had the last turns, and how many in a row. */
  #streak = { group: "", turns: 0 };

  constructor(slots: number) {
    this.#free = slots;
  }

  get hasFree(): boolean {
    return this.#free > 0;
  }

  /** @throws ServiceError if it gives up waiting. */
  async run<T>(work: () => Promise<T>, claim: Claim): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await this.#wait(claim);
    try {
      return await work();
    } finally {
      let next = this.#takeNext();
      while (next !== null && dropsOut(next)) next = this.#takeNext();
      if (next === null) this.#free++;
      else next.admit();
    }
  }

  dropGivenUp(): void {
    for (const [name, group] of this.#groups) {
      const left = group.filter((one) => !dropsOut(one));
      if (left.length === 0) this.#groups.delete(name);
      else this.#groups.set(name, left);
    }
  }

  #wait(claim: Claim): Promise<void> {
    const group = this.#groups.get(claim.group) ?? [];
    this.#groups.set(claim.group, group);
    return new Promise((admit, refuse) => {
      group.push({ ...claim, admit, refuse, arrival: ++this.#arrivals });
    });
  }

  #takeNext(): Waiting | null {
    let best: {
      readonly group: Waiting[];
      readonly rank: number;
      readonly arrival: number;
    } | null = null;
    for (const group of this.#groups.values()) {
      const newest = group.at(-1) as Waiting;
      const [rank, arrival] = [this.#rankOf(newest), newest.arrival];
      if (best === null || rank < best.rank || (rank === best.rank && arrival > best.arrival))
        best = { group, rank, arrival };
      if (rank === 0) break;
    }
    if (best === null) return null;
    const { group, rank } = best;
    const next = (rank === 0 ? group.shift() : group.pop()) as Waiting;
    this.#groups.delete(next.group);
    if (group.length > 0) this.#groups.set(next.group, group);
    const turns = this.#streak.group === next.group ? this.#streak.turns + 1 : 1;
    this.#streak = { group: next.group, turns };
    return next;
  }

  #rankOf(one: Waiting): number {
    const { group, turns } = this.#streak;
    const rank = one.rank();
    return rank > 0 && one.group === group ? rank + turns / turnsOfRank : rank;
  }
}

function dropsOut({ givesUp, refuse }: Waiting): boolean {
  const why = givesUp();
  if (why !== null) refuse(why);
  return why !== null;
}
