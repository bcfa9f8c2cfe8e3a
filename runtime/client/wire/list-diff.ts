/**
 * Diffs two ordered lists into changes, each with the position that its row has at that point. The longest subsequence
 * of rows that keep their relative order stays in place, so that as few rows as possible move.
 */
import { countBefore } from "../../../core/base/bisect.ts";
import type { LiveRow } from "./live-row.ts";
import type { ResultChange } from "./result-list.ts";
import type { Steps } from "./steps.ts";

/** @param from for each current row, its previous index; -1 if it is new. */
export function* placedChanges(
  before: readonly LiveRow[],
  now: readonly LiveRow[],
  from: Int32Array,
): Steps<ResultChange[]> {
  const isGone = new Uint8Array(before.length).fill(1);
  for (const place of from) if (place >= 0) isGone[place] = 0;
  const changes: ResultChange[] = [];
  // Delete from the end, so that earlier rows keep their positions.
  for (let i = before.length - 1; i >= 0; i--) {
    if (isGone[i] === 0) continue;
    changes.push({ type: "delete", ...(before[i] as LiveRow), place: i });
    yield;
  }
  const stays = longestRun(from);
  yield;
  const slots = new Slots(before.length, from, isGone, stays);
  for (const [i, row] of now.entries()) {
    const was = from[i] as number;
    if (was >= 0 && stays[i] === 1 && before[was] === row) continue;
    const place = slots.put(i, was);
    changes.push({ type: was < 0 ? "insert" : "update", ...row, place });
    yield;
  }
  return changes;
}

/** @returns 1 for each row in the longest increasing subsequence of `from`. */
function longestRun(from: Int32Array): Uint8Array {
  const stays = new Uint8Array(from.length);
  /** For each length, the last row of the subsequence that ends at the lowest previous index. */
  const ends: number[] = [];
  const previous = new Int32Array(from.length).fill(-1);
  from.forEach((was, i) => {
    if (was < 0) return;
    const low = countBefore(ends, (end) => (from[end] as number) < was);
    if (low > 0) previous[i] = ends[low - 1] as number;
    ends[low] = i;
  });
  for (let i = ends.at(-1) ?? -1; i >= 0; i = previous[i] as number) stays[i] = 1;
  return stays;
}

/**
 * Every position that a row may hold while the list changes, in order: after each row that stays come the rows that
 * arrive there, then the rows that have yet to leave. A Fenwick tree counts the occupied slots.
 */
class Slots {
  readonly #tree: Int32Array;
  /** `#now` holds the slot of each current row; `#before` the old slot of each row that moves. */
  readonly #now: Int32Array;
  readonly #before: Int32Array;
  readonly #stays: Uint8Array;

  constructor(length: number, from: Int32Array, isGone: Uint8Array, stays: Uint8Array) {
    this.#tree = new Int32Array(length + from.length + 1);
    this.#now = new Int32Array(from.length);
    this.#before = new Int32Array(length);
    this.#stays = stays;
    const remains = new Uint8Array(length);
    from.forEach((was, i) => {
      if (was >= 0 && stays[i] === 1) remains[was] = 1;
    });
    let slot = 0;
    let was = 0;
    const leaving = (to: number): void => {
      for (; was < to; was++) {
        if (isGone[was] === 1 || remains[was] === 1) continue;
        this.#before[was] = slot;
        this.#add(slot++, 1);
      }
    };
    from.forEach((place, i) => {
      if (stays[i] === 1) {
        leaving(place);
        this.#add(slot, 1);
      }
      this.#now[i] = slot++;
    });
    leaving(length);
  }

  /** Moves row `i` of the new list, whose old index is `was`, to its final slot. @returns its position in the list. */
  put(i: number, was: number): number {
    if (this.#stays[i] === 0) {
      if (was >= 0) this.#add(this.#before[was] as number, -1);
      this.#add(this.#now[i] as number, 1);
    }
    return this.#countBefore(this.#now[i] as number);
  }

  #add(slot: number, count: number): void {
    const tree = this.#tree;
    for (let i = slot + 1; i < tree.length; i += i & -i) tree[i] = (tree[i] as number) + count;
  }

  #countBefore(slot: number): number {
    let count = 0;
    for (let i = slot; i > 0; i -= i & -i) count += this.#tree[i] as number;
    return count;
  }
}
