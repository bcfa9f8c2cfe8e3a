/**
 * How long other work waits for a rehearsal that is kept open. Running that work undoes the rehearsal, whose log must
 * then run again. Waiting at least as long as that takes keeps these runs to a fixed share of the transaction's time.
 */

/** The longest wait for the client's next statement. */
const maxPauseMs = 25;
/** A cheap log is given several times its cost, up to this. */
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

/** When work goes first that could have run since `sinceMs`. */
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
