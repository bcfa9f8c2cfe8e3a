/** Delays the retry of a transaction that ran out of sequence numbers, outside the writer, while the node asks peers for more. */
import { setTimeout as sleep } from "node:timers/promises";
import { shortageCodes } from "./number-pool.ts";

/** About five seconds in all. Each try of a bulk insert finds three times the numbers of the last. */
const maxTries = 10;
const pausesMs = { first: 25, longest: 1000 };

/**
 * Resolves when the transaction should run again; null if its result stands.
 * @param tries how often it has waited
 * @param timeoutMs the time that it had for this run
 */
export function waitForNumbers(
  result: { readonly seconds: number; readonly error?: { readonly sqlite: string | null } },
  tries: number,
  timeoutMs: number | null,
): Promise<void> | null {
  const code = result.error?.sqlite;
  if (code !== shortageCodes.awaited && code !== shortageCodes.taken) return null;
  // A long statement keeps the writer from handling the peers' answers.
  const ranMs = result.seconds * 1000;
  const pauseMs = Math.min(Math.max(pausesMs.first * 2 ** tries, ranMs), pausesMs.longest);
  const isLate = timeoutMs !== null && 2 * (ranMs + pauseMs) > timeoutMs;
  return tries >= maxTries || isLate ? null : sleep(pauseMs);
}
