/** Drops live queries that have had no client for `keepMs`, and deletes old changes from the log from which clients resume. */
import { isInFuture } from "../../../../core/clock/stored-time.ts";
import type { EngineParts } from "./engine-parts.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { minKept } from "../live-log.ts";
import type { LiveOptions } from "../messages.ts";
import type { Steps } from "../../../client/wire/steps.ts";

export function dropOld(
  parts: EngineParts,
  lifecycle: Lifecycle,
  { keepMs, logBytes }: Pick<LiveOptions, "keepMs" | "logBytes">,
): void {
  const { background, log, publisher, subscriptions, scheduler } = parts;
  const nowMs = Date.now();
  for (const live of subscriptions) {
    if (live.listeners.size > 0 || isInFuture(live.heardMs, nowMs)) {
      live.heardMs = nowMs;
      log.heard(live.n, nowMs);
    } else if (live.opening === null && nowMs - live.heardMs > keepMs) lifecycle.remove(live);
  }
  for (const live of subscriptions) {
    if (live.busy || live.lastChange - live.keptChange <= minKept) continue;
    live.busy = true;
    background.start(live, publisher.keepRows(live));
    background.after(live, () => {
      live.busy = false;
      scheduler.soon();
    });
  }
  const beforeMs = log.bytes > logBytes ? Infinity : nowMs - keepMs;
  if (!background.has(log)) background.start(log, purge(parts, beforeMs));
  log.flush();
}

function* purge({ log, subscriptions }: EngineParts, beforeMs: number): Steps {
  for (const { n, keptChange } of subscriptions) {
    yield* log.purge(n, keptChange, beforeMs);
    yield;
  }
}
