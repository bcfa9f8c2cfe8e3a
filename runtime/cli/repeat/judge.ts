/**
 * For `patina repeat`: replays a recording of real nodes, or a schedule (an order of events), against the current code of the
 * user's protocol module, and collects the violations.
 */
import type { ProtocolRun } from "../../../sim/protocol/process.ts";
import type { Run } from "../../../sim/run/run.ts";
import { isSameFailure } from "../../../sim/shrink/same-failure.ts";
import type { Violation } from "../../../sim/world/world.ts";
import { followSchedule } from "../../lab/repeat/follow-schedule.ts";
import type { Recording } from "../../lab/repeat/read-recording.ts";
import { type Divergence, type RepeatedNodes, repeatNodes } from "../../lab/repeat/repeat-nodes.ts";
import { repeatWatch } from "../../lab/repeat/repeat-watch.ts";
import { lengthMs, type Schedule, scheduleOf, type Subject } from "../../lab/repeat/schedule.ts";
import { timelineOf } from "../../lab/repeat/timeline.ts";
import type { RepeatFlags } from "./command.ts";
import { breakpointOf, scenarioOf } from "./subject.ts";

export interface Judgement {
  readonly schedule: Schedule;
  readonly steps: number;
  /** Whether the run has gone exactly as recorded. Otherwise it has only followed the recorded order of events. */
  readonly exact: boolean;
  /** Where the replay left the recording: the step at which a node did, or a text that says why. Null if it never did. */
  readonly divergence: Divergence | string | null;
  /** The violations of the real run; null if the recording lacks the result of its checks. */
  readonly recorded: readonly Violation[] | null;
  readonly violations: readonly Violation[];
  /** What is missing from the recording, if the verdict depends on it. */
  readonly gaps: readonly string[];
  readonly run: Run;
  readonly trace: readonly string[];
}

export function judgeSchedule(
  subject: Subject,
  schedule: Schedule,
  beforeStep?: (step: number) => void,
): Judgement {
  const trace: string[] = [];
  const followed = followSchedule(subject, schedule, {
    trace: (line) => trace.push(line),
    beforeStep,
  });
  const { run } = followed;
  const { steps } = schedule;
  const taken = followed.schedule.steps;
  const other = steps.findIndex(({ id }, i) => id !== taken[i]?.id);
  return {
    schedule,
    steps: steps.length,
    exact: other < 0,
    divergence: other < 0 ? null : `from step ${other + 1} on, the nodes take other steps`,
    recorded: null,
    violations: run.world.violations,
    gaps: [],
    run,
    trace,
  };
}

/** Replays a recorded run exactly, and checks it. If the replay diverges, only the order of the events is followed. */
export function judgeRecording(
  subject: Subject,
  recording: Recording,
  flags: RepeatFlags,
): Judgement {
  const { module, guard } = subject;
  const timeline = timelineOf(recording);
  const steps = timeline.steps.size;
  const nodes = repeatNodes(timeline, {
    make: module.protocol as ProtocolRun["make"],
    scenarioOf: ({ setup }) => scenarioOf(setup, flags, module),
    guard,
    beforeStep: breakpointOf(flags, steps),
  });
  const listed = scheduleOf(recording, timeline, nodes.survivingWrites);
  // A module's own clients stop at the same time as in the recording. Otherwise there is time to spare, for a fix that makes timers longer.
  const durationMs =
    module.clients === undefined
      ? Math.ceil(1.2 * lengthMs(listed.steps))
      : subject.scenario.durationMs;
  const schedule = { ...listed, durationMs, continues: true };
  const { watch: checksLog, gaps } = recording;
  const end = checksLog?.at(-1);
  const known = { schedule, steps, gaps, recorded: end?.k === "end" ? end.violations : null };
  let divergence: Judgement["divergence"] = nodes.divergence;
  if (divergence === null && checksLog !== null && gaps.length === 0) {
    const trace: string[] = [];
    const run = repeatWatch(checksLog, nodes, subject, (line) => trace.push(line));
    if (typeof run !== "string") {
      const violations = withThrown(run.world.violations, nodes, schedule);
      return { ...known, exact: true, divergence, violations, run, trace };
    }
    divergence = run;
  }
  const followed = judgeSchedule(subject, schedule);
  // The checks assume that they see all nodes, and all writes since the disks were empty.
  const late = listed.machines.flatMap(({ disk }, n) =>
    disk.length > 0 ? `n${n} held data before its recording began` : [],
  );
  const isCheckable = late.length === 0 && recording.nodes.every(({ length }) => length > 0);
  const violations = withThrown(isCheckable ? followed.violations : [], nodes, schedule);
  return {
    ...followed,
    ...known,
    gaps: [...gaps, ...late],
    exact: divergence === null,
    divergence,
    violations,
  };
}

/** Adds a violation if a handler threw. That is a failure even without the recordings of the checks and of the other hosts. */
function withThrown(
  found: readonly Violation[],
  { failures: [first] }: RepeatedNodes,
  { steps }: Schedule,
): readonly Violation[] {
  if (first === undefined || found.some(({ check }) => check === "module")) return found;
  const atMs = lengthMs(steps.slice(0, steps.findIndex(({ id }) => id === first.step) + 1));
  return [...found, { check: "module", atMs, detail: first.text }];
}

/** The violation that the real run had too, if there is one. */
export function recurring({ violations, recorded }: Judgement): Violation | undefined {
  return violations.find((now) => recorded?.some((then) => isSameFailure(now, then)));
}
