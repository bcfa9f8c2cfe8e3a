/**
 * Backdated timestamps, for writes that must not override those of clients. A schema change may copy rows: into a table with a new
 * key, or back into a dropped table. A copy must lose to every client write, even an earlier one from the other side of a
 * partition, and must win against an earlier copy. So its timestamp is the current one, moved far into the past. Rows of the
 * cluster's schema that only record what a node had from its files get such a timestamp too.
 */
import { earliestMs, type Hlc } from "../clock/hlc.ts";

/** About 35 years. */
const copyAgeMs = 2 ** 40;

/** @param now a timestamp that is used for nothing else. If it is before 2005, it cannot be moved back and is returned as is. */
export function copyTimestamp(now: Hlc): Hlc {
  return now.ms < copyAgeMs ? now : { ms: now.ms - copyAgeMs, counter: now.counter };
}

/** Whether the timestamp came from `copyTimestamp`. If so, it says nothing about its actor's clock or the version's lag. */
export function isCopyTimestamp({ ms }: Hlc, wallMs: number): boolean {
  return Math.abs(wallMs - copyAgeMs - ms) < copyAgeMs / 4;
}

const dayMs = 86_400_000;

/**
 * The timestamp of a write that replaces what its actor has seen, and loses to whatever was written since. It is later than
 * the timestamps of copies.
 * @param replaced null if it replaces nothing
 */
export function yieldingTimestamp(replaced: Hlc | null): Hlc {
  return { ms: Math.max(replaced?.ms ?? 0, earliestMs) + 1, counter: 0 };
}

/** The counter of the timestamps that replace hidden cells (`hidden-cells.ts`). A clock does not reach it. */
export const overwriteCounter = 0xffff;

/** Whether the timestamp shows roughly when its write was made, unlike the artificial timestamps above. */
export function tellsTime(timestamp: Hlc, wallMs: number): boolean {
  if (timestamp.counter === overwriteCounter) return false;
  return !isCopyTimestamp(timestamp, wallMs) && Math.abs(timestamp.ms - earliestMs) > dayMs;
}
