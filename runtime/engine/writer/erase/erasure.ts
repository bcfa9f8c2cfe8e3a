/**
 * Tracks up to which *era* (numbered purge round) this node has erased deleted and overwritten values. The store first drops the
 * tombstones and version contents that the era covers. Their remains in the node's files are removed afterwards, in steps.
 */
import type { SqliteStore } from "../../store/sqlite-store.ts";

/** `more`: the next step can run at once. `waiting`: it is tried again in a later slice of upkeep. */
export type EraseStep =
  | { readonly type: "done" | "more" }
  | { readonly type: "waiting"; readonly why: string };

export interface ErasureStatus {
  /** The last era of which no covered value is left in this node's files; 0 if there was none since the start. */
  readonly erasedEra: number;
  /** Null if the current era is erased, or erases nothing. */
  readonly whyNotErased: string | null;
  /** What the node keeps on purpose although it may have covered values, each with how long. */
  readonly kept: readonly string[];
}

export class Erasure {
  readonly #store: Pick<SqliteStore, "collection" | "purgedEra" | "whyUnpurged">;
  readonly #eraseFiles: (era: number) => EraseStep;
  #erasedEra = 0;
  /** The era that is being removed from the files. It is finished first, so that frequent eras cannot prevent that. */
  #era: number | null = null;
  #whyWaiting: string | null = null;

  constructor(
    store: Pick<SqliteStore, "collection" | "purgedEra" | "whyUnpurged">,
    eraseFiles: (era: number) => EraseStep,
  ) {
    this.#store = store;
    this.#eraseFiles = eraseFiles;
  }

  get isDue(): boolean {
    return this.#store.purgedEra > this.#erasedEra;
  }

  /** Call when the files may contain purged values again, so that the erasure is repeated. */
  repeat(): void {
    this.#erasedEra = 0;
  }

  /** @returns whether another step can run at once */
  step(): boolean {
    if (!this.isDue) return false;
    this.#era ??= this.#store.purgedEra;
    const step = this.#eraseFiles(this.#era);
    this.#whyWaiting = step.type === "waiting" ? step.why : null;
    if (step.type === "done") [this.#erasedEra, this.#era] = [this.#era, null];
    return this.isDue && step.type !== "waiting";
  }

  get status(): Omit<ErasureStatus, "kept"> {
    return { erasedEra: this.#erasedEra, whyNotErased: this.#whyNotErased() };
  }

  #whyNotErased(): string | null {
    const { era, erases, free } = this.#store.collection;
    if (erases !== true || era <= this.#erasedEra) return null;
    if (this.#whyWaiting !== null) return this.#whyWaiting;
    if (this.isDue) return "it is clearing its files";
    if (this.#store.whyUnpurged !== null) return this.#store.whyUnpurged;
    return free
      ? "it is dropping deleted rows and overwritten values"
      : "it has not heard yet that all members have begun the purge";
  }
}
