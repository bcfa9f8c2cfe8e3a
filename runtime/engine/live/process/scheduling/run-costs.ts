/**
 * Chooses by measured CPU time between re-running a live query in full and only for the keys that writes have affected. As in the
 * ski rental problem, a query spends on keys at most what full runs would have cost: each result allows it the cost of one full
 * run. So it never costs much more than twice the better choice, whatever its plan and its tables are.
 */

/** What a run in a reader is taken to cost besides its own time: the round trip, and at times the start of a process. */
const readerMs = 10;
/** The least time that re-running one key is assumed to take. This also bounds the number of keys that wait in memory. */
const leastMsOfKey = 0.02;
/** A key that takes no longer than this costs about as much as the write that led to it. */
const usualMsOfKey = 0.1;
/** A key that takes longer than this reads thousands of rows. */
const largeMsOfKey = 1;
/** The first keys say little about the others until they have taken this part of a full run. */
const samplePart = 1 / 4;

export class RunCosts {
  /** The time that SQLite took for the last full run; null before the first. */
  queryMs: number | null = null;
  /** The whole cost of the last full run. */
  fullMs: number;
  readonly #leastFullMs: number;
  /** The time spent on keys, less the cost of one full run for each result produced since. */
  #spentMs = 0;
  /** The work on keys for which the query has not paused yet. */
  #excessMs = 0;
  /** The keys that have been re-run since the last result. */
  #sample = { keys: 0, ms: 0 };

  /** @param leastFullMs a fixed cost added to each full run, so that a very short re-run by key is never given up for one */
  constructor(leastFullMs: number) {
    this.fullMs = this.#leastFullMs = leastFullMs;
  }

  /** Whether re-running this many more keys is likely to cost less than a full run. */
  affords(keys: number): boolean {
    return this.#spentMs + keys * this.#msOfKey <= this.fullMs;
  }

  /** Whether the keys since the last result were costly, rather than many. */
  get areKeysLarge(): boolean {
    return this.#msOfKey > largeMsOfKey;
  }

  get #msOfKey(): number {
    const { keys, ms } = this.#sample;
    return keys > 0 && ms >= samplePart * this.fullMs ? ms / keys : leastMsOfKey;
  }

  /** Records the query's share of a search for keys. */
  foundKeys(ms: number): void {
    this.#spentMs += ms;
    this.#excessMs += ms;
  }

  /** Records one turn of a re-run by key. */
  ranKeys(keys: number, ms: number): void {
    this.#spentMs += ms;
    this.#excessMs += Math.max(0, ms - keys * usualMsOfKey);
    this.#sample.keys += keys;
    this.#sample.ms += ms;
  }

  ranInFull(ms: number, place: "shared" | "reader"): void {
    this.queryMs = ms;
    this.fullMs = this.#leastFullMs + ms + (place === "reader" ? readerMs : 0);
  }

  /** Adds the work on the rows of the last full run. For a large result it exceeds SQLite's. */
  comparedRows(ms: number): void {
    this.fullMs += ms;
  }

  /** Call when a re-run by key has its result, or a full run begins. The keys after that belong to the next result. */
  nextResult(): void {
    this.#spentMs = Math.max(0, this.#spentMs - this.fullMs);
    this.#sample = { keys: 0, ms: 0 };
  }

  /** The work on keys since the last call, beyond what usual keys take. */
  takeExcessMs(): number {
    const ms = this.#excessMs;
    this.#excessMs = 0;
    return ms;
  }
}
