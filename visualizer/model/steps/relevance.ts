/**
 * Decides which steps explain a violation. Its causal past alone is too much, because that includes every heartbeat. So
 * steps that change nothing, and lead to no change, are set apart as idle.
 */
import { buildCone } from "../causality.ts";
import type { Failure } from "../failure.ts";
import { operationAt } from "../history.ts";
import { Kind } from "../kinds.ts";
import { isFailure, type ModuleEvents } from "../module-events.ts";
import type { Trace } from "../trace.ts";
import { dataOf } from "./flights.ts";
import { namesInput, type Step, type Steps } from "./split.ts";

export interface Relevance {
  /** Whether the step is in the causal past of the violation, or is a fault before it. */
  readonly isCause: boolean;
  /** Whether the step can be hidden, because it neither changes anything nor leads to a change. */
  readonly isIdle: boolean;
}

/** Classifies each step. Goes backwards in time, so that a needed message can mark the step that sent it as needed too. */
export function relevanceOf(
  trace: Trace,
  module: ModuleEvents,
  failure: Failure | null,
  split: Steps,
): Relevance[] {
  const { steps, stepOf } = split;
  const changes = changesOf(trace, module, steps);
  const targets = failure === null ? [] : targetsOf(trace, module, failure, split, changes);
  const past = new Int32Array(trace.nodes.length).fill(-1);
  // A node's last target has the earlier ones in its past.
  for (const event of new Map(targets.map((i) => [trace.node[i], i])).values())
    for (const [n, last] of buildCone(trace, event).past.entries())
      past[n] = Math.max(past[n] as number, last);
  const horizon = (failure?.calls.size ? targets.at(-1) : failure?.event) ?? Infinity;

  const needed = new Set(targets.map((i) => stepOf[i]));
  /** By node, going backwards in time: the message that causes its next change, and all senders of that kind of message. */
  const quorums = new Map<number, { label: number; send: number; senders: Set<number> }>();
  const relevance: Relevance[] = [];
  for (let s = steps.length - 1; s >= 0; s--) {
    const { type, n, events } = steps[s] as Step;
    const [first] = events;
    const isBefore = first <= horizon;
    const isCause =
      first === failure?.event ||
      (type === "fault" ? failure !== null && isBefore : first <= (past[n] ?? -1));
    let isNeeded = type === "violation" || needed.has(s) || (isBefore && changes[s] === true);
    if (type === "message") {
      const [label, sender] = [trace.label[first] as number, trace.peer[first] as number];
      const send = trace.ref[first] as number;
      const quorum = quorums.get(n);
      const origin = stepOf[send] ?? -1;
      const isHeartbeat = steps[origin]?.type === "own" && !changes[origin];
      // Only the last vote of a majority changes the state, but the others count as much.
      if (isNeeded) quorums.set(n, { label, send, senders: new Set([sender]) });
      else if (
        !isHeartbeat &&
        quorum?.label === label &&
        (!quorum.senders.has(sender) || send === quorum.send)
      ) {
        quorum.senders.add(sender);
        isNeeded = true;
      }
      if (isNeeded) needed.add(origin);
    } else if (isNeeded && type !== "fault") quorums.delete(n);
    relevance.push({ isCause, isIdle: !isNeeded });
  }
  return relevance.reverse();
}

/** By step: whether it does more than pass messages and refuse calls. */
function changesOf(trace: Trace, module: ModuleEvents, steps: readonly Step[]): boolean[] {
  const isOpaque = trace.header.module === "protocol" && module.locals.length === 0;
  const heard = new Map<string, string>();
  const isChange = (i: number): boolean => {
    switch (trace.kind[i]) {
      case Kind.send:
      case Kind.need:
        return false;
      case Kind.recv: {
        // Without `state()`, any message may change its receiver, unless it repeats the last one.
        if (!isOpaque) return false;
        const link = `${trace.peer[i]} ${trace.node[i]} ${trace.label[i]}`;
        const [before, data] = [
          heard.get(link),
          JSON.stringify(dataOf(trace, trace.ref[i] as number) ?? null),
        ];
        heard.set(link, data);
        return data !== before;
      }
      case Kind.call:
        return operationAt(trace, module, i).outcome !== "fail";
      case Kind.answer:
        return !isFailure(trace, i);
      default:
        return !namesInput(trace, i);
    }
  };
  return steps.map(({ events }) => events.filter(isChange).length > 0);
}

/** The events on which the check based its verdict, in order. */
function targetsOf(
  trace: Trace,
  { otherEnd }: ModuleEvents,
  { event, calls, isStall }: Failure,
  { steps }: Steps,
  changes: readonly boolean[],
): number[] {
  const targets = [...calls].flatMap((call) => [call, otherEnd.get(call) ?? call]);
  if (calls.size === 0 || isStall) {
    // A property may read every node, so the last change of each counts, as does a step that set off the check.
    const last = new Map<number, number>();
    for (const [s, { n, t, events }] of steps.entries())
      if (n >= 0 && events[0] < event && (changes[s] || t === trace.t[event]))
        last.set(n, events[0]);
    targets.push(...last.values());
  }
  return targets.sort((a, b) => a - b);
}
