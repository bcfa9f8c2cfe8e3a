/** Groups the events of a trace into steps: what a node does about one message, call or timer, or else a fault. */
import { operationAt } from "../history.ts";
import { Kind } from "../kinds.ts";
import { isOnLanes } from "../timeline.ts";
import { nodeName, sideObject, type Trace } from "../trace.ts";
import type { TraceIndex } from "../trace-index.ts";

export interface Step {
  /** An `own` step has no input in the trace. Most are timers. */
  readonly type: "message" | "call" | "own" | "start" | "fault" | "violation";
  /** −1 if it happens on no single node. */
  readonly n: number;
  readonly t: number;
  readonly events: [first: number, ...others: number[]];
}

export interface Steps {
  readonly steps: readonly Step[];
  /** By event: its step, or −1. The loss of a message belongs to the step that sent it. */
  readonly stepOf: Int32Array;
}

export function splitSteps(trace: Trace, { timeline, module }: TraceIndex): Steps {
  const steps: Step[] = [];
  const stepOf = new Int32Array(trace.count).fill(-1);
  // Other faults only announce an event of a node, such as a crash, or arm a trigger.
  const drawn = timeline.bands.filter((band) => band.kind === "partition" || isOnLanes(band));
  const faultIds = new Set(drawn.map(({ id }) => id));
  /** By node: the step whose handler may still be running. */
  const open = new Map<number, number>();
  let lastCall = -1;
  for (let i = 0; i < trace.count; i++) {
    const [n, t] = [trace.node[i] as number, trace.t[i] as number];
    if (trace.kind[i] === Kind.drop) stepOf[i] = stepOf[trace.ref[i] as number] ?? -1;
    const type = typeOf(trace, i, faultIds);
    if (type === null) continue;
    const at = type === "effect" || type === "call" ? (open.get(n) ?? -1) : steps.length - 1;
    const step = steps[at];
    if (
      step &&
      (type === "effect" ? isEffectOf(trace, step, i, lastCall) : restates(trace, step, i, type))
    ) {
      step.events.push(i);
      stepOf[i] = at;
      continue;
    }
    stepOf[i] = steps.length;
    if (type === "call") {
      // A call is traced even while its node is busy. If it is refused, what follows is the earlier handler's work.
      const isBusy = step?.events.length === 1 && t - step.t < syncsUs(trace, "syncMs");
      if (!isBusy || operationAt(trace, module, i).outcome !== "fail") open.set(n, steps.length);
      lastCall = i;
    } else if (type !== "fault" && type !== "violation") open.set(n, steps.length);
    // A message that was sent during a cut must not be drawn before it.
    else if (n < 0) open.clear();
    else if (trace.kind[i] !== Kind.note) open.delete(n);
    steps.push({ type: type === "effect" ? "own" : type, n, t, events: [i] });
  }
  return { steps, stepOf };
}

/** A reply reaches its client within this time after its handler has ended. */
const replyUs = 200;

/** How long a handler may wait for its disk: two syncs, each of up to twice the average. */
function syncsUs({ header }: Trace, average: "syncMs" | "lateSyncMs"): number {
  return 4 * 1000 * (Number(header.options[average]) || 0);
}

/** Whether event `i` belongs to the step. The trace does not say where a handler ends, so this is guessed from the times. */
function isEffectOf(
  trace: Trace,
  { t: beganUs, events }: Step,
  i: number,
  lastCall: number,
): boolean {
  const { t, kind, node } = trace;
  const last = events.at(-1) as number;
  const sinceUs = (t[i] as number) - (t[last] as number);
  const handlerUs = replyUs + syncsUs(trace, "syncMs");
  // An answer that moved ahead of a call would make two concurrent calls look ordered.
  if (kind[i] === Kind.answer) return lastCall <= events[0] && sinceUs <= handlerUs;
  if (sinceUs === 0 || (t[i] as number) - beganUs <= handlerUs) return true;
  // A handler that sends and then syncs reports its state last. A timer would go on to send.
  const isLoneState =
    kind[i] === Kind.local &&
    !(kind[i + 1] === Kind.send && node[i + 1] === node[i] && t[i + 1] === t[i]);
  const awaitsState = events.length > 1 && events.every((one) => kind[one] !== Kind.local);
  return isLoneState && awaitsState && sinceUs <= syncsUs(trace, "lateSyncMs");
}

/** Whether the event is a further part of the same fault, or a note about the fault or the restart before it. */
function restates(trace: Trace, step: Step, i: number, type: Step["type"]): boolean {
  if (step.t !== trace.t[i]) return false;
  const isSameNode = step.n === trace.node[i];
  if (type === "fault") return step.type === type && (isSameNode || trace.kind[i] === Kind.note);
  return type === "own" && step.type === "start" && isSameNode && step.events.length === 1;
}

/** The type of step that an event begins. An `effect` may continue a step; null is for bookkeeping. */
function typeOf(
  trace: Trace,
  i: number,
  faultIds: ReadonlySet<string>,
): Step["type"] | "effect" | null {
  switch (trace.kind[i]) {
    case Kind.drop:
    case Kind.state:
    case Kind.merge:
    case Kind.stream:
    case Kind.end:
      return null;
    case Kind.recv:
      return "message";
    case Kind.call:
      return "call";
    case Kind.restart:
    case Kind.resume:
    case Kind.join:
      return "start";
    case Kind.crash:
    case Kind.pause:
    case Kind.leave:
      return "fault";
    case Kind.fault:
    case Kind.lift:
      return faultIds.has(String(sideObject(trace, trace.ref[i] as number)["id"])) ? "fault" : null;
    case Kind.violation:
      return "violation";
    case Kind.note:
      if (sideObject(trace, trace.ref[i] as number)["client"] === "trigger") return "fault";
      return namesInput(trace, i) ? "own" : "effect";
    default:
      return "effect";
  }
}

/** Whether this is the note with which `patina repeat` begins a step that has no message or call. */
export function namesInput(trace: Trace, i: number): boolean {
  if (trace.kind[i] !== Kind.note) return false;
  const { client, text } = sideObject(trace, trace.ref[i] as number);
  return (
    client === nodeName(trace, trace.node[i] as number) &&
    /^(starts$|handles the timer "|receives its own message$|cannot reach n\d+$)/.test(String(text))
  );
}
