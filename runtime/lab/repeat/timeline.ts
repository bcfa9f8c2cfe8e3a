/** Merges the recorded steps of all real nodes into one order in which each send precedes its arrival, despite clock skew. */
import { messageId } from "../real/node-machine.ts";
import { RecordingError } from "./formats.ts";
import type { RecordedProcess, RecordedStep, Recording } from "./read-recording.ts";

/** Names a message: it is the `nth` that `step` has sent to node `to`, from 0. */
export interface Origin {
  readonly step: RecordedStep;
  readonly to: number;
  readonly nth: number;
}

export interface Timeline {
  /** The steps in order, each with its time in microseconds. The times never decrease. */
  readonly steps: ReadonlyMap<RecordedStep, number>;
  /** By the message's id. */
  readonly origins: ReadonlyMap<string, Origin>;
}

type CauseOf = (step: RecordedStep) => RecordedStep | undefined;

export function timelineOf({ nodes }: Recording): Timeline {
  const origins = new Map(nodes.flat().flatMap(originsOf));
  const causeOf: CauseOf = ({ input }) =>
    input.type === "message" ? origins.get(input.message.id)?.step : undefined;
  const lanes = nodes.map((processes) => processes.flatMap(({ steps }) => steps));
  const timeOf = alignClocks(lanes, causeOf);
  const stacks = lanes.map((lane) => lane.toReversed());
  const steps = new Map<RecordedStep, number>();
  let nowUs = 0;
  while (stacks.some(({ length }) => length > 0)) {
    let next: RecordedStep | undefined;
    for (const step of stacks.flatMap((stack) => stack.slice(-1))) {
      const cause = causeOf(step);
      if (cause !== undefined && !steps.has(cause)) continue;
      if (next === undefined || timeOf(step) < timeOf(next)) next = step;
    }
    if (next === undefined)
      throw new RecordingError("the recording is damaged: a message arrives before it is sent");
    stacks[next.process.n]?.pop();
    nowUs = Math.max(nowUs, timeOf(next));
    steps.set(next, nowUs);
  }
  return { steps, origins };
}

function originsOf({ boot, steps }: RecordedProcess): [string, Origin][] {
  const origins: [string, Origin][] = [];
  for (const step of steps) {
    const counts: number[] = [];
    for (const to of step.output?.sent ?? []) {
      const nth = counts[to] ?? 0;
      counts[to] = nth + 1;
      origins.push([messageId(boot, origins.length), { step, to, nth }]);
    }
  }
  return origins;
}

/**
 * Sets each process's clock forward until none of its steps precedes a cause, as Bellman and Ford solve difference
 * constraints. With clocks that drift there may be no solution, so the rounds are limited.
 */
function alignClocks(
  lanes: readonly (readonly RecordedStep[])[],
  causeOf: CauseOf,
): (step: RecordedStep) => number {
  const originsUs = new Map<RecordedProcess, number>();
  const timeOf = ({ process, atUs }: RecordedStep): number =>
    (originsUs.get(process) ?? process.originUs) + atUs;
  for (let round = 0; round < 2 * lanes.length; round++) {
    let hasMoved = false;
    for (const lane of lanes) {
      for (const [i, step] of lane.entries()) {
        for (const earlier of [lane[i - 1], causeOf(step)]) {
          const endUs = earlier && timeOf(earlier) + (earlier.output?.tookUs ?? 0);
          if (endUs === undefined || endUs <= timeOf(step)) continue;
          originsUs.set(step.process, endUs - step.atUs);
          hasMoved = true;
        }
      }
    }
    if (!hasMoved) break;
  }
  return timeOf;
}
