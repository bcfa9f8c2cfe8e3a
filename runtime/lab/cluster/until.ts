/** Polls until a condition holds, for tests and experiments that wait on real processes. */
import { setTimeout as sleep } from "node:timers/promises";

export class WaitTimeout extends Error {
  override name = "WaitTimeout";
}

/** @param what completes "waiting for" @throws WaitTimeout */
export async function until(
  what: string,
  holds: () => boolean | Promise<boolean>,
  { timeoutMs = 180_000, everyMs = 50 } = {},
): Promise<void> {
  for (const endMs = performance.now() + timeoutMs; !(await holds()); await sleep(everyMs)) {
    if (performance.now() > endMs)
      throw new WaitTimeout(`timed out after ${timeoutMs / 1000} s waiting for ${what}`);
  }
}
