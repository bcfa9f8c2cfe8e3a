/** Admits one run per reader, so that waiting for a reader does not count against a run's timeout. */
export class RunSlots {
  #free: number;
  /** Runs that are expected to finish go first, in order. */
  readonly #proven: (() => void)[] = [];
  /** Then the newest of the others, so that a newcomer does not wait behind a flood of costly ones. */
  readonly #unproven: (() => void)[] = [];

  constructor(slots: number) {
    this.#free = slots;
  }

  get hasFree(): boolean {
    return this.#free > 0;
  }

  async run<T>(work: () => Promise<T>, isProven: boolean): Promise<T> {
    const waiting = isProven ? this.#proven : this.#unproven;
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#proven.shift() ?? this.#unproven.pop();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}
