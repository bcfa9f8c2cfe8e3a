/**
 * Chooses which of a row's generations (its inserts that are not deleted yet) takes the updates (CR38). Writes of different actors
 * arrive in any order, so a node may hold a generation whose delete is still on its way, beside the generation that followed it.
 * The youngest generation is the one that lasts.
 */
import { compareOrigins, type Origin } from "./origin.ts";
import { originsOf, type Row } from "./row.ts";

/** @param generations sorted by inserter, as `generationsOf` gives them */
export function mainGenerationOf(generations: readonly Row[]): Row | undefined {
  if (generations.length < 2) return generations[0];
  let main: Row | undefined;
  let latest: Origin | null = null;
  for (const generation of generations) {
    const oldest = oldestWriteOf(generation);
    if (!isOlder(oldest, latest)) [main, latest] = [generation, oldest];
  }
  return main;
}

/**
 * The generation's oldest remaining write. It stands in for the insert, whose timestamp is not stored once all its cells are
 * overwritten. Null for a generation without a name, which is older than any other.
 */
export function oldestWriteOf(generation: Row): Origin | null {
  const origins = generation.inserter === undefined ? [] : originsOf(generation);
  let oldest = origins[0] ?? null;
  for (const origin of origins) if (isOlder(origin, oldest)) oldest = origin;
  return oldest;
}

export function isOlder(a: Origin | null, b: Origin | null): boolean {
  return b !== null && (a === null || compareOrigins(a, b) < 0);
}
