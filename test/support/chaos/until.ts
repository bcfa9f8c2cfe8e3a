/** Waiting for real nodes. */
import { setTimeout as sleep } from "node:timers/promises";

/** Long enough for a rebuild on a busy machine. */
export const patienceMs = 240_000;

/**
 * Asks until nothing is amiss. An error counts as something amiss: a node that restarts refuses connections.
 * @throws what is still amiss after a long time, or at once what `fatal` returns
 */
export async function until(
  amiss: () => Promise<string | null>,
  fatal: () => string | null,
): Promise<void> {
  const untilMs = performance.now() + patienceMs;
  for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, 1000)) {
    const why = await amiss().catch((error: Error) => error.message);
    const end = fatal() ?? (performance.now() > untilMs ? why : null);
    if (end !== null) throw new Error(end);
    if (why === null) return;
    await sleep(pauseMs);
  }
}
