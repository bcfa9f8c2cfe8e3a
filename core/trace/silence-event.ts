/** Builds the trace event for a member that the fast failure detector (`core/watch`) reports as silent, or as silent no longer. */
import type { Address } from "../base/ids.ts";
import type { Silence } from "../node/event.ts";
import type { TraceEvent } from "./trace-event.ts";

export function silenceEvent(
  t: number,
  n: number,
  change: { readonly about: Address; readonly silence: Silence | null },
  numberOf: (member: Address) => number,
): TraceEvent {
  const about = numberOf(change.about);
  if (change.silence === null) return { t, k: "cleared", n, about };
  const { cause, watcher, witness } = change.silence;
  return {
    t,
    k: "silent",
    n,
    about,
    cause,
    watcher: numberOf(watcher),
    witness: numberOf(witness),
  };
}
