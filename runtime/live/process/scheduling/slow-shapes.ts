/**
 * One write can make many queries slow, and finding out about each costs a reader. So the runs that took too long lately
 * tell which others probably will, and the rest go first.
 */
import type { QueryPlan } from "../queries/query-plan.ts";

/** Runs that turn out slow within this time of each other probably have one cause. */
const togetherMs = 1000;
/** A shape is suspected for this long after a run of it took too long. */
const suspectedMs = 60_000;
/** More than any depth. */
const suspectedRank = 1000;

export class Suspects {
  #lastQuick: { readonly atMs: number; readonly plan: QueryPlan } | null = null;
  /** When a run of each shape last took too long, the earliest first. */
  readonly #overruns = new Map<string, number>();

  /** Records a run that took too long. */
  overran({ shape }: QueryPlan, nowMs: number): void {
    this.#overruns.delete(shape);
    this.#overruns.set(shape, nowMs);
    for (const [old, atMs] of this.#overruns) {
      if (nowMs - atMs <= suspectedMs) break;
      this.#overruns.delete(old);
    }
  }

  /**
   * Records a run that took too long although its query was quick before.
   * @returns a test for the other queries that the same write has probably made slow. One overrun suspects nobody.
   */
  turnedSlow(plan: QueryPlan, nowMs: number): (other: QueryPlan) => boolean {
    this.overran(plan, nowMs);
    const last = this.#lastQuick;
    this.#lastQuick = { atMs: nowMs, plan };
    if (last === null || nowMs - last.atMs > togetherMs) return () => false;
    if (last.plan.shape === plan.shape) return ({ shape }) => shape === plan.shape;
    const depth = Math.min(plan.depth, last.plan.depth);
    return (other) => other.depth >= depth && overlap(other, plan) && overlap(other, last.plan);
  }

  /** Above 0; the lower, the likelier a run is quick. */
  rank({ shape, depth }: QueryPlan, nowMs: number): number {
    const isSuspected = nowMs - (this.#overruns.get(shape) ?? -Infinity) <= suspectedMs;
    return 1 + depth + (isSuspected ? suspectedRank : 0);
  }
}

function overlap({ tables: some }: QueryPlan, { tables: others }: QueryPlan): boolean {
  return some === null || others === null || some.some((table) => others.includes(table));
}
