/** Replays a recording: gives each node exactly its inputs from the real run, and checks that each step does what it did then. */
import type { ProtocolRun } from "../../../sim/protocol/process.ts";
import type { RunOptions } from "../../../sim/run/run.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { type Input, NodeMachine, type Output, type Readings } from "../real/node-machine.ts";
import { type DiskContents, reportsKey, type Tape } from "../real/recording.ts";
import type { Report } from "../real/reports.ts";
import { summaryOf } from "../real/step-summary.ts";
import { copied, diskOf, hostedStep } from "./hosted-step.ts";
import type { RecordedProcess, RecordedStep } from "./read-recording.ts";
import type { Timeline } from "./timeline.ts";

/** The first step that does something else than in the recording. */
export interface Divergence {
  /** Counts from 1. */
  readonly step: number;
  readonly input: string;
  readonly recorded: string;
  readonly now: string;
}

export interface RepeatedNodes {
  divergence: Divergence | null;
  /** By `reportsKey`. */
  readonly reports: Map<string, readonly Report[]>;
  /** The handlers that have thrown. */
  readonly failures: { readonly n: number; readonly step: number; readonly text: string }[];
  /** For each step within which a process was killed, how many of its writes reached the disk. */
  readonly survivingWrites: Map<RecordedStep, number>;
}

export interface NodesOptions {
  readonly make: ProtocolRun["make"];
  readonly scenarioOf: (process: RecordedProcess) => Scenario;
  readonly guard: NonNullable<RunOptions["guard"]>;
  readonly beforeStep?: ((step: number) => void) | undefined;
}

/** How many steps run in one call of the guard against endless loops. */
export const guardedSteps = 1000;

export function repeatNodes(timeline: Timeline, options: NodesOptions): RepeatedNodes {
  const result: RepeatedNodes = {
    divergence: null,
    reports: new Map(),
    failures: [],
    survivingWrites: new Map(),
  };
  const steps = [...timeline.steps.keys()];
  const machines: NodeMachine[] = [];
  let number = 0;
  const repeatSome = (): void => {
    for (const step of steps.slice(number, number + guardedSteps)) {
      const { process, index, input, cuts } = step;
      if (index === 0) machines[process.n] = machineOf(process, options);
      const machine = machines[process.n] as NodeMachine;
      if (cuts !== undefined) machine.cuts = cuts;
      number++;
      options.beforeStep?.(number);
      const output = hostedStep(machine, process.n, input, readingsOf(step));
      result.divergence = divergenceOf(step, number, output);
      if (result.divergence !== null) return;
      collect(result, step, number, output);
    }
  };
  while (number < steps.length && result.divergence === null)
    options.guard(
      repeatSome,
      () => `protocol on n${steps[number - 1]?.process.n}, in step ${number}`,
    );
  return result;
}

function machineOf(process: RecordedProcess, { make, scenarioOf }: NodesOptions): NodeMachine {
  const { n, boot, setup, disk } = process;
  const scenario = scenarioOf(process);
  return new NodeMachine(make, { n, boot, seed: setup.seed, scenario, disk: diskOf(disk ?? []) });
}

/** Replays the recorded clocks and random numbers. If a changed or endless handler reads more, the clocks advance in tiny steps. */
function readingsOf({ atUs, process, output }: RecordedStep): Readings {
  const reader = (source: keyof Tape, first: number, next: (last: number) => number) => {
    let read = 0;
    let last = first;
    return (): number => (last = output?.tape[source]?.[read++] ?? next(last));
  };
  return {
    monotonicUs: reader("monotonicUs", atUs, (us) => us + 1),
    wallMs: reader("wallMs", (process.originUs + atUs) / 1000, (ms) => ms + 0.001),
    random: reader("random", 0, (unit) => (unit + Math.SQRT2) % 1),
  };
}

function divergenceOf(step: RecordedStep, number: number, output: Output): Divergence | null {
  const { text, checksum } = summaryOf(output);
  if (step.output === undefined || step.output.checksum === checksum) return null;
  return {
    step: number,
    input: `n${step.process.n} ${inputText(step.input, output)}`,
    recorded: step.output.text,
    now: text === step.output.text ? "the same, with other values" : text,
  };
}

export function inputText(input: Input, { fired }: Output): string {
  if (input.type === "start") return "starts";
  if (input.type === "request") return `is asked ${input.data}`;
  if (input.type === "message") return `receives from n${input.from}: ${input.message.json}`;
  if (input.type === "unreachable") return `cannot reach n${input.to}`;
  return fired === undefined ? "receives its own message" : `handles the timer "${fired}"`;
}

function collect(result: RepeatedNodes, step: RecordedStep, number: number, output: Output): void {
  const { process, index, input } = step;
  const { n, boot, next } = process;
  const reports = output.reports.map(copied);
  if (input.type === "message")
    result.reports.set(reportsKey(boot, index, "before"), [{ ...input, type: "received", to: n }]);
  result.reports.set(reportsKey(boot, index, "after"), reports);
  const failure = reports.find(({ type }) => type === "failed");
  if (failure?.type === "failed") result.failures.push({ n, step: number, text: failure.text });
  if (step.output === undefined)
    result.survivingWrites.set(step, survivors(output.writes, next?.disk ?? []));
}

/** The length of the longest prefix of the writes that agrees with what the next process found. */
function survivors(writes: Output["writes"], found: DiskContents): number {
  const disk = new Map(found);
  const differing = new Set<string>();
  let count = 0;
  for (const [i, [key, value]] of writes.entries()) {
    if (disk.get(key) === value) differing.delete(key);
    else differing.add(key);
    if (differing.size === 0) count = i + 1;
  }
  return count;
}
