/**
 * How long other work waits for a rehearsal that is kept open. Running that work undoes the rehearsal, whose log must
 * then run again. Waiting in proportion to that cost makes the log grow by a factor between two such runs.
 */

/** The longest wait for the client's next statement, and for all of them. */
const maxPauseMs = 25;
const maxWaitMs = 250;
const waitPerCost = 8;

export interface KeptRehearsal {
  /** How long its log takes to run. */
  readonly costMs: number;
  /** When its last request was answered. */
  readonly answeredMs: number;
}

/** When work that has waited since `sinceMs` goes first. */
export function yieldsAtMs({ costMs, answeredMs }: KeptRehearsal, sinceMs: number): number {
  return Math.min(
    answeredMs + Math.min(costMs, maxPauseMs),
    sinceMs + Math.min(waitPerCost * costMs, maxWaitMs),
  );
}
