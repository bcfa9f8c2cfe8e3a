/**
 * Chooses the space-time view's level of detail: messages and marks (events on lanes) appear once there is room to tell them
 * apart.
 */
import type { Loaded } from "../../app/loaded.ts";
import type { AppState } from "../../app/state.ts";
import { countUpTo } from "../../model/count-up-to.ts";
import { Kind } from "../../model/kinds.ts";
import { type Sort, sortOf } from "./draw-marks.ts";
import { maxLines, type VisibleMessages, visibleMessages } from "./messages.ts";

export interface Detail {
  /** Empty if messages are hidden. */
  readonly messages: VisibleMessages;
  /** The opacity of messages, from 0 (hidden) to 1. They fade as they become more crowded. */
  readonly opacity: number;
  /** The events that are drawn on the lanes. */
  readonly marks: ReadonlyMap<Sort, readonly number[]>;
  /** The sorts of marks that there is no room for. */
  readonly hidden: readonly Sort[];
}

/** In a window this short messages are shown however many they are: zooming in further would not thin them out. */
const closeUs = 50_000;
/** Without messages, a kind of mark is shown if each mark has this many pixels of its lane. */
const markPx = 14;
/** Marks of one sort nearer than this on one lane are drawn once. */
const cullPx = 3;
/** The most marks examined; above it, only every k-th. */
const maxLooked = 150_000;
/** These marks are effects of messages and say little without them, so they are hidden when the messages are. */
const withMessages: readonly Sort[] = [
  "applyGossip",
  "applySync",
  "buffer",
  "wait",
  "member",
  "cleared",
];

export function detailOf(loaded: Loaded, { from, to, planes }: AppState, width: number): Detail {
  const all = visibleMessages(loaded, from, to, planes);
  // When a finished run is shown whole, its faults and lag matter most, so messages are drawn only if they are very few.
  const isWhole = loaded.trace.ended && from <= 0 && to >= loaded.end;
  const room =
    isWhole && loaded.failure === null
      ? width / 15
      : Math.min(maxLines, width * Math.max(1, loaded.lanes.length / 12));
  const crowding = all.sampled ? Infinity : (all.outcomes.length + all.unfinished.length) / room;
  const fading = crowding >= 1 ? 0 : Math.min(1, 1.6 - 1.3 * crowding);
  const opacity = to - from <= closeUs ? 1 : fading;
  const none = new Int32Array();
  const messages = opacity > 0 ? all : { ...all, outcomes: none, unfinished: none };
  const marks = marksIn(loaded, all, (to - from) * (cullPx / width));
  const sorts = [...marks.keys()];
  if (opacity === 0)
    for (const [sort, events] of marks) {
      const isCrowded = events.length * markPx > loaded.lanes.length * width;
      if (withMessages.includes(sort) || (isCrowded && sort !== "violation")) marks.delete(sort);
    }
  const hidden = sorts.filter((sort) => !marks.has(sort));
  // The calls that a violation names are drawn however crowded the view is, and on top of the others.
  const conflict = [...(loaded.failure?.calls ?? [])].filter(
    (call) => call < all.last && (loaded.index.module.otherEnd.get(call) ?? Infinity) >= all.first,
  );
  const others = marks.get("call")?.filter((call) => !loaded.failure?.calls.has(call)) ?? [];
  if (conflict.length > 0) marks.set("call", [...others, ...conflict]);
  return { messages, opacity, marks, hidden };
}

function marksIn(
  { trace, index, laneOf }: Loaded,
  { first, last }: VisibleMessages,
  cullUs: number,
): Map<Sort, number[]> {
  const marks = new Map<Sort, number[]>();
  const latest = new Map<Sort, Float64Array>();
  const take = (i: number, apartUs: number): void => {
    const sort = sortOf(trace, i);
    const n = trace.node[i] as number;
    if (sort === null || (laneOf[n] ?? -1) < 0) return;
    if (!marks.has(sort)) {
      marks.set(sort, []);
      latest.set(sort, new Float64Array(laneOf.length).fill(-Infinity));
    }
    const before = latest.get(sort) as Float64Array;
    if ((trace.t[i] as number) - (before[n] as number) < apartUs) return;
    before[n] = trace.t[i] as number;
    marks.get(sort)?.push(i);
  };
  const { markEvents, startAndStopEvents, module } = index;
  // A call or a version from before the window is seen while it waits.
  for (const [call, answer] of module.otherEnd)
    if (trace.kind[call] === Kind.call && call < first && answer >= first) take(call, 0);
  for (const [arrival, until] of index.waits)
    if (arrival < first && until >= first) take(arrival, 0);
  const [start, end] = [countUpTo(markEvents, first - 1), countUpTo(markEvents, last - 1)];
  const stride = Math.max(1, Math.ceil((end - start) / maxLooked));
  for (let at = start; at < end; at += stride) take(markEvents[at] as number, cullUs);
  for (const i of module.notes) if (i >= first && i < last) take(i, cullUs);
  for (const i of startAndStopEvents) if (i >= first && i < last) take(i, 0);
  return marks;
}
