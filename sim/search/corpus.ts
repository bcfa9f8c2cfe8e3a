/** The corpus of a guided search: the situations (coverage points) that a sweep's runs reached, and seeds that reach them again. */
import { branchedSeed, splitSeed } from "../kernel/branches.ts";
import { createRng } from "../kernel/rng.ts";
import { ScenarioError } from "../scenario/json-reader.ts";
import type { Reached } from "./situations.ts";
import type { Situation, Strategy } from "./strategy.ts";

export type KnownSituation = { -readonly [Key in keyof Situation]: Situation[Key] } & {
  readonly id: number;
};

/** Further situations are ignored. A protocol reaches this many only if its states or kinds are made from data. */
export const maxSituations = 100_000;

export class Corpus {
  readonly situations: KnownSituation[] = [];
  readonly #byId = new Map<number, KnownSituation>();

  /** @returns how many of the situations are new */
  learn(seed: string, reached: Reached): number {
    const before = this.situations.length;
    // Until its last branch, the run has only repeated another.
    const ownFromMs = splitSeed(seed).branches.at(-1)?.atMs ?? 0;
    for (const [id, atMs] of reached) {
      const runs = (this.#byId.get(id)?.runs ?? 0) + 1;
      if (atMs > ownFromMs) this.merge({ id, seed, atMs, runs, branches: 0 });
    }
    return this.situations.length - before;
  }

  /** Adds or updates a situation. Counts are not summed, since two sweeps may have learnt a situation from each other. */
  merge(other: KnownSituation): void {
    const known = this.#byId.get(other.id);
    if (known === undefined) {
      if (this.situations.length >= maxSituations) return;
      const copy = { ...other };
      this.#byId.set(copy.id, copy);
      this.situations.push(copy);
      return;
    }
    known.runs = Math.max(known.runs, other.runs);
    known.branches = Math.max(known.branches, other.branches);
    // The sooner a run gets there, the less a branch has to repeat.
    if (other.atMs < known.atMs) [known.seed, known.atMs] = [other.seed, other.atMs];
  }

  /**
   * The seed of the next run: `fresh`, or that of a branch, which replays an earlier run up to a situation and then diverges.
   * @throws ScenarioError
   */
  nextSeed(strategy: Strategy, fresh: string): string {
    if (strategy.choose === undefined || this.situations.length === 0) return fresh;
    const rng = createRng(fresh).fork("choice");
    const chosen = strategy.choose(this.situations, rng) ?? null;
    if (chosen === null) return fresh;
    const known = this.#byId.get((chosen as KnownSituation).id);
    if (known === undefined)
      throw new ScenarioError("strategy.choose", "must return one of the situations, or null");
    known.branches++;
    return branchedSeed(known.seed, { atMs: known.atMs, salt: rng.below(10_000) });
  }
}
