/**
 * Sorted arrays of alive members, shared by all member lists of a process that agree on who is alive. In a simulation
 * of ten thousand nodes nearly all agree, so one array serves them. Otherwise each would need eighty kilobytes, and as
 * much again with every change. A view is looked up by a 64-bit hash of the alive addresses and their count.
 */
import { countBefore } from "../base/bisect.ts";
import type { Address } from "../base/ids.ts";

export interface AliveView {
  readonly hi: number;
  readonly lo: number;
  /** The alive addresses in code unit order, including the caller's own. */
  readonly addresses: readonly Address[];
}

/** The most views cached. Overflow policy: the oldest is evicted; lists that hold it keep using it. */
const maxViews = 64;

export class AliveViews {
  readonly #views = new Map<number, AliveView>();

  /** Calls `make` if no cached view has exactly these members. */
  find(hi: number, lo: number, count: number, make: () => readonly Address[]): AliveView {
    const key = (hi >>> 0) * 0x20_0000 + (lo >>> 11);
    const known = this.#views.get(key);
    if (known?.hi === hi && known.lo === lo && known.addresses.length === count) return known;
    const view = { hi, lo, addresses: make() };
    this.#views.delete(key);
    this.#views.set(key, view);
    if (this.#views.size > maxViews) {
      for (const oldest of this.#views.keys()) {
        this.#views.delete(oldest);
        break;
      }
    }
    return view;
  }
}

/** The index of `wanted` in `sorted`, or the index at which it would be inserted. */
export function placeAmong(sorted: readonly string[], wanted: string): number {
  return countBefore(sorted, (other) => other < wanted);
}
