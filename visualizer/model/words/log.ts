/** Builds the lines of the Log view: the calls, output and faults of a run, in the same words that a failed test prints. */
import type { TraceEvent } from "../../../core/trace/trace-event.ts";
import { isRoutine, textOf } from "../../../sim/module/event-text.ts";
import { Kind } from "../kinds.ts";
import { isFailure, isNodeLog } from "../module-events.ts";
import { nodeName, sideObject, type Trace } from "../trace.ts";
import type { TraceIndex } from "../trace-index.ts";
import { titleOf } from "./describe.ts";

export interface LogLine {
  readonly event: number;
  /** A `doubt` is an answer that is no plain success. An `aside` is a line of a stream or of a node's own log. */
  readonly sort: "call" | "doubt" | "aside" | "output" | "fault" | "violation";
  /** The client or program whose line it is, such as `worker@n0`. */
  readonly owner: string | null;
  readonly text: string;
}

export function logOf(trace: Trace, index: TraceIndex): LogLine[] {
  const { module, marks } = index;
  const name = (n: number): string => nodeName(trace, n);
  // A trigger's note says all that the line of its fault would.
  const struckAt = new Set(
    module.notes.filter((i) => isTrigger(trace, i)).map((i) => trace.t[i] as number),
  );
  const lines: LogLine[] = marks
    .filter(({ kind }) => kind === "violation")
    .map(({ event, text }) => ({ event, sort: "violation", owner: null, text: `✗ ${text}` }));
  for (let event = 0; event < trace.count; event++) {
    const sort = sortOf(trace, index, event);
    if (sort === null) continue;
    if (trace.kind[event] === Kind.fault && struckAt.has(trace.t[event] as number)) continue;
    const line = sideObject(trace, trace.ref[event] as number);
    const { client, program } = line;
    const host = name(trace.node[event] as number);
    const owner = typeof program === "string" ? `${program}@${host}` : ((client as string) ?? null);
    let text: string | null;
    try {
      text = client === "trigger" ? String(line["text"]) : textOf(line as TraceEvent, name);
    } catch {
      // A file from elsewhere may lack fields that the simulator always writes.
      text = titleOf(trace, event);
    }
    if (text !== null) lines.push({ event, sort, owner: sort === "fault" ? null : owner, text });
  }
  return lines.sort((a, b) => a.event - b.event);
}

/** Whether the call that begins at this event is one that a program's libraries make all the time. */
export function isRoutineCall(trace: Trace, { module }: TraceIndex, call: number): boolean {
  const { route, data } = sideObject(trace, trace.ref[call] as number);
  if (typeof route !== "string") return false;
  const end = module.otherEnd.get(call);
  const reply = end === undefined ? end : sideObject(trace, trace.ref[end] as number)["value"];
  return isRoutine(route, data, reply);
}

function isTrigger(trace: Trace, note: number): boolean {
  return sideObject(trace, trace.ref[note] as number)["client"] === "trigger";
}

function sortOf(trace: Trace, index: TraceIndex, i: number): LogLine["sort"] | null {
  switch (trace.kind[i]) {
    case Kind.fault:
    case Kind.lift:
      return "fault";
    case Kind.note:
      if (isNodeLog(trace, i)) return "aside";
      return isTrigger(trace, i) ? "fault" : "output";
    case Kind.log:
    case Kind.exit:
      return "output";
    case Kind.stream:
      return "aside";
    case Kind.call:
      return isRoutineCall(trace, index, i) ? null : "call";
    case Kind.answer: {
      const call = index.module.otherEnd.get(i);
      if (call !== undefined && isRoutineCall(trace, index, call)) return null;
      return isFailure(trace, i) || trace.value[i] === 202 ? "doubt" : "call";
    }
    default:
      return null;
  }
}
