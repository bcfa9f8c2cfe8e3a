/** The size limits and timeouts of agreement, the Raft-based consensus that decides locks and agreed keys. */

export const limits = {
  /** The whole state is kept in memory, and sent to a voter that is far behind. */
  stateBytes: 16 * 1024 * 1024,
  /** The bytes charged for each row besides its text, so that the state has fewer than 65,536 rows. */
  rowBytes: 256,
  keyBytes: 2048,
  /** The limit for one value, and for all values of a transaction together. This and `operations` are Consul's limits. */
  valueBytes: 512 * 1024,
  operations: 64,
  /** The limit for the entries in one answer. Without it, a transaction could return the whole state many times over. */
  answerBytes: 16 * 1024 * 1024,
  /** The limit for a session's name, node and details together. */
  sessionBytes: 8 * 1024,
  idBytes: 64,
  /** Rows that say what the holders of one lock have written at one node. They do not count toward `stateBytes`. */
  lockWrites: 4096,
  /** Rows beyond `lockWrites` are merged, oldest first, into one row for each actor. This limits the merged rows. */
  sharedLockWrites: 1024,
  /** The versions that one command may report. */
  carriedHeads: 64,
  voters: 5,
  prefixes: 64,
  /** Requests that wait at one node, or at the leader. Blocking reads may take half of the places. */
  waiting: 8192,
  waitingBytes: 32 * 1024 * 1024,
} as const;

export interface AgreementConfig {
  readonly tickMs: number;
  readonly heartbeatMs: number;
  /** A voter that hears no leader campaigns after between one and two of these. */
  readonly electionMs: number;
  /** How long a request may go without a majority. It must be well below the shortest TTL (AG13). */
  readonly requestMs: number;
  /** How often a majority must confirm that a blocking read has nothing new to return. */
  readonly confirmMs: number;
  /** A round (the leader's batch of commands), or a message to a follower, is full once it has this size. */
  readonly batchBytes: number;
  /** The size of the recent entries that a voter remembers for followers that lag. */
  readonly recentBytes: number;
}

export const agreementConfig: AgreementConfig = {
  tickMs: 50,
  heartbeatMs: 100,
  electionMs: 600,
  requestMs: 5000,
  confirmMs: 1000,
  batchBytes: 256 * 1024,
  recentBytes: 4 * 1024 * 1024,
};
