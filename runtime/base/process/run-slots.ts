/** A fair semaphore that limits how many tasks (runs) enter a pool at once, so that waiting does not count against their timeouts. */
import { FairQueue } from "./fair-queue.ts";

export interface SlotRequest {
  /** The run's group. Groups are served round-robin. */
  readonly group: string;
  /** @returns an error if the run should stop waiting; otherwise null. */
  readonly givesUp: () => Error | null;
}

interface Waiting extends SlotRequest {
  readonly admit: () => void;
  readonly refuse: (why: Error) => void;
}

export class RunSlots {
  #free: number;
  readonly #waiting = new FairQueue<Waiting>();

  constructor(slots: number) {
    this.#free = slots;
  }

  /** @throws if it gives up waiting. */
  async run<T>(work: () => Promise<T>, request: SlotRequest): Promise<T> {
    if (this.#free > 0) this.#free--;
    else {
      await new Promise<void>((admit, refuse) => {
        this.#waiting.push({ ...request, admit, refuse }, request.group);
      });
    }
    try {
      return await work();
    } finally {
      const next = this.#next();
      if (next === undefined) this.#free++;
      else next.admit();
    }
  }

  /** Refuses the runs that have given up. The others keep their order. */
  dropGivenUp(): void {
    const left: Waiting[] = [];
    for (let one = this.#next(); one !== undefined; one = this.#next()) left.push(one);
    for (const one of left) this.#waiting.push(one, one.group);
  }

  /** Takes the next run that has not given up, and refuses those before it. */
  #next(): Waiting | undefined {
    for (let one = this.#waiting.shift(); one !== undefined; one = this.#waiting.shift()) {
      const why = one.givesUp();
      if (why === null) return one;
      one.refuse(why);
    }
    return undefined;
  }
}
