/** The interface between the `swarm` nemesis and its tactics, which decide at each step of a node whether a fault (blow) strikes. */
import type { Rng } from "../../core/base/rng.ts";
import { pick } from "../kernel/rng.ts";
import {
  lateActions,
  messageActions,
  type Trigger,
  type TriggerAction,
} from "../scenario/scenario.ts";
import type { NodeStep } from "../world/world.ts";

/** The run for which a strategy makes tactics. */
export interface Arena {
  readonly rng: Rng;
  /** The nodes that may get faults. */
  readonly nodes: readonly number[];
  /** The actions that the scenario allows. The nemesis ignores a blow with another. */
  readonly actions: readonly TriggerAction[];
  readonly fromMs: number;
  readonly toMs: number;
  /** The kinds of the messages that this action could deliver to node `n` now. */
  readonly lateKinds: (action: "release" | "replay", n: number) => string[];
}

/** Statistics of one *sort* of protocol step: the steps of the same kind and name on all nodes, such as all sends of `ack`. */
export interface StepSort {
  readonly count: number;
  readonly meanGapMs: number;
  /** The previous step of this sort, and its time in whole milliseconds. */
  readonly last: NodeStep;
  readonly lastMs: number;
}

/** A step at which a tactic may strike. */
export interface Moment {
  readonly step: NodeStep;
  readonly sort: StepSort;
  readonly nowMs: number;
  /** How many blows have not ended. */
  readonly inForce: number;
  /** Whether the node has taken no such step lately, as in a new round or role. */
  readonly isFresh: boolean;
  /** The nodes struck by the latest blow that has `heals` set (which ends all earlier faults), for as long as that blow lasts. */
  readonly outside: readonly number[];
  /** The first action that has struck this node since it last received a message. */
  readonly suffered: TriggerAction | undefined;
}

/** A fault that a tactic asks for. The other keys are those of a trigger. */
export interface Blow
  extends Pick<Trigger, "action" | "nodes" | "message" | "back" | "disk" | "heals" | "lags"> {
  /** It lasts from 30 % of this time to all of it. */
  readonly longestMs: number;
  /** It begins up to this long after the step. */
  readonly latestMs?: number;
}

/** Decides at each step whether to strike. It misses the steps at which an earlier tactic strikes. */
export type Tactic = (moment: Moment) => Blow | null;

/** Makes the tactics of a run. */
export interface Tactician {
  tactics(arena: Arena): Tactic[];
  /** The tactics with which a run continues after it branches off an earlier run. By default they stay the same. */
  vary?(arena: Arena, tactics: readonly Tactic[]): Tactic[];
}

export function anyBlow(
  rng: Rng,
  actions: readonly TriggerAction[],
  { on }: NodeStep,
): Blow | null {
  const fitting = actions.filter(
    (action) =>
      !lateActions.includes(action) && (on === "receive" || !messageActions.includes(action)),
  );
  if (fitting.length === 0) return null;
  const action = pick(rng, fitting);
  const isCrash = action === "crash" || action === "blackout";
  return {
    action,
    longestMs: pick(rng, isCrash ? [2, 30, 400, 1000] : [150, 500, 1000, 3000]),
    latestMs: messageActions.includes(action) ? 0 : pick(rng, [0, 0, 0, 0, 10, 100]),
  };
}
