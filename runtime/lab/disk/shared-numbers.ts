/** Gives the stores of a simulated run disjoint sequence numbers, in place of `core/sequence`. */
import type { Interval, IntervalSet } from "../../../core/base/interval-set.ts";
import type { NumberSource } from "../../engine/store/sequences/number-pool.ts";

/** How many numbers a store takes at a time. It is small, so that even a SMALLSERIAL has enough for many nodes. */
const size = 256;

export function sharedSource(granted: IntervalSet): NumberSource {
  return {
    claimAlone(ranges, { from, max }) {
      const [gap] = granted.gaps(from, max);
      if (gap === undefined) return null;
      const range: Interval = [gap[0], Math.min(gap[1], gap[0] + size - 1)];
      granted.add(...range);
      ranges.grant(granted.ranges());
      return range;
    },
  };
}
