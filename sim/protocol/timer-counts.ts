/** Counts a protocol's timers by name, to tell which of them a run or a sweep never reached. */
import type { TimerCount } from "../measure/result.ts";

/** Limits the number of timer names, since a protocol may make names from data. */
const maxNames = 100;

export class TimerCounts {
  readonly #counts = new Map<string, { set: number; fired: number; longestMs: number }>();

  /** Counts a timer that is set. Returns the function to call when it fires. */
  set(name: string, ms: number): () => void {
    const isKept = this.#counts.size < maxNames || this.#counts.has(name);
    const count = this.add(isKept ? name : "others", { set: 1, fired: 0, longestMs: ms });
    return () => void count.fired++;
  }

  add(name: string, { set, fired, longestMs }: TimerCount): { fired: number } {
    const count = this.#counts.get(name) ?? { set: 0, fired: 0, longestMs: 0 };
    count.set += set;
    count.fired += fired;
    count.longestMs = Math.max(count.longestMs, Math.ceil(longestMs));
    this.#counts.set(name, count);
    return count;
  }

  report(): { readonly timers?: Readonly<Record<string, TimerCount>> } {
    const sorted = [...this.#counts].sort(([a], [b]) => (a < b ? -1 : 1));
    return sorted.length === 0 ? {} : { timers: Object.fromEntries(sorted) };
  }
}
