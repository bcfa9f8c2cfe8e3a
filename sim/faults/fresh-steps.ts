/**
 * Helps the nemesis aim, by telling a node's fresh protocol steps, which begin something new, from routine ones such as
 * heartbeats. It counts steps instead of time, and so works whatever the protocol's timeouts are.
 */
import type { NodeStep } from "../world/world.ts";
import type { StepSort } from "./tactic.ts";

/** A routine step recurs within about this many steps of its node. */
const routineSteps = 60;

export class FreshSteps {
  /** For each node: how many steps it has taken, and the number of its latest step of each sort. */
  readonly #nodes: { count: number; readonly latest: Map<StepSort, number> }[] = [];

  /** Counts the step, and returns whether it is fresh. */
  take({ n, on, name }: NodeStep, sort: StepSort): boolean {
    // Clients call whatever the protocol is doing.
    if (on === "request" || (on === "reply" && name === "refusal")) return false;
    const node = (this.#nodes[n] ??= { count: 0, latest: new Map() });
    // After a change of state such as `role=leader`, all of the node's steps count as fresh again.
    if (on === "state" && name.includes("=")) node.latest.clear();
    const before = node.latest.get(sort) ?? -Infinity;
    node.latest.set(sort, ++node.count);
    return node.count - before > routineSteps;
  }
}
