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
  /** The last stamp. One that `repeats` an earlier time was not read from the author's clock. */
  last: { readonly atMs: number; readonly offMs: number; readonly repeats: boolean };
  offMs: number;
  beforeMs: number | null;
}

/** A running member, and the actors under which it writes now. */
export interface ClockPeer {
  readonly name: string;
  readonly actors: readonly ActorId[];
}

export type ClockFinding =
  /** This machine's clock is ahead of most peers' by `seconds`; negative if behind. */
  | { readonly type: "own"; readonly seconds: number }
  | { readonly type: "other"; readonly peer: string; readonly seconds: number };

export class ClockWatch {
  readonly #authors = new Map<ActorId, Author>();

  /** Records a version that has just arrived by broadcast. */
  add(nowMs: number, wallMs: number, actor: ActorId, stamp: Hlc): void {
    // This stamp was raised to overwrite one from another clock, so it says nothing about the author's.
    if (stamp.counter >= farCounter) return;
    const offMs = stamp.ms - wallMs;
    const last = { atMs: nowMs, offMs, repeats: stamp.counter > 0 };
    const author = this.#authors.get(actor);
    if (author === undefined) {
      if (this.#authors.size >= maxAuthors) return;
      this.#authors.set(actor, { sinceMs: nowMs, last, offMs, beforeMs: null });
      return;
    }
    author.last = last;
    if (nowMs - author.sinceMs < windowMs) author.offMs = Math.max(author.offMs, offMs);
    else {
      author.sinceMs = nowMs;
      author.beforeMs = author.offMs;
      author.offMs = offMs;
    }
  }

  /**
   * If most peers are off in the same direction, this clock is the one at fault. Otherwise lists each peer that is off.
   * Each peer counts once, however many actors it has had.
   */
  findings(nowMs: number, peers: readonly ClockPeer[]): ClockFinding[] {
    for (const [actor, { last }] of this.#authors)
      if (nowMs - last.atMs > forgetMs) this.#authors.delete(actor);
    const offs = new Map<string, number>();
    for (const { name, actors } of peers) {
      const authors = actors.flatMap((actor) => this.#authors.get(actor) ?? []);
      const [latest] = authors.sort((a, b) => b.last.atMs - a.last.atMs);
      if (latest !== undefined) offs.set(name, clockOffsetOf(nowMs, latest));
    }
    const sorted = [...offs.values()].sort((a, b) => a - b);
    // The median. With an even count, take the middle value nearer to zero.
    const [low, high] = [(sorted.length - 1) >> 1, sorted.length >> 1].map((i) => sorted[i] ?? 0);
    const most = Math.abs(low as number) < Math.abs(high as number) ? low : high;
    // Otherwise a cluster's only writer would make every other node blame its own clock.
    const isConfirmed = offs.size > 1 || peers.length === 1;
    if (isConfirmed && most !== undefined && most !== 0)
      return [{ type: "own", seconds: seconds(-most) }];
    return [...offs]
      .filter(([, offMs]) => offMs !== 0)
      .map(([peer, offMs]) => ({ type: "other", peer, seconds: seconds(offMs) }));
  }
}

/** The author's clock offset; 0 if it is within bounds or not yet known. */
function clockOffsetOf(nowMs: number, { last, offMs, beforeMs }: Author): number {
  // After a fast clock is set back, its stamps stand still until the true time reaches them.
  const aheadMs = last.offMs - (last.repeats ? nowMs - last.atMs : 0);
  if (aheadMs > farMs) return aheadMs;
  const newest = Math.max(offMs, beforeMs ?? -Infinity);
  return beforeMs !== null && newest < -farMs ? newest : 0;
}

function seconds(ms: number): number {
  return Math.round(ms / 1000);
}
