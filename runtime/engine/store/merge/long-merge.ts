/**
 * Makes several calls of `receive` count as one merge, which may leave UNIQUE conflicts unsettled until its end (`retries.ts`).
 * Nobody may read the tables between the calls.
 */
import type { Engine } from "../database/engine.ts";
import { Retries } from "../database/retries.ts";
import { settlePostponed } from "./row-places.ts";

/** @returns the function that ends the merge, which is told whether its rows are kept */
export function beginLongMerge(engine: Engine): (isKept: boolean) => void {
  const [outer, retries] = [engine.retries, new Retries()];
  engine.retries = retries;
  return (isKept) => {
    engine.retries = outer;
    if (isKept && retries.postponed.length > 0)
      engine.inTransaction(() => settlePostponed(engine, retries));
  };
}

export function asLongMerge<T>(engine: Engine, work: () => T): T {
  const end = beginLongMerge(engine);
  let result: T;
  try {
    result = work();
  } catch (error) {
    end(false);
    throw error;
  }
  end(true);
  return result;
}
