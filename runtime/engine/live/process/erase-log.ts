/**
 * Removes deleted and overwritten values from the subscription log after a purge. Any stored change or row may have a value that
 * the purge covers. So each subscription's current rows are stored, and once its clients have all earlier changes, those are
 * deleted.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Renewed } from "../messages.ts";
import type { EngineParts } from "./engine-parts.ts";
import type { Lifecycle } from "./lifecycle.ts";

const pollMs = 50;

export async function renewRows(parts: EngineParts, lifecycle: Lifecycle): Promise<Renewed> {
  const { background, publisher, subscriptions, scheduler } = parts;
  // Writes that have been reported mark their queries as stale only in the next turn.
  await sleep(pollMs);
  const beganMs = performance.now();
  const renewed = new Map<string, number>();
  for (let left = [...subscriptions]; ; await sleep(pollMs)) {
    for (const live of left) {
      if (live.busy || live.opening !== null || !subscriptions.has(live)) continue;
      if ((live.staleMs ?? Infinity) <= beganMs) {
        // Without clients, a query is not run again.
        if (live.listeners.size === 0 && !live.isAwaited) lifecycle.remove(live);
        continue;
      }
      renewed.set(live.id, live.lastChange);
      if (live.keptChange === live.lastChange) continue;
      live.busy = true;
      background.start(live, publisher.keepRows(live));
      await background.done(live);
      live.busy = false;
      scheduler.soon();
    }
    left = left.filter((live) => subscriptions.has(live) && !renewed.has(live.id));
    if (left.length === 0) return renewed;
  }
}

export async function eraseChanges(parts: EngineParts, renewed: Renewed): Promise<void> {
  const { log, subscriptions } = parts;
  const upTo = new Map([...subscriptions].map(({ n, id }) => [n, renewed.get(id) ?? 0]));
  for (const why of log.erase(upTo)) await sleep(why === null ? 0 : 1000);
}
