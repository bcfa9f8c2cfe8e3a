/**
 * Limits for recursive live queries. One write that closes a cycle can make such a query endless, so its last run says
 * nothing about the next. They always run in reader processes.
 */
import { ServiceError } from "../../../service/node-service.ts";

/** An endless query is stopped before its rows fill the memory of the shared process. */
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
