/**
 * The hybrid logical clock of one actor (Kulkarni et al., OPODIS 2014, algorithm 1), with a guard against wall clocks
 * that are far off. It lives in the store, is saved in the transaction that used it, and never reads a clock by itself.
 *
 * Timestamps fall into two disjoint classes. Normal ones have counters below `farCounter` and follow the wall clock. A
 * transaction that overwrites a cell from the far future needs a timestamp above that cell's, but must not drag the clock
 * along. It gets a far timestamp, with a counter from `farCounter` up; these have their own high-water mark. So when real
 * time reaches a far timestamp's millisecond, no normal timestamp collides with it.
 *
 * When the wall clock is set back by much, this clock follows it, and the timestamps that it has made are then far ones like
 * any other. Time will pass their milliseconds again, and an actor and a timestamp must still identify one transaction. So the
 * normal counters are divided into ranges, and the clock moves to the next range whenever it is set back.
 */
import { assert } from "../base/assert.ts";
import { compareHlc, earliestMs, type Hlc } from "./hlc.ts";

/** A remote timestamp further ahead of the local wall clock than this is from the far future. */
export const defaultDriftMs = 10_000;

/** The lowest counter of timestamps that overwrite far-future cells. */
export const farCounter = 0x8000;
/** The first range of normal counters ends here. The others follow it, up to `farCounter`. */
const firstRangeSize = 0x4000;
/** More transactions than a node commits in a millisecond. It makes 128 further ranges, which are used in a circle. */
const rangeSize = 128;
/** Following a peer at the drift bound, or overflowing counters, takes the clock a little beyond that bound. */
const slackMs = 1000;
const maxCounter = 0xffff;
const maxMs = 2 ** 48 - 1;

/** The part of a clock that a store saves. */
export interface ClockState {
  /** See `HybridClock.last`. The counter also tells which range is in use. */
  readonly ms: number;
  readonly counter: number;
  /** The latest timestamp made above a far-future cell; 0 and 0 before the first. */
  readonly farMs: number;
  readonly farCounter: number;
}

export const initialClock: ClockState = { ms: 0, counter: 0, farMs: 0, farCounter: 0 };

export class HybridClock {
  readonly #driftMs: number;
  #last: Hlc;
  #far: Hlc;

  constructor(state: ClockState = initialClock, driftMs: number = defaultDriftMs) {
    assert(driftMs >= 0, "a drift bound is not negative");
    this.#driftMs = driftMs;
    this.#last = { ms: state.ms, counter: state.counter };
    this.#far = { ms: state.farMs, counter: state.farCounter };
    assert(isTimestamp(this.#last) && isTimestamp(this.#far), "a saved clock holds timestamps");
  }

  /** No normal timestamp made, and no near timestamp seen, since the clock was last set back is later than this. */
  get last(): Hlc {
    return this.#last;
  }

  save(): ClockState {
    return {
      ms: this.#last.ms,
      counter: this.#last.counter,
      farMs: this.#far.ms,
      farCounter: this.#far.counter,
    };
  }

  /**
   * Sets the clock back if it is far ahead of the wall clock, which must have been corrected. A wall clock that shows a
   * time before any write has lost its setting instead.
   *
   * @returns whether it did. Stored timestamps may be later than the clock from then on.
   */
  followWallClock(wallMs: number): boolean {
    const wall = wholeMs(wallMs);
    if (wall < earliestMs || this.#last.ms <= wall + this.#driftMs + slackMs) return false;
    this.#last = { ms: wall, counter: rangeOf(this.#last).end % farCounter };
    return true;
  }

  /**
   * The timestamp for a local transaction: later than `last`, and later than `overwrittenMax`, the latest timestamp of the cells
   * and rows that it overwrites. It calls `followWallClock` first.
   *
   * @param wallMs the wall clock, milliseconds since 1970.
   * @returns null if no timestamp is left above `overwrittenMax`, which only a forged timestamp can cause. The clock is then
   * unchanged and the transaction cannot commit.
   */
  tick(wallMs: number, overwrittenMax: Hlc | null): Hlc | null {
    this.followWallClock(wallMs);
    const wall = wholeMs(wallMs);
    const range = rangeOf(this.#last);
    let floor = this.#last;
    if (overwrittenMax !== null && compareHlc(overwrittenMax, floor) > 0) {
      if (overwrittenMax.ms > wall + this.#driftMs) return this.#tickAboveFar(overwrittenMax);
      floor = overwrittenMax;
    }
    const timestamp =
      wall > floor.ms
        ? { ms: wall, counter: range.start }
        : firstIn(range, floor.ms, floor.counter + 1);
    if (timestamp.ms > maxMs) return null;
    assert(compareHlc(timestamp, this.#last) > 0, "a timestamp is later than the clock");
    assert(timestamp.counter < farCounter, "a normal timestamp has a normal counter");
    this.#last = timestamp;
    return timestamp;
  }

  /**
   * Records a merged timestamp of another actor. Near timestamps advance the clock, far ones never do.
   * @param isOwn the timestamp comes from this node's former actor, and must not be issued again
   */
  observe(wallMs: number, timestamp: Hlc, isOwn = false): "near" | "far" {
    assert(isTimestamp(timestamp), "an observed timestamp fits 48 and 16 bits");
    if (timestamp.ms > wholeMs(wallMs) + this.#driftMs) {
      if (isOwn && compareHlc(timestamp, this.#far) > 0) this.#far = timestamp;
      return "far";
    }
    if (compareHlc(timestamp, this.#last) > 0) this.#advanceTo(timestamp);
    return "near";
  }

  #advanceTo(timestamp: Hlc): void {
    const range = rangeOf(this.#last);
    const isInRange = timestamp.counter >= range.start && timestamp.counter < range.end;
    this.#last = isInRange
      ? timestamp
      : firstIn(range, Math.min(timestamp.ms, maxMs - 1), timestamp.counter);
  }

  #tickAboveFar(overwritten: Hlc): Hlc | null {
    const floor = compareHlc(overwritten, this.#far) > 0 ? overwritten : this.#far;
    const timestamp = nextFar(floor);
    if (timestamp.ms > maxMs) return null;
    assert(
      compareHlc(timestamp, overwritten) > 0,
      "a new timestamp is later than the timestamp that it overwrites",
    );
    assert(timestamp.counter >= farCounter, "a timestamp above a far cell has a far counter");
    this.#far = timestamp;
    return timestamp;
  }
}

/** Counters from `start` up to, but not including, `end`. */
interface CounterRange {
  readonly start: number;
  readonly end: number;
}

const firstRange: CounterRange = { start: 0, end: firstRangeSize };

/** The range that a clock is using. Earlier releases had only one, and may have saved a far counter. */
function rangeOf({ counter }: Hlc): CounterRange {
  if (counter < firstRangeSize || counter >= farCounter) return firstRange;
  const start = counter - (counter % rangeSize);
  return { start, end: start + rangeSize };
}

/** The first timestamp with a counter in the range that is not before `ms` and `counter`. */
function firstIn({ start, end }: CounterRange, ms: number, counter: number): Hlc {
  return counter < end ? { ms, counter: Math.max(counter, start) } : { ms: ms + 1, counter: start };
}

/** The first far timestamp above `timestamp`, which may itself be of either class. */
function nextFar(timestamp: Hlc): Hlc {
  const counter = Math.max(timestamp.counter + 1, farCounter);
  return counter <= maxCounter
    ? { ms: timestamp.ms, counter }
    : { ms: timestamp.ms + 1, counter: farCounter };
}

/** Whole milliseconds, clamped to a timestamp's 48 bits: a time before 1970 counts as 1970. */
function wholeMs(wallMs: number): number {
  assert(!Number.isNaN(wallMs), "the wall clock is a number");
  return Math.min(Math.max(0, Math.floor(wallMs)), maxMs);
}

function isTimestamp(timestamp: Hlc): boolean {
  return isWhole(timestamp.ms, maxMs) && isWhole(timestamp.counter, maxCounter);
}

function isWhole(n: number, max: number): boolean {
  return Number.isInteger(n) && n >= 0 && n <= max;
}
