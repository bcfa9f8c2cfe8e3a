/**
 * Which of a row's lives takes the updates (CR38). Writes of different actors arrive in any order, so a node may hold a
 * life whose delete is still on its way, beside the life that followed it. The youngest life is the one that lasts.
 */
import { compareOrigins, type Origin } from "./origin.ts";
import { originsOf, type Row } from "./row.ts";

/** @param lives sorted by inserter, as `livesOf` gives them */
export function mainLifeOf(lives: readonly Row[]): Row | undefined {
  if (lives.length < 2) return lives[0];
  let main: Row | undefined;
  let latest: Origin | null = null;
  for (const life of lives) {
    const oldest = oldestWriteOf(life);
    if (!isOlder(oldest, latest)) [main, latest] = [life, oldest];
  }
  return main;
}

/**
 * Stands for the life's insert, whose stamp is not stored once all its cells are overwritten. Null for a life without a
 * name, which is older than any other.
 */
export function oldestWriteOf(life: Row): Origin | null {
  const origins = life.inserter === undefined ? [] : originsOf(life);
  let oldest = origins[0] ?? null;
  for (const origin of origins) if (isOlder(origin, oldest)) oldest = origin;
  return oldest;
}

export function isOlder(a: Origin | null, b: Origin | null): boolean {
  return b !== null && (a === null || compareOrigins(a, b) < 0);
}
