/** How much work one live query may do at a time in the process that all live queries share. Tests lower these limits. */
export interface RunLimits {
  /** Work on rows pauses after this long. */
  readonly sliceMs: number;
  /** A re-run by key (of only the rows that writes affect) yields to other queries after this many keys or rows. */
  readonly keysOfTurn: number;
  /** A run that returns more rows than this is stopped, and repeated in a reader process. */
  readonly rowsOfRun: number;
  /** A run is also moved to a reader process if it visits more table rows than this. */
  readonly visitsOfRun: number;
  /** A run is also moved to a reader process if its values have more bytes than this. */
  readonly bytesOfRun: number;
  /** A re-run of one key may visit this multiple of `visitsOfRun`, since a group may be large and cannot be split. */
  readonly timesOfKey: number;
  /** If tracing written rows through the query's joins to the affected keys finds more rows than this, the query runs in full. */
  readonly rowsOfPath: number;
  /** A fixed cost added to the measured time of a full run, so that a very short re-run by key is never given up for one. */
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
