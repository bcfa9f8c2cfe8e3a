/** Holds what the page says and computes of a run against what the command prints of it. */
import { expect } from "vitest";
import { runText } from "../../../runtime/cli/sim/sim-text.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import { writesText } from "../../../sim/measure/verdict.ts";
import { Loaded } from "../../../visualizer/app/loaded.ts";
import { metricsOf } from "../../../visualizer/model/compare.ts";
import { behind } from "../../../visualizer/model/convergence.ts";
import { planeNames } from "../../../visualizer/model/kinds.ts";
import { statusAt } from "../../../visualizer/model/timeline.ts";
import { nodeName } from "../../../visualizer/model/trace.ts";
import { buildIndex } from "../../../visualizer/model/trace-index.ts";
import { readTrace } from "./read.ts";

export function loadLines(lines: readonly string[]): Loaded {
  const trace = readTrace(lines.join(""));
  expect([trace.problem, trace.unknownKinds]).toEqual([null, []]);
  return new Loaded(trace, buildIndex(trace), { type: "file", name: "test" }, "test");
}

export function expectSameStory({ trace, index, outcome, lanes, end }: Loaded, result: RunResult) {
  const printed = runText(result, [], (_, text) => text);
  expect(printed[0]).toContain(`: ${outcome?.verdict}`);
  expect(printed.join("\n")).toContain(outcome?.writes && writesText(outcome.writes));
  expect(outcome?.ok).toBe(result.ok);
  expect(metricsOf(trace, index)).toMatchObject({
    durationUs: Math.round(result.virtualMs * 1000),
    messages: result.messages,
    bytes: result.bytes,
    bytesByPlane: planeNames.map((plane) => result.planes[plane].bytes),
    dropped: Object.values(result.dropped ?? {}).reduce((sum, count) => sum + count, 0),
    violations: result.violations.length,
    convergedAfterUs: result.convergedAfterMs && Math.round(result.convergedAfterMs * 1000),
  });

  // The views work from the events alone, and must not contradict the verdict.
  const runs = (n: number): boolean => ["up", "paused"].includes(statusAt(index.timeline, n, end));
  expect(
    lanes
      .filter((n) => !runs(n))
      .map((n) => nodeName(trace, n))
      .sort(),
  ).toEqual((result.stopped ?? []).map(({ name }) => name).sort());
  if (!result.converged || result.apart !== undefined) return;
  expect(index.agreement.distinct.at(-1)).toBe(1);
  // What only a stopped node holds is still due.
  if (result.stopped?.some(({ why }) => why === "down")) return;
  const lagging = lanes.filter((n) => runs(n) && behind(index.heldSteps, n, trace.count - 1) > 0);
  expect(lagging).toEqual([]);
}
