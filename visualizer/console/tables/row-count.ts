/** Counts in the background how many rows match the console's filters, and which of them a page shows. The page never waits. */
import type { PatinaClient } from "../../../runtime/client/client.ts";
import { pause } from "../../../runtime/client/repeat.ts";
import type { Statement } from "../follow.ts";
import { count } from "../format.ts";

/** Null where it is not known. */
export interface Counts {
  readonly total: number | null;
  /** The rows on earlier pages. */
  readonly before: number | null;
}

/** What a page's own query has found out. */
export interface PageFacts {
  readonly rows: number;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

export const unknown: Counts = { total: null, before: null };

const recountMs = 3000;

/** Returns the counts to show beside a page. The page is more current, so counts that contradict it are corrected or dropped. */
export function reconciled(counted: Counts, { rows, isFirst, isLast }: PageFacts): Counts {
  if (isFirst && isLast) return { total: rows, before: 0 };
  const before = isFirst ? 0 : counted.before === 0 ? null : counted.before;
  const least = (before ?? 1) + rows + (isLast ? 0 : 1);
  const { total } = counted;
  const fits = total !== null && (isLast && before !== null ? total === least : total >= least);
  return fits ? { total, before } : { total: null, before: isFirst ? 0 : null };
}

/** Such as "101–200"; empty if that is not known. */
export function rangeText({ before }: Counts, { rows }: PageFacts): string {
  if (before === null || rows === 0) return "";
  return rows === 1 ? count(before + 1) : `${count(before + 1)}–${count(before + rows)}`;
}

export class RowCounter {
  counts = unknown;
  readonly #client: PatinaClient;
  readonly #changed: () => void;
  #counting = new AbortController();

  constructor(client: PatinaClient, changed: () => void) {
    this.#client = client;
    this.#changed = changed;
  }

  /** Counts at once and then periodically, in at most a twentieth of a reader's time. @param query gives the total and `before` */
  async start(query: () => Promise<Statement>): Promise<void> {
    this.stop();
    const { signal } = (this.#counting = new AbortController());
    while (!signal.aborted) {
      const began = performance.now();
      // If this fails, the page's own query reports what is wrong.
      const counts = document.hidden ? null : await this.#read(query, signal).catch(() => null);
      if (counts !== null && !signal.aborted) {
        this.counts = counts;
        this.#changed();
      }
      await pause(Math.max(recountMs, 20 * (performance.now() - began)), signal);
    }
  }

  stop(): void {
    this.#counting.abort();
  }

  async #read(query: () => Promise<Statement>, signal: AbortSignal): Promise<Counts> {
    const [[total, before] = []] = await this.#client.query(await query(), { signal }).all();
    return { total: Number(total), before: Number(before) };
  }
}
