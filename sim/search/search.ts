/**
 * Chooses the seeds of a sweep (a series of simulated runs) from the coverage of its earlier runs (`situations.ts`). Each choice
 * sees a fixed number of the earlier runs, so that the others can be under way, and the seeds do not depend on the number of
 * threads.
 */
import { Corpus } from "./corpus.ts";
import type { Reached } from "./situations.ts";
import type { Strategy } from "./strategy.ts";

export interface SearchReport {
  readonly situations: number;
  /** How many runs branched, that is, repeated the beginning of an earlier run and then went on differently. */
  readonly branched: number;
  /** How many runs ago the latest new situation was reached. */
  readonly runsSinceNew?: number;
  /** How many situations were new in the last tenth of the runs that this command made. */
  readonly lately?: number;
}

/** How many of the latest runs are ignored in choosing the seed of run `index`. This bounds how many runs can go on in parallel. */
function lagAt(index: number): number {
  return Math.min(512, Math.max(32, index >> 4));
}

export class Search {
  readonly corpus = new Corpus();
  readonly #strategy: Strategy;
  /** The runs that have ended, and that the corpus has yet to learn. */
  readonly #ended: { readonly seed: string; readonly reached: Reached }[] = [];
  /** For each new situation, how many runs the corpus had learnt when the situation was found. */
  readonly #foundAt: number[] = [];
  #chosen = 0;
  #learnt = 0;
  #branched: number;
  #latestNew: number;

  constructor(strategy: Strategy, resumed?: SearchReport) {
    this.#strategy = strategy;
    this.#branched = resumed?.branched ?? 0;
    this.#latestNew = -(resumed?.runsSinceNew ?? 0);
  }

  /**
   * The seed of the next run; undefined until more runs have ended.
   * @param fresh its seed if it does not branch
   */
  next(fresh: string): string | undefined {
    const due = this.#chosen - lagAt(this.#chosen) - this.#learnt;
    if (due > this.#ended.length) return undefined;
    this.#learn(due);
    this.#chosen++;
    return this.corpus.nextSeed(this.#strategy, fresh);
  }

  /** Call in the order of the runs. */
  ended(seed: string, reached: Reached, isBranch: boolean): void {
    this.#ended.push({ seed, reached });
    if (isBranch) this.#branched++;
  }

  /** Call when no more seeds are needed. */
  finish(): void {
    this.#learn(Infinity);
  }

  report(): SearchReport {
    const earlier = this.#foundAt.findLastIndex((at) => at <= 0.9 * this.#learnt) + 1;
    return {
      situations: this.corpus.situations.length,
      branched: this.#branched,
      runsSinceNew: this.#learnt - this.#latestNew,
      lately: this.#foundAt.length - earlier,
    };
  }

  #learn(runs: number): void {
    for (const { seed, reached } of this.#ended.splice(0, runs)) {
      this.#learnt++;
      for (let found = this.corpus.learn(seed, reached); found > 0; found--)
        this.#foundAt.push((this.#latestNew = this.#learnt));
    }
  }
}
