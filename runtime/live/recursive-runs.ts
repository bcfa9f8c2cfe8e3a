/**
 * Limits for recursive live queries. One write that closes a cycle can make such a query endless, so its last run says
 * nothing about the next. They run in reader processes of their own, where they delay no other kind of query.
 */
import { ServiceError } from "../service/node-service.ts";

/** An endless query is stopped before its rows fill the process that all subscriptions share. */
export const maxRecursiveRows = 250_000;

/** Far longer than the last run, but short enough that the client soon learns of a cycle. */
export function recursiveTimeoutMs(lastMs: number): number {
  return Math.min(60_000, 10_000 + 10 * lastMs);
}

export function runaway(code: "timeout" | "refused", what: string): ServiceError {
  return new ServiceError(code, `the recursive query ${what}`, {
    hint: "the data may have a cycle: use UNION instead of UNION ALL, or limit the depth",
  });
}

/** Admits one run per reader, so that waiting for a reader does not count against a run's timeout. */
export class RunSlots {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(slots: number) {
    this.#free = slots;
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}
