/** The stream of random numbers that modules get. */
import type { Rng } from "../../core/base/rng.ts";
import { readArray, readInteger, readNumber, ScenarioError } from "../scenario/json-reader.ts";
import type { Random } from "./api.ts";

const largest = Number.MAX_SAFE_INTEGER;

export function randomOf(rng: Rng): Random {
  return {
    unit: () => rng.unit(),
    below: (bound) => rng.below(readInteger(bound, "rng.below", 1, largest)),
    between(least, most) {
      readInteger(
        most,
        "rng.between",
        readInteger(least, "rng.between", -largest, largest),
        largest,
      );
      return least + rng.below(most - least + 1);
    },
    chance: (probability) => rng.unit() < readNumber(probability, "rng.chance", 0, 1),
    pick<T>(items: readonly T[]): T {
      const { length } = readArray(items, "rng.pick");
      if (length === 0) throw new ScenarioError("rng.pick", "the list is empty");
      return items[rng.below(length)] as T;
    },
    sample<T>(items: readonly T[], count: number): T[] {
      const { length } = readArray(items, "rng.sample");
      const wanted = Math.min(readInteger(count, "rng.sample", 0, largest), length);
      // Fisher–Yates on a sparse copy: a few of ten thousand peers are drawn for every message.
      const moved = new Map<number, number>();
      return Array.from({ length: wanted }, (_, i) => {
        const j = i + rng.below(length - i);
        const drawn = moved.get(j) ?? j;
        moved.set(j, moved.get(i) ?? i);
        return items[drawn] as T;
      });
    },
  };
}
