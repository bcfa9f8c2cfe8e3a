/** Finds the part of a run that explains its first violation. */
import { finalName } from "../../sim/workloads/final-client.ts";
import { Kind } from "./kinds.ts";
import { isRoutineCall } from "./words/log.ts";
import { isFailure, type ModuleEvents } from "./module-events.ts";
import { sideObject, type Trace } from "./trace.ts";
import type { TraceIndex } from "./trace-index.ts";

export interface Failure {
  /** The violation. */
  readonly event: number;
  readonly text: string;
  /** The calls that conflict, as events. */
  readonly calls: ReadonlySet<number>;
  /** What led to it happened between these times. A check at the end of a run may report it long after `to`. */
  readonly from: number;
  readonly to: number;
  /** Whether `from` and `to` surround the moment at which progress stopped, rather than the conflicting calls. */
  readonly isStall: boolean;
}

/** How far the frame (`from` to `to`) reaches back from a violation that names no calls: about as much as can be labelled. */
const maxSteps = 24;
const maxMessages = 120;
/** If progress stopped, how many of the last successful calls, and of the last faults, the frame includes. */
const maxBeforeStall = 4;
/** Kinds of events that explain no failure: they occur even while nothing happens, or at the end of every run. */
const routine: readonly number[] = [
  Kind.send,
  Kind.recv,
  Kind.drop,
  Kind.state,
  Kind.member,
  Kind.silent,
  Kind.cleared,
  Kind.lift,
];

export function failureOf(trace: Trace, index: TraceIndex): Failure | null {
  const { marks, module } = index;
  const mark = marks.find(({ kind }) => kind === "violation");
  if (mark === undefined) return null;
  const { event, text } = mark;
  const { calls: ids, check } = sideObject(trace, trace.ref[event] as number);
  const calls = (Array.isArray(ids) ? ids : []).flatMap((id: number) => module.calls.get(id) ?? []);
  const stall = check === "finally:progress" ? stallOf(trace, module, calls) : [];
  const isStall = stall.length > 0;
  const framed = isStall ? stall : calls;
  const events =
    framed.length > 0
      ? framed.flatMap((call) => [call, module.otherEnd.get(call) ?? call])
      : module.hasOutput
        ? programStepsBefore(trace, index, event)
        : stepsBefore(trace, event);
  const times = events.map((i) => trace.t[i] as number).sort((a, b) => a - b);
  const [from, last] = [times[0] ?? 0, times.at(-1) ?? mark.t];
  const isNear = framed.length === 0 && (mark.t - last <= 2 * (last - from) || last === from);
  return { event, text, calls: new Set(calls), from, to: isNear ? mark.t : last, isStall };
}

/** The last calls that succeeded and the faults around them. Calls of the final client (which runs after the faults) are skipped. */
function stallOf(
  trace: Trace,
  { calls, otherEnd }: ModuleEvents,
  named: readonly number[],
): number[] {
  const isEarly = (call: number): boolean =>
    sideObject(trace, trace.ref[call] as number)["client"] !== finalName;
  const served = [...calls.values()]
    .filter(
      (call) =>
        otherEnd.has(call) && !isFailure(trace, otherEnd.get(call) as number) && isEarly(call),
    )
    .slice(-maxBeforeStall);
  const faults: number[] = [];
  for (let i = 0; i < trace.count; i++) {
    if (trace.kind[i] !== Kind.fault) continue;
    faults.push(i);
    if (i > (served.at(-1) ?? -1)) break;
  }
  return [...served, ...faults.slice(-maxBeforeStall), ...named.filter(isEarly)];
}

/** The programs' last calls and printed lines. What the nodes did in between rarely explains a program's mistake. */
function programStepsBefore(trace: Trace, index: TraceIndex, violation: number): number[] {
  const steps: number[] = [];
  for (let i = violation - 1; i >= 0 && steps.length < maxSteps; i--) {
    const kind = trace.kind[i];
    if (
      kind === Kind.call ? !isRoutineCall(trace, index, i) : kind === Kind.log || kind === Kind.exit
    )
      steps.push(i);
  }
  return steps;
}

function stepsBefore({ kind, t, header }: Trace, violation: number): number[] {
  const steps: number[] = [];
  let messages = 0;
  for (let i = violation - 1; i >= 0 && steps.length < maxSteps && messages < maxMessages; i--) {
    // What sets the run up at time 0 would squeeze a short failure much later into one pixel.
    const [first = 0, last = 0] = [t[steps.at(-1) ?? -1], t[steps[0] ?? -1]];
    if (t[i] === 0 && last > first && first > 10 * (last - first)) break;
    // A module's protocol may show nothing but messages, so the one that set off the violation counts.
    const isCause = header.module === "protocol" && kind[i] === Kind.recv && t[i] === t[violation];
    if (isCause || !routine.includes(kind[i] as number)) steps.push(i);
    else if (kind[i] === Kind.send && steps.length > 0) messages++;
    if (messages === maxMessages && first === last) steps.push(i);
  }
  return steps;
}
