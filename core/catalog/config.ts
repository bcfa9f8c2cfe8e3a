export interface KeeperConfig {
  /** How long the rows of a node stay that is down or unknown. */
  readonly reapAfterMs: number;
  /** The same for a node that has left, if it is shorter. Membership discards after an hour that it left. */
  readonly reapLeftAfterMs: number;
  /** How much longer than its rows a node's removals are kept. */
  readonly keepRemovalsMs: number;
  /** How long the holder of this node's name must be gone before the node takes it. */
  readonly claimAfterMs: number;
  /** How long a removal outlives its registration. A power loss must not undo a write that is this old. */
  readonly dismissAfterMs: number;
  /** Repairs are gathered for this long. */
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
