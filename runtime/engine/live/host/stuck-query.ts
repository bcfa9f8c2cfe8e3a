/**
 * Finds the query at fault when the live process is stuck or too large, so that the next process runs it in a reader.
 * Queries are known by their hash: a subscription that blocks its first run gets another id after the restart.
 */

/** The process is stuck if a ping is unanswered after this much CPU time or, if that is unknown, wall time. */
const stuckWorkMs = 2500;
const stuckWaitMs = 30_000;

export interface Begun {
  readonly id: string;
  readonly hash: string;
  readonly sql: string;
}

export interface Ping {
  readonly sinceMs: number;
  /** The CPU time of the process when the ping was sent; null if the system does not report it. */
  readonly workedMs: number | null;
}

export function isStuck({ sinceMs, workedMs: before }: Ping, workedMs: number | null): boolean {
  return workedMs === null || before === null
    ? performance.now() - sinceMs > stuckWaitMs
    : workedMs - before > stuckWorkMs;
}

export class StuckQueries {
  /** The query that the process began last. */
  last: Begun | null = null;
  readonly #slow = new Set<string>();
  /** Set if the process got stuck and the query at fault is unknown. */
  #areAllSlow = false;
  /** The hash of `last` at the last kill for memory. */
  #suspect: string | null = null;

  get slow(): readonly string[] | "all" {
    return this.#areAllSlow ? "all" : [...this.#slow];
  }

  /** @returns whether this identified a query that was not known to be slow. */
  stuck(): boolean {
    const { last } = this;
    if (last === null || this.#slow.has(last.hash)) {
      this.#areAllSlow = true;
      return false;
    }
    this.#slow.add(last.hash);
    return true;
  }

  /** A query that was running at two kills in a row probably uses the memory inside SQLite. In a reader, only it fails. */
  tooLarge(): void {
    const hash = this.last?.hash ?? null;
    if (hash !== null && hash === this.#suspect) this.#slow.add(hash);
    this.#suspect = hash;
  }
}
