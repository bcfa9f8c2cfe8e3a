/** How much work one subscription may do at a time in the shared process. Tests lower these. */
export interface RunLimits {
  /** Work on rows pauses after this long. */
  readonly sliceMs: number;
  /** A re-run by key continues in the next turn after this many keys or rows. */
  readonly keysOfTurn: number;
  /** A run that returns more rows than this is stopped, and repeated in a reader. */
  readonly rowsOfRun: number;
  /** The same limit for the table rows that a run visits. */
  readonly visitsOfRun: number;
  /** The same limit for the bytes of its values. */
  readonly bytesOfRun: number;
  /** A re-run of one key may visit this many times as many rows, since a group may be large and cannot be split. */
  readonly timesOfKey: number;
  /** Written rows that lead to more rows than this on their way to the keys cause a full run. */
  readonly rowsOfPath: number;
  /** What any full run is taken to cost besides its measured time. Less work on keys is not worth avoiding. */
  readonly leastFullRunMs: number;
  /** The maximum number of changes in one message. */
  readonly changesOfMessage: number;
}

export const defaultLimits: RunLimits = {
  sliceMs: 1,
  keysOfTurn: 100,
  rowsOfRun: 2000,
  visitsOfRun: 20_000,
  bytesOfRun: 2 * 1024 * 1024,
  timesOfKey: 5,
  rowsOfPath: 20_000,
  leastFullRunMs: 0.5,
  changesOfMessage: 200,
};
