/** Fails a simulated run that tested nothing. A sweep (many seeds of one scenario) excuses single runs, since that may be chance. */
import { type Scenario, type UntestedReason, untestedReasons } from "../scenario/scenario.ts";
import type { RunResult } from "./result.ts";

export type Untested = NonNullable<RunResult["untested"]>;

/** For each reason, the number of runs that had it. */
export type UntestedCounts = Readonly<Partial<Record<UntestedReason, number>>>;

export const reasonTexts: Readonly<Record<UntestedReason, string>> = {
  "failed-calls": "all or nearly all calls of some kind failed",
  "no-calls": "no call was made, and no program reached another or printed to standard output",
  "no-faults": "faults were asked for, but none began",
  "no-nodes": "no node was alive at the end",
  "no-properties": "the module has no workload and no property",
  "shared-variables": "the nodes behave differently because they share variables",
  "unfinished-clients": "clients were cut off at durationMs",
  "unfinished-programs": "a program that runs once finished on no host",
};

/** Fails a run that would pass for one of the reasons `found`, unless its scenario allows that. */
export function judged(result: RunResult, { expect }: Scenario, found: Untested): RunResult {
  const left = Object.entries(found).filter(
    ([reason]) => expect.allow?.includes(reason as UntestedReason) !== true,
  );
  if (!result.ok || expect.violations > 0 || left.length === 0) return result;
  return { ...result, ok: false, untested: Object.fromEntries(left) };
}

/** The result as one run among many. It keeps `untested`, for the verdict on all of them. */
export function excused(result: RunResult): RunResult {
  return result.untested === undefined ? result : { ...result, ok: true };
}

/** Adds a run's reasons, or a shard's counts. */
export function countUntested(
  counts: UntestedCounts,
  more: Untested | UntestedCounts = {},
): UntestedCounts {
  const sums = untestedReasons.map((reason) => {
    const added = more[reason] ?? 0;
    return [reason, (counts[reason] ?? 0) + (typeof added === "string" ? 1 : added)] as const;
  });
  return Object.fromEntries(sums.filter(([, count]) => count > 0));
}

/** Reasons that fail a sweep only if every run has them: a fault may be meant to be rare, or may end a program in most runs. */
const excusedByOne: readonly UntestedReason[] = ["no-faults", "unfinished-programs"];

/** The reasons that fail a sweep: those that most runs had, or all runs for the reasons in `excusedByOne`. */
export function failingReasons(counts: UntestedCounts, runs: number): UntestedReason[] {
  return untestedReasons.filter(
    (reason) =>
      (counts[reason] ?? 0) > (excusedByOne.includes(reason) ? Math.max(0, runs - 1) : runs / 2),
  );
}

/** Why these runs together tested nothing; empty if they did test something. */
export function untestedIn(results: readonly Pick<RunResult, "untested">[]): string[] {
  const counts = results.reduce<UntestedCounts>((sum, one) => countUntested(sum, one.untested), {});
  return failingReasons(counts, results.length).map((reason) => {
    const first = results.find(({ untested }) => untested?.[reason] !== undefined);
    return `${reason} in ${counts[reason]} of ${results.length} runs: ${first?.untested?.[reason]}`;
  });
}
