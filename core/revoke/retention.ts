/**
 * Decides which overwritten versions keep their content (RV07). What overwrote them may turn out to be void (cancelled), if the
 * other side of a partition has revoked its actor. They then count again, and this node may have the only copy.
 */

/** A point in a store's history. */
export interface LogMark {
  readonly atMs: number;
  /** How many versions the store had logged. */
  readonly versions: number;
  readonly bytes: number;
}

/** Longer than it takes to notice a partition, or to learn of a revocation after one. */
const delayMs = 30_000;
/** Overflow policy: all that was retained is dropped, and retention begins again. */
const most = { versions: 200_000, bytes: 256 * 1024 * 1024 };

export class Retention {
  /** A position in the log: versions logged after it keep their content. It is 0 after a start, so all keep what they have. */
  after = 0;
  /** The growth of the store is measured from here. */
  #base: LogMark | null = null;
  /** Becomes the base once the node has been in touch with all members for `delayMs`. */
  #next: LogMark | null = null;

  note(mark: LogMark, isCutOff: boolean): void {
    const base = (this.#base ??= mark);
    const next = (this.#next = isCutOff ? null : (this.#next ?? mark));
    if (mark.versions - base.versions > most.versions || mark.bytes - base.bytes > most.bytes)
      this.#release(mark);
    else if (next !== null && mark.atMs - next.atMs >= delayMs) this.#release(next);
  }

  #release(upTo: LogMark): void {
    this.after = upTo.versions;
    this.#base = upTo;
    this.#next = null;
  }
}
