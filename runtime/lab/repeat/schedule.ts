/**
 * A schedule says which node handles what next, but not what a message contains: that is whatever its sender has sent.
 * So every schedule gives a possible run, also after steps are removed or the protocol is changed. The idea is that of
 * DEMi (Scott et al., NSDI 2016).
 */
import type { SimModule } from "../../../sim/module/api.ts";
import type { RunOptions } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import type { DiskContents } from "../real/recording.ts";
import type { RecordedStep, Recording } from "./read-recording.ts";
import type { Timeline } from "./timeline.ts";

/** What is under test. */
export interface Subject {
  readonly module: SimModule;
  readonly scenario: Scenario;
  readonly seed: string;
  readonly guard: NonNullable<RunOptions["guard"]>;
}

export type Action =
  | { readonly type: "start"; readonly clockUs?: number | undefined }
  | { readonly type: "crash"; readonly losesDisk: boolean }
  /** Waits for the node's next timer. */
  | { readonly type: "timer" }
  | { readonly type: "unreachable"; readonly to: number }
  | {
      readonly type: "request";
      readonly client?: string | undefined;
      readonly data: string;
      readonly readOnly: boolean;
    }
  /** The `nth` message that the step `cause` has sent to this node, or else a similar one. */
  | {
      readonly type: "message";
      readonly from: number;
      readonly kind: string;
      readonly cause: number;
      readonly nth: number;
    };

export type Step = Action & {
  readonly id: number;
  readonly n: number;
  /** The time since the previous step. */
  readonly afterUs: number;
  /** Timers that have been due for less than this come after the step. */
  readonly waitedUs?: number | undefined;
  /** The timers that the step sets are late by this much. */
  readonly tookUs?: number | undefined;
  readonly random?: readonly number[] | undefined;
  /** Those of the step's messages that never arrive. */
  readonly lost?: readonly (readonly [to: number, nth: number])[] | undefined;
  /** Present if the process is killed within the handler. */
  readonly killedAfterWrites?: number | undefined;
};

export interface Schedule {
  /** Each node's disk and wall clock at the beginning. */
  readonly machines: readonly { readonly disk: DiskContents; readonly wallMs: number }[];
  readonly steps: readonly Step[];
  /** When the clients stop. Later steps are not taken. */
  readonly durationMs: number;
  /** Whether the run goes on without faults after the last step, up to its final checks. */
  readonly continues: boolean;
}

/** Enough for a reply to reach its client. */
export const momentUs = 200;

export function lengthMs(steps: readonly Step[]): number {
  return Math.ceil(steps.reduce((us, { afterUs }) => us + afterUs, momentUs) / 1000);
}

export function scheduleOf(
  { nodes }: Recording,
  timeline: Timeline,
  survivingWrites: ReadonlyMap<RecordedStep, number>,
): Pick<Schedule, "machines" | "steps"> {
  const ids = new Map(Array.from(timeline.steps.keys(), (step, i) => [step, i + 1]));
  const unreceived = new Map(timeline.origins);
  for (const { input } of ids.keys())
    if (input.type === "message") unreceived.delete(input.message.id);
  const losses = Map.groupBy(unreceived.values(), ({ step }) => step);
  const actionOf = ({ input, atUs }: RecordedStep): Action => {
    if (input.type === "start") return { type: "start", clockUs: atUs };
    if (input.type === "timer") return { type: "timer" };
    if (input.type !== "message") return input;
    const origin = timeline.origins.get(input.message.id);
    const cause = (origin && ids.get(origin.step)) ?? 0;
    return {
      type: "message",
      from: input.from,
      kind: input.message.kind,
      cause,
      nth: origin?.nth ?? 0,
    };
  };
  const [beganUs = 0] = timeline.steps.values();
  const steps: Step[] = [];
  let nowUs = beganUs;
  for (const [step, atUs] of timeline.steps) {
    const { process, output } = step;
    const { n, next } = process;
    const id = ids.get(step) as number;
    steps.push({
      ...actionOf(step),
      id,
      n,
      afterUs: Math.max(0, atUs - nowUs),
      waitedUs: Math.max(0, step.waitedUs),
      tookUs: output?.tookUs,
      random: output?.tape.random,
      lost: losses.get(step)?.map(({ to, nth }) => [to, nth]),
      killedAfterWrites:
        output === undefined && next !== undefined ? (survivingWrites.get(step) ?? 0) : undefined,
    });
    nowUs = Math.max(nowUs, atUs);
    if (step !== process.steps.at(-1)) continue;
    if (process.isCutShort) break;
    if (next === undefined) continue;
    steps.push({
      type: "crash",
      id: ids.size + id,
      n,
      afterUs: momentUs,
      losesDisk: next.disk === null,
    });
    nowUs += momentUs;
  }
  const machines = nodes.map(([process]) => {
    const first = process?.steps[0];
    const aheadUs = first
      ? first.process.originUs + first.atUs - (timeline.steps.get(first) as number)
      : 0;
    return { disk: process?.disk ?? [], wallMs: (beganUs + aheadUs) / 1000 };
  });
  return { machines, steps };
}
