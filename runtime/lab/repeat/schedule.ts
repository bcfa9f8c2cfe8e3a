/**
 * Turns the recording of a real run into a schedule, which can be shrunk. A schedule says which node handles what next, but not
 * what a message contains: that is whatever its sender has sent. So every schedule gives a possible run, also after steps are
 * removed or the protocol is changed. The idea is that of DEMi (Scott et al., NSDI 2016).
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
  /** For the clients and properties of one run, which must not find the variables of the run before. */
  readonly newModule: () => SimModule;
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

/** How long a handler runs, and when within that time it reads each clock. Its effects come at its end. */
export interface Duration {
  readonly us: number;
  readonly monotonicAtUs?: readonly number[] | undefined;
  readonly wallAtUs?: readonly number[] | undefined;
}

export type Step = Action & {
  readonly id: number;
  readonly n: number;
  /** The time since the previous step. */
  readonly afterUs: number;
  /** How long the input was queued on the real node. Timers that became due during that time fire after the step. */
  readonly waitedUs?: number | undefined;
  /** How long the handler ran. If absent, no time passes within the step, as in the simulator. */
  readonly took?: Duration | undefined;
  readonly random?: readonly number[] | undefined;
  /** The messages sent in this step that never arrive. */
  readonly lost?: readonly (readonly [to: number, nth: number])[] | undefined;
  /** If the process is killed within the handler: how many of the handler's writes reach the disk. */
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
  /** Passed on to the trace, which the visualizer then opens by steps. */
  readonly shrunk?: true;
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
  const [beganUs = 0] = timeline.steps.values();
  const timed: (readonly [atUs: number, step: Step])[] = [];
  for (const [step, atUs] of timeline.steps) {
    const { process, output } = step;
    const { n, next } = process;
    const id = ids.get(step) as number;
    const isKilled = output === undefined && next !== undefined;
    const listed: Step = {
      ...actionOf(step, timeline, ids),
      ...timingOf(step),
      id,
      n,
      afterUs: 0,
      random: output?.tape.random,
      lost: losses.get(step)?.map(({ to, nth }) => [to, nth]),
      killedAfterWrites: isKilled ? (survivingWrites.get(step) ?? 0) : undefined,
    };
    timed.push([atUs, listed]);
    if (step !== process.steps.at(-1)) continue;
    if (process.isCutShort) break;
    if (next === undefined) continue;
    // Some processes are killed before their first step.
    let restart = next;
    let losesDisk = next.disk === null;
    while (restart.steps.length === 0 && restart.next !== undefined) {
      restart = restart.next;
      losesDisk ||= restart.disk === null;
    }
    const restartUs = timeline.steps.get(restart.steps[0] as RecordedStep) ?? Infinity;
    const crashUs = Math.min(restartUs, atUs + (output?.tookUs ?? 0) + momentUs);
    timed.push([crashUs, { type: "crash", id: ids.size + id, n, afterUs: 0, losesDisk }]);
  }
  timed.sort(([a], [b]) => a - b);
  const steps = timed.map(([atUs, step], i) => ({
    ...step,
    afterUs: atUs - (timed[i - 1]?.[0] ?? beganUs),
  }));
  const machines = nodes.map(([process]) => {
    const first = process?.steps[0];
    const aheadUs = first
      ? first.process.originUs + first.atUs - (timeline.steps.get(first) as number)
      : 0;
    return { disk: process?.disk ?? [], wallMs: (beganUs + aheadUs) / 1000 };
  });
  return { machines, steps };
}

function timingOf({
  process,
  atUs,
  waitedUs,
  output,
}: RecordedStep): Pick<Step, "waitedUs" | "took"> {
  const took = output && {
    us: output.tookUs,
    monotonicAtUs: output.tape.monotonicUs?.map((us) => us - atUs),
    wallAtUs: output.tape.wallMs?.map((ms) => 1000 * ms - process.originUs - atUs),
  };
  return { waitedUs: Math.max(0, waitedUs), took };
}

function actionOf(
  step: RecordedStep,
  { origins }: Timeline,
  ids: ReadonlyMap<RecordedStep, number>,
): Action {
  const { input } = step;
  if (input.type === "start") return { type: "start", clockUs: step.atUs };
  if (input.type === "timer") return { type: "timer" };
  if (input.type !== "message") return input;
  const { from, message } = input;
  const origin = origins.get(message.id);
  const cause = (origin && ids.get(origin.step)) ?? 0;
  return { type: "message", from, kind: message.kind, cause, nth: origin?.nth ?? 0 };
}
