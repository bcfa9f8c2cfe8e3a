/** The scale on which the window moves and zooms: time, or the steps of the space-time view. */
import type { StepAxis } from "../model/steps/axis.ts";
import type { Loaded } from "./loaded.ts";
import type { AppState } from "./state.ts";

export type Scale = Pick<StepAxis, "placeAt" | "window">;

const timeScale: Scale = { placeAt: (t) => t, window: (from, to) => [from, to] };
/** Steps are objects, made on the page's thread. More events would make the page stall. */
const maxStepEvents = 200_000;

/** Whether the trace can be shown by steps. A live trace cannot, since it would be laid out anew each time that it grows. */
export function hasSteps({ trace, source }: Loaded): boolean {
  return source.type !== "live" && trace.count <= maxStepEvents;
}

export function scaleOf(loaded: Loaded | null, { axis, view, split }: AppState): Scale {
  const isShown = axis !== "time" && (view === "spacetime" || split === "spacetime");
  return isShown && loaded !== null && hasSteps(loaded) ? loaded.stepAxis(axis) : timeScale;
}
