/** Shortens a scenario for the shrinker, by cutting off its end or removing a span of time from it. */
import type { Fault, Scenario, Workload } from "../scenario/scenario.ts";

/** The scenario up to `endMs`. */
export function endingAt(scenario: Scenario, endMs: number): Scenario {
  const { faults, workload, calls } = scenario;
  return {
    ...scenario,
    durationMs: endMs,
    faults: faults.flatMap((fault) => cut(fault, endMs)),
    workload: workload.flatMap((work) => cut(work, endMs)),
    ...(calls && { calls: calls.filter(({ atMs }) => atMs <= endMs) }),
  };
}

function cut<Entry extends Fault | Workload>(entry: Entry, endMs: number): Entry[] {
  if ((entry.kind === "random" ? entry.fromMs : entry.atMs) > endMs) return [];
  if ("untilMs" in entry && (entry.untilMs ?? 0) > endMs) return [{ ...entry, untilMs: null }];
  return ["toMs" in entry ? { ...entry, toMs: Math.min(entry.toMs, endMs) } : entry];
}

/** The scenario without what begins between the two times. All that follows comes that much sooner. */
export function withoutSpan(scenario: Scenario, fromMs: number, toMs: number): Scenario {
  const moved = (ms: number): number =>
    ms <= fromMs ? ms : Math.max(fromMs, Math.round((ms - toMs + fromMs) * 1000) / 1000);
  const adapted = <Entry extends object>(entries: readonly Entry[]): Entry[] =>
    entries.flatMap((entry) => {
      const copy = { ...entry } as Record<string, number | null>;
      const atMs = copy["atMs"] ?? 0;
      if (atMs > fromMs && atMs < toMs) return [];
      for (const key of ["atMs", "untilMs", "fromMs", "toMs"]) {
        if (typeof copy[key] === "number") copy[key] = moved(copy[key]);
      }
      return [copy as Entry];
    });
  const { durationMs, faults, workload, calls } = scenario;
  return {
    ...scenario,
    durationMs: moved(durationMs),
    faults: adapted(faults),
    workload: adapted(workload),
    ...(calls && { calls: adapted(calls) }),
  };
}
