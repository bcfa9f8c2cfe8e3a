/**
 * The nemesis of the fault kind `swarm`, which knows nothing of the protocol. It sorts the steps of nodes by kind and
 * name, and strikes at each sort about equally often, so a rare step, such as winning an election, is seldom missed.
 *
 * Each seed uses only a few sorts and actions (Groce et al., "Swarm Testing", ISSTA 2012): a deep bug takes the same
 * fault several times in a row, which an even mix of all faults almost never gives.
 */
import { type Rng, shuffle } from "../../core/base/rng.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { pick } from "../kernel/rng.ts";
import {
  messageActions,
  type Swarm,
  type Trigger,
  type TriggerAction,
} from "../scenario/scenario.ts";
import type { NodeStep } from "../world/world.ts";

/** The steps of one kind and name. */
interface Sort {
  /** How this seed strikes at them; null if it does not. */
  readonly habit: Habit | null;
  count: number;
  /** The whole millisecond of the latest step, and how many steps fell into it. */
  lastMs: number;
  inLastMs: number;
  readonly lastMsByNode: number[];
}

interface Habit {
  readonly action: TriggerAction;
  readonly longestMs: number;
  readonly latestMs: number;
}

/** Names made from data would each count as rare. */
const maxSortsOfKind = 24;
/** A recorded trigger is armed up to this long before its step, so that it still fires if shrinking moves the step. */
const leadMs = 200;
const weights: Partial<Record<TriggerAction, number>> = {
  crash: 6,
  isolate: 4,
  blackout: 2,
  mute: 2,
  split: 2,
};

export class SwarmNemesis {
  readonly #plan: Swarm;
  readonly #kernel: Kernel;
  readonly #rng: Rng;
  readonly #sorts = new Map<string, Map<string, Sort>>();
  readonly #usable: readonly TriggerAction[];
  readonly #actions: readonly TriggerAction[];
  readonly #shareOfSorts: number;
  /** The mean time between two strikes at a frequent sort. */
  readonly #paceMs: number;
  readonly #mostInForce: number;
  readonly #heals: boolean;
  /** Whether a step is rare if its own node has not taken it for long, as with a new leader's first heartbeat. */
  readonly #isByNode: boolean;
  #hasStruck = false;

  constructor(plan: Swarm, nodes: number, kernel: Kernel, rng: Rng) {
    this.#plan = plan;
    this.#kernel = kernel;
    this.#rng = rng;
    const isAlone = nodes - (plan.spare?.length ?? 0) < 2;
    this.#usable = plan.actions.filter(
      (action) => !isAlone || /crash|blackout|pause|clock/.test(action),
    );
    const urn = this.#usable.flatMap((action) =>
      Array<TriggerAction>(weights[action] ?? 1).fill(action),
    );
    shuffle(urn, rng);
    this.#actions = urn.slice(0, pick(rng, [1, 2, 3, 6]));
    this.#shareOfSorts = pick(rng, [0.15, 0.3, 0.6]);
    this.#paceMs = pick(rng, [200, 600, 2000]);
    this.#mostInForce = pick(rng, [1, 2, 3, 5]);
    this.#heals = rng.below(4) === 0;
    this.#isByNode = rng.below(2) === 0;
  }

  /** Returns null, or a trigger that fires at this very step if a scenario has it in place of the nemesis. */
  consider(step: NodeStep, inForce: number): Trigger | null {
    const { atMs, toMs, spare, disks } = this.#plan;
    const rng = this.#rng;
    const nowMs = Math.floor(this.#kernel.nowUs / 1000);
    const sort =
      nowMs < atMs || nowMs >= toMs || spare?.includes(step.n) ? null : this.#sortOf(step);
    if (sort === null) return null;
    const { lastMs, lastMsByNode } = sort;
    const skip = lastMs === nowMs ? sort.inLastMs : 0;
    const gapMs = this.#isByNode
      ? (nowMs - (lastMsByNode[step.n] ?? atMs)) / 2
      : (nowMs - atMs + leadMs) / ++sort.count;
    sort.lastMs = lastMsByNode[step.n] = nowMs;
    sort.inLastMs = skip + 1;

    // A seed whose sorts never occur must still test something.
    const isOverdue = !this.#hasStruck && nowMs > (3 * atMs + toMs) / 4;
    const habit = isOverdue ? this.#drawHabit(step, this.#usable) : sort.habit;
    if (habit === null || inForce >= this.#mostInForce + Number(this.#heals)) return null;
    // Some rare steps must go through, or the protocol would never get past them.
    if (!isOverdue && rng.unit() >= Math.min(0.6, gapMs / this.#paceMs)) return null;
    this.#hasStruck = true;
    const disk = pick(rng, disks);
    return {
      kind: "trigger",
      atMs: Math.max(nowMs - leadMs, Math.ceil((lastMs + nowMs) / 2)),
      on: step.on,
      name: step.name,
      action: habit.action,
      forMs: Math.min(toMs - nowMs, Math.ceil(habit.longestMs * (0.3 + 0.7 * rng.unit()))),
      ...(habit.latestMs > 0 && { afterMs: 1 + rng.below(habit.latestMs) }),
      ...(skip > 0 && { skip }),
      ...(disk !== "torn" && { disk }),
      ...(this.#heals && inForce > 0 && { heals: true }),
      ...(spare && { spare }),
    };
  }

  #sortOf(step: NodeStep): Sort | null {
    const ofKind = this.#sorts.get(step.on) ?? new Map<string, Sort>();
    const known = ofKind.get(step.name);
    if (known !== undefined) return known;
    // Each value of a counter would count as rare.
    if (ofKind.size >= maxSortsOfKind || /=.*\d/.test(step.name)) return null;
    const habit =
      this.#rng.unit() < this.#shareOfSorts ? this.#drawHabit(step, this.#actions) : null;
    const sort = { habit, count: 0, lastMs: this.#plan.atMs, inLastMs: 0, lastMsByNode: [] };
    this.#sorts.set(step.on, ofKind.set(step.name, sort));
    return sort;
  }

  #drawHabit({ on }: NodeStep, actions: readonly TriggerAction[]): Habit | null {
    const rng = this.#rng;
    const fitting = actions.filter(
      (action) => on === "receive" || !messageActions.includes(action),
    );
    if (fitting.length === 0) return null;
    const action = pick(rng, fitting);
    // A node that is back at once meets the messages of the round that it has forgotten.
    const isCrash = action === "crash" || action === "blackout";
    return {
      action,
      longestMs: pick(rng, isCrash ? [2, 2, 30, 400, 1000] : [150, 500, 500, 1000, 3000]),
      latestMs: messageActions.includes(action) ? 0 : pick(rng, [0, 0, 0, 0, 10, 100]),
    };
  }
}
