/** A numbered statement of `docs/promises.md`, the judge that watches over it, and the bugs that this judge must find. */
import type { BuiltInCheck } from "../../../sim/host/check.ts";
import type { WorkloadName } from "../../../sim/scenario/workloads.ts";
import type { Mutation } from "../mutants/mutant.ts";

export interface Row {
  /** Its number, after G for "What is guaranteed", S for "Sick hosts and sessions" or L for "Locks and agreed keys". */
  readonly guarantee: `${"G" | "S" | "L"}${number}`;
  readonly judge: BuiltInCheck;
  /** If given, only violations of these kinds count. */
  readonly kinds?: readonly string[];
  /** The workloads that have this judge. Empty if every run has it. */
  readonly workloads: readonly WorkloadName[];
  /** Those through which the judge's programs look. */
  readonly interfaces: readonly string[];
  readonly bugs: readonly Bug[];
}

/** Its file is in `runtime/`. */
export interface Bug extends Mutation {
  /** What goes wrong because of it, in a sentence. */
  readonly fault: string;
  /** Workloads, or kinds or variants of faults, without one of which the bug cannot show. This only saves time. */
  readonly with?: readonly string[];
}
