/** Keeps a double click or a held key from running a write twice on the console's SQL page. */

/** How long a repeat is ignored: longer than a double click, and than the delay before a held key repeats. */
const quietMs = 1000;

export class Repeats {
  #sql: string | null = null;
  #lastMs = 0;

  /** Call when a write has ended that may have been committed. */
  wrote(sql: string, nowMs: number): void {
    [this.#sql, this.#lastMs] = [sql, nowMs];
  }

  /** Whether a request to run this is to be ignored. Each such request prolongs the wait, since a key may stay down. */
  isRepeat(sql: string, nowMs: number): boolean {
    if (sql !== this.#sql || nowMs - this.#lastMs >= quietMs) return false;
    this.#lastMs = nowMs;
    return true;
  }
}
