/** How much one subscription may do at a time in the process that all share. Tests lower these. */
export interface Pace {
  /** Work on rows pauses after this long. */
  readonly sliceMs: number;
  /** A re-run by key continues in the next turn after this many keys or rows. */
  readonly keysOfTurn: number;
  /** A run that finds more rows at once is given up, and done by a reader. */
  readonly rowsOfRun: number;
  /** The same for the table rows that a join visits. */
  readonly visitsOfRun: number;
  /** The same for the bytes of its values. */
  readonly bytesOfRun: number;
  /** The most changes in one message. */
  readonly changesOfMessage: number;
}

export const usualPace: Pace = {
  sliceMs: 1,
  keysOfTurn: 100,
  rowsOfRun: 2000,
  visitsOfRun: 20_000,
  bytesOfRun: 2 * 1024 * 1024,
  changesOfMessage: 200,
};
