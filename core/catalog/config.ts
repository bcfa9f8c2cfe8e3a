export interface KeeperConfig {
  /** How long the service catalog keeps the rows of a node that is down or unknown. */
  readonly reapAfterMs: number;
  /** The limit for a node that has left, if it is shorter. After an hour, membership no longer knows that the node left. */
  readonly reapLeftAfterMs: number;
  /** How much longer than its rows a node's removals (records of deregistrations) are kept. */
  readonly keepRemovalsMs: number;
  /** How long the holder of this node's name must be gone before the node takes it. */
  readonly claimAfterMs: number;
  /** How long a removal outlives its registration. A power loss must not undo a write that is this old. */
  readonly dismissAfterMs: number;
  /** Repairs of the node's own rows are batched for this long. */
  readonly gatherMs: number;
  /** The pause after a repair has failed. */
  readonly retryMs: number;
}

export const hourMs = 3_600_000;

export const defaultKeeperConfig: KeeperConfig = {
  reapAfterMs: 72 * hourMs,
  reapLeftAfterMs: hourMs / 4,
  keepRemovalsMs: 30 * 24 * hourMs,
  claimAfterMs: 3000,
  dismissAfterMs: 300_000,
  gatherMs: 20,
  retryMs: 1000,
};
