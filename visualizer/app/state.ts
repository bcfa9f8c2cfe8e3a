/** The visualizer's state, which consists of the user's choices: everything that a deep link restores. */
import type { Reference } from "../model/diff.ts";

export const viewIds = [
  "spacetime",
  "cluster",
  "members",
  "convergence",
  "data",
  "history",
  "log",
] as const;
export type ViewId = (typeof viewIds)[number];

/** What runs from left to right in the space-time view. `steps` collapses idle steps, and `all-steps` does not. */
export const axes = ["time", "steps", "all-steps"] as const;
export type Axis = (typeof axes)[number];

export const layouts = ["ring", "map", "force"] as const;
export type Layout = (typeof layouts)[number];

const themes = ["auto", "light", "dark"] as const;
export type Theme = (typeof themes)[number];

/** Playback speeds: virtual seconds per real second. The slowest speeds show single messages in transit. */
export const speeds = [1 / 512, 1 / 64, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4, 8, 16, 32, 64] as const;

/** The open trace, and the one compared with. */
export type Side = "a" | "b";

export type Selection =
  | { readonly type: "event"; readonly event: number }
  | { readonly type: "node"; readonly n: number }
  /** A `column` of −1 selects the whole row. A `node` of −1 selects the reference state, with which the nodes are compared. */
  | { readonly type: "cell"; readonly row: number; readonly column: number; readonly node: number };

export interface AppState {
  readonly view: ViewId;
  /** A second view below the first, linked with it. */
  readonly split: ViewId | null;
  readonly axis: Axis;
  /** The time cursor, microseconds. */
  readonly t: number;
  /** The last event that has happened at the cursor; −1 before the first. */
  readonly event: number;
  /** The window of time shown, microseconds. */
  readonly from: number;
  readonly to: number;
  /**
   * How many lanes of the space-time view are scrolled out at the top; the view clamps this to its
   * range.
   */
  readonly scroll: number;
  readonly selection: Selection | null;
  /** The selection in the comparison trace. */
  readonly otherSelection: Selection | null;
  /** The trace whose selection the inspector shows. */
  readonly side: Side;
  /** The node whose view of membership is shown; −1 for the actual state. */
  readonly observer: number;
  readonly layout: Layout;
  /** Whether to draw the eager and lazy links of the broadcast tree. */
  readonly tree: boolean;
  /** A bit mask of the planes (classes of messages) shown: swim 1, gossip 2, sync 4. */
  readonly planes: number;
  readonly speed: number;
  readonly playing: boolean;
  readonly loop: readonly [number, number] | null;
  readonly reference: Reference;
  /** Table opened in the data view, by name; null: all of them. */
  readonly table: string | null;
  readonly onlyDiffering: boolean;
  /** The id of the version whose spread to the other nodes is shown; −1 if none is chosen. */
  readonly write: number;
  readonly inspector: boolean;
}

export const initialState: AppState = {
  view: "spacetime",
  split: null,
  axis: "time",
  t: 0,
  event: -1,
  from: 0,
  to: 1,
  scroll: 0,
  selection: null,
  otherSelection: null,
  side: "a",
  observer: -1,
  layout: "ring",
  tree: false,
  planes: 7,
  speed: 1,
  playing: false,
  loop: null,
  reference: "written",
  table: null,
  onlyDiffering: true,
  write: -1,
  inspector: true,
};

/** The shortest window: one microsecond, the trace's own resolution. */
const minWindowUs = 1;

/**
 * A window moved and clamped so that it stays within the run (with a margin of 2 %) and never
 * empties.
 */
export function clampWindow(from: number, to: number, end: number): readonly [number, number] {
  const margin = Math.max(1, end * 0.02);
  const length = Math.min(Math.max(to - from, minWindowUs), end + 2 * margin);
  const start = Math.min(Math.max(from, -margin), end + margin - length);
  return [start, start + length];
}
