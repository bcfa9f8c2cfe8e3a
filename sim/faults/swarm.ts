/**
 * The nemesis of the fault kind `swarm`, which knows nothing of the protocol. It classifies the steps of nodes (sends, receives,
 * disk writes and so on) into sorts by kind and name, and lets the tactics of a search strategy choose the steps at which a fault
 * (a "blow") strikes.
 */
import type { Rng } from "../../core/base/rng.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { pick } from "../kernel/rng.ts";
import type { Swarm, Trigger, TriggerAction } from "../scenario/scenario.ts";
import type { NodeStep, SimWorld } from "../world/world.ts";
import { FreshSteps } from "./fresh-steps.ts";
import {
  anyBlow,
  type Arena,
  type Blow,
  type StepSort,
  type Tactic,
  type Tactician,
} from "./tactic.ts";

type Sort = { -readonly [Key in keyof StepSort]: StepSort[Key] } & {
  /** How many steps fell into `lastMs`. */
  inLastMs: number;
};

/** Limits the step names of one kind, since names that are made from data would each count as a rare step. */
const maxSortsOfKind = 24;
/** A recorded trigger is armed up to this long before its step, so that it still fires if shrinking moves the step. */
const leadMs = 200;
/**
 * If no client has been served for this long, the nemesis rests until some are, or for as long again. Damage that no client
 * observes cannot fail a check.
 */
const outageMs = 1800;
const repliesPerRest = 10;
/** Without clients nothing shows an outage, so the nemesis rests after each period of this length, and its faults end. */
const periodMs = 3000;

export class SwarmNemesis {
  readonly #plan: Swarm;
  readonly #kernel: Kernel;
  readonly #rng: Rng;
  readonly #sorts = new Map<string, Map<string, Sort>>();
  readonly #fresh = new FreshSteps();
  readonly #tactician: Tactician;
  readonly #arena: Arena;
  #tactics: readonly Tactic[];
  readonly #suffered = new Map<number, TriggerAction>();
  #outside: { readonly nodes: readonly number[]; readonly untilMs: number } = {
    nodes: [],
    untilMs: 0,
  };
  #hasStruck = false;
  #hasClients = false;
  /** When the first request came since one was served. */
  #askedMs = Infinity;
  #rest = { untilMs: 0, replies: 0 };

  constructor(
    plan: Swarm,
    world: SimWorld,
    tactician: Tactician,
    tools: Pick<Arena, "rng" | "lateKinds">,
  ) {
    const nodes = [...world.nodes.keys()].filter((n) => !plan.spare?.includes(n));
    const actions = plan.actions.filter(
      (action) => nodes.length > 1 || /crash|blackout|pause|clock/.test(action),
    );
    this.#plan = { ...plan, actions };
    this.#kernel = world.kernel;
    this.#rng = tools.rng;
    this.#tactician = tactician;
    this.#arena = { ...tools, nodes, actions, fromMs: plan.atMs, toMs: plan.toMs };
    this.#tactics = tactician.tactics(this.#arena);
  }

  vary(): void {
    this.#tactics = this.#tactician.vary?.(this.#arena, this.#tactics) ?? this.#tactics;
  }

  /** Decides whether to strike at this step. Returns null, or the fault as a trigger, with which a scenario can replay it exactly. */
  consider(step: NodeStep, inForce: number): Trigger | null {
    const { atMs, toMs, spare, disks, actions } = this.#plan;
    const nowMs = Math.floor(this.#kernel.nowUs / 1000);
    const sort =
      nowMs < atMs || nowMs >= toMs || spare?.includes(step.n) ? null : this.#sortOf(step);
    if (sort === null) return null;
    const { lastMs } = sort;
    const skip = lastMs === nowMs ? sort.inLastMs : 0;
    sort.meanGapMs = (nowMs - atMs + leadMs) / ++sort.count;
    const [isFresh, suffered] = [this.#fresh.take(step, sort), this.#suffered.get(step.n)];
    const outside = nowMs < this.#outside.untilMs ? this.#outside.nodes : [];
    const moment = { step, sort, nowMs, inForce, isFresh, outside, suffered };
    if (step.on === "receive") this.#suffered.delete(step.n);
    let blow: Blow | null = null;
    for (const tactic of this.#tactics) {
      blow ??= tactic(moment);
      if (blow !== null && !actions.includes(blow.action)) blow = null;
    }
    sort.last = step;
    sort.lastMs = nowMs;
    sort.inLastMs = skip + 1;
    // A seed whose tactics find no occasion must still test something.
    if (!this.#hasStruck && nowMs > (3 * atMs + toMs) / 4)
      blow ??= anyBlow(this.#rng, actions, step);
    if (this.#rests(step, nowMs) || blow === null) return null;
    this.#hasStruck = true;
    if (blow.nodes === undefined && !this.#suffered.has(step.n))
      this.#suffered.set(step.n, blow.action);
    const { action, longestMs, latestMs = 0, heals, lags, nodes, message, back } = blow;
    const disk = blow.disk && disks.includes(blow.disk) ? blow.disk : pick(this.#rng, disks);
    const leftMs = Math.min(toMs - nowMs, this.#leftOfPeriodMs(nowMs));
    const forMs = Math.min(leftMs, Math.ceil(longestMs * (0.3 + 0.7 * this.#rng.unit())));
    if (heals === true) this.#outside = { nodes: nodes ?? [step.n], untilMs: nowMs + forMs };
    return {
      kind: "trigger",
      atMs: Math.max(nowMs - leadMs, Math.ceil((lastMs + nowMs) / 2)),
      on: step.on,
      name: step.name,
      action,
      forMs,
      ...(latestMs > 0 && { afterMs: 1 + this.#rng.below(latestMs) }),
      // Without `nodes`, a trigger follows its step to another node when the run is shrunk.
      ...(nodes?.some((n) => n !== step.n) && { nodes }),
      ...(message !== undefined && { message }),
      ...(back !== undefined && { back }),
      ...(skip > 0 && { skip }),
      ...(disk !== "torn" && /crash|blackout/.test(action) && { disk }),
      ...(heals === true && inForce > 0 && { heals }),
      ...(lags === true && { lags }),
      ...(spare && { spare }),
    };
  }

  #rests({ on, name }: NodeStep, nowMs: number): boolean {
    this.#hasClients ||= on === "request";
    if (this.#leftOfPeriodMs(nowMs) <= 0) return true;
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

  #leftOfPeriodMs(nowMs: number): number {
    if (this.#hasClients) return Infinity;
    return periodMs - ((nowMs - this.#plan.atMs) % (periodMs + outageMs));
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
