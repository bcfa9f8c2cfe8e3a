/** Describes in words how a run's nodes disagree at its end, distinguishing data from membership. */
export interface Outcome {
  readonly converged: boolean;
  /**
   * Whether all live nodes ended with one state hash. Traces of earlier releases record this only
   * after convergence.
   */
  readonly sameHash: boolean;
  /** Names of the checks that failed. */
  readonly broken: ReadonlySet<string>;
}

export function disagreement({ converged, sameHash, broken }: Outcome): string | null {
  if (converged) return null;
  if (broken.has("module")) return "the run was ended by an error in the module";
  if (broken.has("no-crash")) return "the run was ended by an exception in a node";
  if (broken.has("converge")) {
    return sameHash
      ? "the nodes have the same state hash, but differ in versions or in data that it does not cover"
      : "the nodes hold different data";
  }
  if (broken.has("membership"))
    return "the nodes hold the same data, but differ about who is a member";
  return `the nodes ${sameHash ? "hold the same data, but " : ""}did not settle in time`;
}
