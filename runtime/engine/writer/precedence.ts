/**
 * Decides how long other work waits for a *rehearsal*: the uncommitted run of a client's transaction, which the writer keeps open
 * between requests. Other work rolls it back, and its *log* (its statements so far) must then run again. Waiting at least as long
 * as that takes keeps these reruns to a fixed share of the transaction's time.
 */

/** The longest wait for the client's next statement. */
const maxPauseMs = 25;
/** Work waits `waitPerCost` times as long as the log takes to run, up to this limit, but never less than once as long. */
const shortWaitMs = 250;
const waitPerCost = 8;
/** A migration has no locks, so a write that goes first may make it fail. */
export const migrationWaits = { pauseMs: 1000, allMs: 5000 };

export interface KeptRehearsal {
  /** How long its log takes to run. */
  readonly costMs: number;
  /** When its last request was answered. */
  readonly answeredMs: number;
  readonly isMigration?: boolean;
}

/** The time at which the rehearsal must give way to work that has been waiting since `sinceMs`. */
export function yieldsAtMs(
  { costMs, answeredMs, isMigration }: KeptRehearsal,
  sinceMs: number,
): number {
  const { pauseMs, allMs } = migrationWaits;
  // Frameworks read the system catalogs between statements, which can take seconds.
  if (isMigration)
    return Math.min(answeredMs + Math.max(costMs, pauseMs), sinceMs + Math.max(costMs, allMs));
  return Math.min(
    answeredMs + Math.min(costMs, maxPauseMs),
    sinceMs + Math.max(costMs, Math.min(waitPerCost * costMs, shortWaitMs)),
  );
}
