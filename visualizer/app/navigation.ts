/** Decides where the visualizer's cursor and window go when a trace opens or grows, and when the user steps through it. */
import { Kind } from "../model/kinds.ts";
import { nextMark } from "../model/marks.ts";
import type { Trace } from "../model/trace.ts";
import type { Loaded } from "./loaded.ts";
import { hasSteps } from "./scale.ts";
import { type AppState, initialState, type ViewId } from "./state.ts";

/** The next receive after `event` (or the last before it); −1 if there is none. */
export function nextDelivery(trace: Trace, event: number, by: 1 | -1): number {
  let at = event + by;
  while (at >= 0 && at < trace.count && trace.kind[at] !== Kind.recv) at += by;
  return at >= 0 && at < trace.count ? at : -1;
}

/** The cursor's first position: the end of a growing trace, else the failure, else the first fault, else the beginning. */
export function openingTime({ index, trace, end, failure }: Loaded): number {
  if (trace.header.source === "live" && !trace.ended) return end;
  return failure?.to ?? nextMark(index.marks, ["fault"], -1)?.t ?? 0;
}

/** Whether the trace has data for the view. Nodes that run a user's own protocol report neither members nor rows. */
export function hasView({ trace, index }: Loaded, view: ViewId): boolean {
  const { calls, notes, hasOutput } = index.module;
  if (view === "history") return calls.size > 0;
  if (view === "log") return calls.size + notes.length > 0 || hasOutput;
  return trace.header.module !== "protocol" || (view !== "members" && view !== "data");
}

/** The entire run with a small margin on both sides. */
export function wholeWindow(end: number): readonly [number, number] {
  return [-end * 0.01, end * 1.01];
}

function openingWindow({ failure, trace, end }: Loaded): readonly [number, number] {
  if (failure === null || trace.header.source === "live") return wholeWindow(end);
  const air = Math.max(100, (failure.to - failure.from) * 0.08);
  return [failure.from - air, failure.to + air];
}

/** The smallest scale at which the view by steps opens in order to show the whole run. Its text shrinks by the same factor. */
const minOpeningZoom = 0.76;
/** The part of the page's width that margins and the names of the lanes take. */
const marginsPx = 90;

/** All steps if they can be read at this width, or else the last ones up to the violation. */
function stepsWindow(loaded: Loaded, widthPx: number): readonly [number, number] {
  const axis = loaded.stepAxis("steps");
  const room = widthPx - marginsPx;
  if (axis.length * minOpeningZoom <= room) return axis.window(0, axis.length);
  const end = (axis.columnOf(loaded.failure?.event ?? -1)?.place ?? 0) + 20;
  return axis.window(end - room, end);
}

/**
 * The state for a newly opened trace: display options are kept, and position and selection are
 * reset.
 */
export function freshState(
  { view, split: below, speed, planes: before, layout, inspector }: AppState,
  loaded: Loaded,
  widthPx = Infinity,
): AppState {
  const { hasOutput } = loaded.index.module;
  // The steps of whole nodes are too many to show what a program did.
  const isShrunk = loaded.trace.header.options["shrunk"] === true && !hasOutput;
  if (isShrunk && hasSteps(loaded)) {
    const [from, to] = stepsWindow(loaded, widthPx);
    // The view by steps already shows the violation and its calls, so the other panels are closed to give it room.
    return { ...initialState, axis: "steps", inspector: false, speed, layout, from, to };
  }
  const [from, to] = openingWindow(loaded);
  const usual = hasOutput ? "log" : below === "log" ? null : below;
  const split = loaded.failure?.calls.size ? "history" : usual;
  // The nodes' messages would bury the calls of a program that has failed.
  const isOfProgram = /^(always|eventually|finally|program):/.test(loaded.failure?.text ?? "");
  const planes = isOfProgram && hasOutput ? 0 : before || initialState.planes;
  // In a trace of a single node, that node's view is all that is known of the others.
  const alone = loaded.trace.header.source === "live" && loaded.told.length === 1;
  const observer = alone ? (loaded.told[0] as number) : initialState.observer;
  return { ...initialState, view, split, speed, planes, layout, inspector, observer, from, to };
}

/** A live trace is shown in full up to this length; after that the window follows its end. */
const wholeUntilUs = 30_000_000;

/** A live trace has grown from `before` to `end`: a window that included the end follows it. */
export function grownWindow(
  { from, to }: Pick<AppState, "from" | "to">,
  before: number,
  end: number,
): readonly [number, number] {
  if (to < before) return [from, to];
  if (from <= 0 && end <= wholeUntilUs) return wholeWindow(end);
  return [from + end - before, to + end - before];
}
