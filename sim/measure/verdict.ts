/**
 * Describes in words how a simulated run ended. `patina sim` prints the text, and the trace's last line carries the same text to
 * the visualizer.
 */
import { formatDuration } from "../../core/base/format-duration.ts";
import { groupDigits } from "../../core/base/group-digits.ts";
import type { TraceResult } from "../../core/trace/trace-event.ts";
import type { RunResult } from "./result.ts";

/** The part of a result that decides the verdict. */
export type Outcome = Pick<
  RunResult,
  | "converged"
  | "endedEarly"
  | "convergedAfterMs"
  | "stateHash"
  | "apart"
  | "stopped"
  | "untested"
  | "ownProtocol"
> & { readonly violations: readonly { readonly check: string }[] };

const namesListed = 5;

/** Such as "all agree 277 ms after the last disturbance". It says "all" only if every node was compared with every other. */
export function verdictOf(outcome: Outcome): string {
  const { converged, convergedAfterMs: ms, apart, stopped = [] } = outcome;
  const after = ms === null ? "" : ` ${formatDuration(ms)} after the last disturbance`;
  if (outcome.untested !== undefined) return "tested nothing";
  if (outcome.ownProtocol === true) {
    if (ms !== null) return `settled${after}`;
    if (converged) return "ran to completion";
    return hasFailed(outcome, "module")
      ? "the run was aborted by an error in the module"
      : "did not settle in time";
  }
  if (!converged) return disagreement(outcome);
  const subject = stopped.length === 0 ? "all" : "the running nodes";
  const agreement = apart === undefined ? `${subject} agree${after}` : sidesText(apart, after);
  const others = listed(stopped.map(({ name, why }) => `${name} (${why})`));
  return stopped.length === 0 ? agreement : `${agreement}; not compared: ${others}`;
}

export function traceResultOf(result: RunResult): TraceResult {
  const { ok, convergedAfterMs, apart, stopped, writes } = result;
  const notCompared = { ...(apart && { apart }), ...(stopped && { stopped }) };
  return { verdict: verdictOf(result), ok, convergedAfterMs, ...notCompared, writes };
}

/** Whether an exception or a violation has ended the run, so that the nodes were not compared. */
export function wasEndedEarly(outcome: Outcome): boolean {
  return (
    outcome.endedEarly === true || hasFailed(outcome, "module") || hasFailed(outcome, "no-crash")
  );
}

/** A side of one node agrees with nobody. */
function sidesText(sides: readonly (readonly string[])[], after: string): string {
  const groups = sides.filter(({ length }) => length > 1).map((side) => listed(side));
  const alone = sides.filter(({ length }) => length === 1).flat();
  const lone = `${listed(alone)} ${alone.length === 1 ? "stays" : "stay"} apart`;
  if (groups.length === 0) return `${lone}, so no two nodes were compared`;
  const agreement =
    groups.length === 1
      ? `${groups[0]} agree${after}`
      : `the sides stay apart (${groups.join(" | ")}), and each agrees within itself${after}`;
  return alone.length === 0 ? agreement : `${agreement}; ${lone}, compared with no other node`;
}

function disagreement(outcome: Outcome): string {
  const sameHash = outcome.stateHash !== "";
  if (hasFailed(outcome, "module")) return "the run was ended by an error in the module";
  if (hasFailed(outcome, "no-crash")) return "the run was ended by an exception in a node";
  if (programFailed(outcome)) return "the run was ended by the failure of a program";
  if (outcome.endedEarly === true) return "the run was ended at its first violation";
  if (hasFailed(outcome, "converge")) {
    return sameHash
      ? "the nodes have the same state hash, but differ in versions or in data that it does not cover"
      : "the nodes hold different data";
  }
  if (hasFailed(outcome, "membership"))
    return "the nodes hold the same data, but differ about who is a member";
  return `the nodes ${sameHash ? "hold the same data, but " : ""}did not settle in time`;
}

function hasFailed({ violations }: Outcome, name: string): boolean {
  return violations.some(({ check }) => check === name);
}

function programFailed({ violations }: Outcome): boolean {
  return violations.some(({ check }) => check.startsWith("program:"));
}

function listed(names: readonly string[]): string {
  const more = names.length - namesListed;
  return names.slice(0, namesListed).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** Such as "43 acknowledged, 15 failed, 0 lost". */
export function writesText(writes: RunResult["writes"]): string {
  const { acked, unchanged = 0, failed, lost, lostWithDisk } = writes;
  return [
    `${groupDigits(acked)} acknowledged`,
    ...(unchanged === 0 ? [] : [`${groupDigits(unchanged)} changed nothing`]),
    `${groupDigits(failed)} failed`,
    `${groupDigits(lost)} lost`,
    ...(lostWithDisk === 0
      ? []
      : [`${groupDigits(lostWithDisk)} lost with the only disk that held them`]),
  ].join(", ");
}
