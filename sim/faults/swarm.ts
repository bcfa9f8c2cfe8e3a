/**
 * The nemesis of the fault kind `swarm`, which knows nothing of the protocol. It sorts the steps of nodes by kind and
 * name, and lets its tactics strike at them.
 *
 * Each seed uses only some tactics, sorts and actions (Groce et al., "Swarm Testing", ISSTA 2012): a deep bug takes the
 * same fault several times in a row, which an even mix of all faults almost never gives.
 */
import type { Rng } from "../../core/base/rng.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { pick } from "../kernel/rng.ts";
import type { Swarm, Trigger } from "../scenario/scenario.ts";
import type { NodeStep } from "../world/world.ts";
import { anyBlow, type Blow, drawTactics, type Sort, type Tactic } from "./tactics.ts";

/** Names made from data would each count as rare. */
const maxSortsOfKind = 24;
/** A recorded trigger is armed up to this long before its step, so that it still fires if shrinking moves the step. */
const leadMs = 200;
/** If no client has been served for this long, the nemesis rests until some are, or as long again: unseen damage proves nothing. */
const outageMs = 1800;
const repliesPerRest = 10;

export class SwarmNemesis {
  readonly #plan: Swarm;
  readonly #kernel: Kernel;
  readonly #rng: Rng;
  readonly #sorts = new Map<string, Map<string, Sort>>();
  readonly #tactics: readonly Tactic[];
  #hasStruck = false;
  /** When the first request came since one was served. */
  #askedMs = Infinity;
  #rest = { untilMs: 0, replies: 0 };

  constructor(plan: Swarm, nodes: number, kernel: Kernel, rng: Rng) {
    const isAlone = nodes - (plan.spare?.length ?? 0) < 2;
    const actions = plan.actions.filter(
      (action) => !isAlone || /crash|blackout|pause|clock/.test(action),
    );
    this.#plan = { ...plan, actions };
    this.#kernel = kernel;
    this.#rng = rng;
    this.#tactics = drawTactics(rng, actions);
  }

  /** Returns null, or a trigger that fires at this very step if a scenario has it in place of the nemesis. */
  consider(step: NodeStep, inForce: number): Trigger | null {
    const { atMs, toMs, spare, disks, actions } = this.#plan;
    const nowMs = Math.floor(this.#kernel.nowUs / 1000);
    const sort =
      nowMs < atMs || nowMs >= toMs || spare?.includes(step.n) ? null : this.#sortOf(step);
    if (sort === null) return null;
    const { lastMs } = sort;
    const skip = lastMs === nowMs ? sort.inLastMs : 0;
    sort.meanGapMs = (nowMs - atMs + leadMs) / ++sort.count;
    let blow: Blow | null = null;
    for (const tactic of this.#tactics) blow ??= tactic(step, sort, nowMs, inForce);
    sort.last = step;
    sort.lastMs = nowMs;
    sort.inLastMs = skip + 1;
    // A seed whose tactics find no occasion must still test something.
    if (!this.#hasStruck && nowMs > (3 * atMs + toMs) / 4)
      blow ??= anyBlow(this.#rng, actions, step);
    if (this.#rests(step, nowMs) || blow === null) return null;
    this.#hasStruck = true;
    const { action, longestMs, latestMs = 0, heals, lags } = blow;
    const disk = pick(this.#rng, disks);
    return {
      kind: "trigger",
      atMs: Math.max(nowMs - leadMs, Math.ceil((lastMs + nowMs) / 2)),
      on: step.on,
      name: step.name,
      action,
      forMs: Math.min(toMs - nowMs, Math.ceil(longestMs * (0.3 + 0.7 * this.#rng.unit()))),
      ...(latestMs > 0 && { afterMs: 1 + this.#rng.below(latestMs) }),
      ...(skip > 0 && { skip }),
      ...(disk !== "torn" && { disk }),
      ...(heals === true && inForce > 0 && { heals }),
      ...(lags === true && { lags }),
      ...(spare && { spare }),
    };
  }

  #rests({ on, name }: NodeStep, nowMs: number): boolean {
    if (on === "request") this.#askedMs = Math.min(this.#askedMs, nowMs);
    if (nowMs > this.#askedMs + outageMs && nowMs > this.#rest.untilMs + outageMs) {
      this.#rest = { untilMs: nowMs + outageMs, replies: repliesPerRest };
    }
    if (on === "reply" && name !== "refusal") {
      this.#askedMs = Infinity;
      this.#rest.replies--;
    }
    return nowMs < this.#rest.untilMs && this.#rest.replies > 0;
  }

  #sortOf(step: NodeStep): Sort | null {
    const ofKind = this.#sorts.get(step.on) ?? new Map<string, Sort>();
    const known = ofKind.get(step.name);
    if (known !== undefined) return known;
    // Each value of a counter would count as rare.
    if (ofKind.size >= maxSortsOfKind || /=.*\d/.test(step.name)) return null;
    const sort = { count: 0, meanGapMs: 0, last: step, lastMs: this.#plan.atMs, inLastMs: 0 };
    this.#sorts.set(step.on, ofKind.set(step.name, sort));
    return sort;
  }
}
