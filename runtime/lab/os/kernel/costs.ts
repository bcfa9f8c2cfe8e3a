/**
 * The virtual time that each kind of work takes on a simulated machine, in microseconds. These are round figures of the right
 * order: they make threads overlap as real ones do, and predict no throughput.
 */
export const costs = {
  turnUs: 20,
  /** Not zero, so that a loop which waits for the clock ends. */
  clockUs: 1,
  statementUs: 10,
  rowUs: 2,
  /** A commit or `fsync`. */
  syncUs: 500,
  /** An asynchronous file operation. */
  fileUs: 100,
  /** A message within one machine takes from one to three times as long. */
  localMessageUs: 30,
  threadStartUs: 30_000,
  processStartUs: 80_000,
} as const;
