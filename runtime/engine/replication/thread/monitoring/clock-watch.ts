/**
 * Detects clock skew between this machine and its peers from the stamps of broadcast versions, which arrive within
 * moments. A stamp from the future proves skew. An old stamp may just have been delayed, so a clock counts as behind
 * only if nothing newer has come from it for a while.
 */
import type { ActorId } from "../../../../../core/base/ids.ts";
import type { Hlc } from "../../../../../core/clock/hlc.ts";
import { defaultDriftMs, farCounter } from "../../../../../core/clock/hybrid-clock.ts";

/** Stamps follow the fastest clock up to the drift bound, so only a larger offset shows whose clock is off. */
const farMs = defaultDriftMs + 1000;
const windowMs = 60_000;
/** An author that has written nothing for this long is forgotten. */
const forgetMs = 5 * 60_000;
const maxAuthors = 4096;

/** The offset of an author's stamps from this clock: the maximum in the current window and in the previous one. */
interface Author {
  sinceMs: number;
  lastMs: number;
  offMs: number;
  beforeMs: number | null;
}

export type ClockFinding =
  /** This machine's clock is ahead of most peers' by `seconds`; negative if behind. */
  | { readonly type: "own"; readonly seconds: number }
  | { readonly type: "other"; readonly actor: ActorId; readonly seconds: number };

export class ClockWatch {
  readonly #authors = new Map<ActorId, Author>();

  /** Records a version that has just arrived by broadcast. */
  add(nowMs: number, wallMs: number, actor: ActorId, stamp: Hlc): void {
    // This stamp was raised to overwrite one from another clock, so it says nothing about the author's.
    if (stamp.counter >= farCounter) return;
    const offMs = stamp.ms - wallMs;
    const author = this.#authors.get(actor);
    if (author === undefined) {
      if (this.#authors.size >= maxAuthors) return;
      this.#authors.set(actor, { sinceMs: nowMs, lastMs: nowMs, offMs, beforeMs: null });
      return;
    }
    author.lastMs = nowMs;
    if (nowMs - author.sinceMs < windowMs) author.offMs = Math.max(author.offMs, offMs);
    else {
      author.sinceMs = nowMs;
      author.beforeMs = author.offMs;
      author.offMs = offMs;
    }
  }

  /**
   * If most peers are off in the same direction, this clock is the one at fault. Otherwise lists each peer that is off.
   */
  findings(nowMs: number): ClockFinding[] {
    const offs = new Map<ActorId, number>();
    for (const [actor, author] of this.#authors) {
      if (nowMs - author.lastMs > forgetMs) this.#authors.delete(actor);
      else offs.set(actor, clockOffsetOf(author));
    }
    const sorted = [...offs.values()].sort((a, b) => a - b);
    // The median. With an even count, take the middle value nearer to zero.
    const [low, high] = [(sorted.length - 1) >> 1, sorted.length >> 1].map((i) => sorted[i] ?? 0);
    const most = Math.abs(low as number) < Math.abs(high as number) ? low : high;
    if (most !== undefined && most !== 0) return [{ type: "own", seconds: seconds(-most) }];
    return [...offs]
      .filter(([, offMs]) => offMs !== 0)
      .map(([actor, offMs]) => ({ type: "other", actor, seconds: seconds(offMs) }));
  }
}

/** The author's clock offset; 0 if it is within bounds or not yet known. */
function clockOffsetOf({ offMs, beforeMs }: Author): number {
  const newest = Math.max(offMs, beforeMs ?? -Infinity);
  if (newest > farMs) return newest;
  return beforeMs !== null && newest < -farMs ? newest : 0;
}

function seconds(ms: number): number {
  return Math.round(ms / 1000);
}
