/** Helpers with which fault-injection tactics classify a node's steps (sends, replies and so on) without knowing the protocol. */
import type { Moment, StepSort } from "../faults/tactic.ts";
import type { NodeStep } from "../world/world.ts";

export function isServed({ on, name }: NodeStep): boolean {
  return on === "reply" && name !== "refusal";
}

/** Whether the node has just sent the same kind of message to another peer. */
export function isBroadcast({
  step: { on, n, peer },
  sort: { last, lastMs },
  nowMs,
}: Moment): boolean {
  return on === "send" && lastMs === nowMs && last.n === n && last.peer !== peer;
}

/** Caches a random choice, so that it is made once for each sort of step (the steps of one kind and name). */
export function bySort<T>(draw: (step: NodeStep) => T): (step: NodeStep, sort: StepSort) => T {
  const drawn = new Map<StepSort, T>();
  return (step, sort) => {
    if (!drawn.has(sort)) drawn.set(sort, draw(step));
    return drawn.get(sort) as T;
  };
}
