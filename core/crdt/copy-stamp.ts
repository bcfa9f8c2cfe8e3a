/**
 * A schema change may copy rows: into a table with a new key, or back into a dropped table. A copy must lose to every
 * client write, even an earlier one from the other side of a partition, and must win against an earlier copy. So its
 * stamp is the current one, moved far into the past. Rows of the cluster's schema that only record what a node had from
 * its files get such a stamp too.
 */
import { earliestMs, type Hlc } from "../clock/hlc.ts";

/** About 35 years. */
const copyAgeMs = 2 ** 40;

/**
 * @param now a stamp that is used for nothing else. One from before 2005 cannot be moved back and is returned as is.
 */
export function copyStamp(now: Hlc): Hlc {
  return now.ms < copyAgeMs ? now : { ms: now.ms - copyAgeMs, counter: now.counter };
}

/** Whether the stamp came from `copyStamp`. If so, it says nothing about its actor's clock or the version's lag. */
export function isCopyStamp({ ms }: Hlc, wallMs: number): boolean {
  return Math.abs(wallMs - copyAgeMs - ms) < copyAgeMs / 4;
}

const dayMs = 86_400_000;

/**
 * The stamp of a write that replaces what its actor has seen, and loses to whatever was written since. It is later than
 * the stamps of copies.
 * @param replaced null if it replaces nothing
 */
export function yieldingStamp(replaced: Hlc | null): Hlc {
  return { ms: Math.max(replaced?.ms ?? 0, earliestMs) + 1, counter: 0 };
}

/** The counter of the stamps that replace hidden cells (`hidden-cells.ts`). A clock does not reach it. */
export const overwriteCounter = 0xffff;

/** Whether the stamp is about the time of a write. */
export function tellsTime(stamp: Hlc, wallMs: number): boolean {
  if (stamp.counter === overwriteCounter) return false;
  return !isCopyStamp(stamp, wallMs) && Math.abs(stamp.ms - earliestMs) > dayMs;
}
