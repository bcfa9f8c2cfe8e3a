/** Finds the part of a run that explains its first violation. */
import { Kind } from "./kinds.ts";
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
}

/** How far the frame reaches back from a violation that names no calls: about as much as can be labelled. */
const maxSteps = 24;
const maxMessages = 120;
/** These go on while nothing happens, or are due at the end of every run. */
const routine: readonly number[] = [
  Kind.send,
  Kind.recv,
  Kind.drop,
  Kind.state,
  Kind.member,
  Kind.lift,
];

export function failureOf(trace: Trace, { marks, module }: TraceIndex): Failure | null {
  const mark = marks.find(({ kind }) => kind === "violation");
  if (mark === undefined) return null;
  const { event, text } = mark;
  const { calls: ids } = sideObject(trace, trace.ref[event] as number);
  const calls = (Array.isArray(ids) ? ids : []).flatMap((id: number) => module.calls.get(id) ?? []);
  const events =
    calls.length > 0
      ? calls.flatMap((call) => [call, module.otherEnd.get(call) ?? call])
      : stepsBefore(trace, event);
  const times = events.map((i) => trace.t[i] as number).sort((a, b) => a - b);
  const [from, last] = [times[0] ?? 0, times.at(-1) ?? mark.t];
  const isNear = calls.length === 0 && (mark.t - last <= 2 * (last - from) || last === from);
  return { event, text, calls: new Set(calls), from, to: isNear ? mark.t : last };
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
