/** Finds the event under the pointer in the space-time view. */
import type { Loaded } from "../../app/loaded.ts";
import { localAt } from "../../model/module-events.ts";
import { lastAt } from "../../model/trace.ts";
import type { Detail } from "./detail.ts";
import { type Line, lineOf } from "./draw-messages.ts";
import { markRise, milestoneRise } from "./draw-marks.ts";
import type { Geometry } from "./geometry.ts";

const reachPx = 8;
/** A mark is preferred to a line that is slightly nearer. */
const markBonusPx = 4;

/** The nearest mark or message within reach; −1 for none. A message is given as its receive or drop, near its send as the send. */
export function pick(
  loaded: Loaded,
  { marks, messages }: Detail,
  g: Geometry,
  x: number,
  y: number,
): number {
  let best = -1;
  let distance = reachPx;
  const { trace, lanes, index } = loaded;
  if (y < g.top + 14) {
    // At the top are the violations, and the notes that are on no node.
    const violations = index.marks
      .filter(({ kind }) => kind === "violation")
      .map(({ event }) => event);
    const notes = index.module.notes.filter((i) => trace.node[i] === -1);
    const found =
      [...violations, ...notes].find((i) => Math.abs(g.x(trace.t[i] as number) - x) < reachPx) ??
      -1;
    if (found >= 0 || y < g.top) return found;
  }
  const milestone = loaded.index.milestones.findLast(({ kind, event }) => {
    const top = g.y(trace.node[event] as number) - milestoneRise(kind, g);
    return Math.max(Math.abs(g.x(trace.t[event] as number) - x), Math.abs(top - y)) < reachPx;
  });
  if (milestone !== undefined) return milestone.event;
  for (const [sort, events] of marks)
    for (const i of events) {
      const top = g.y(trace.node[i] as number) - markRise(sort, g);
      const d = Math.hypot(g.x(trace.t[i] as number) - x, top - y) - markBonusPx;
      if (d >= distance) continue;
      distance = d;
      best = i;
    }
  for (const event of messages.outcomes) {
    const line = lineOf(loaded, event, g);
    if (line === null) continue;
    if (x < Math.min(line.x0, line.x1) - reachPx || x > Math.max(line.x0, line.x1) + reachPx)
      continue;
    const { d, share } = distanceTo(line, x, y);
    if (d >= distance) continue;
    distance = d;
    best = share < 0.15 ? (trace.ref[event] as number) : event;
  }
  const n = lanes[g.laneAt(y)];
  if (best >= 0 || n === undefined || Math.abs(g.y(n) - y) > reachPx) return best;
  return localAt(trace, index.module, n, lastAt(trace, g.t(x)))?.event ?? -1;
}

/** Distance of a point from a segment, and how far along the nearest point lies. */
export function distanceTo(
  { x0, y0, x1, y1 }: Line,
  x: number,
  y: number,
): { d: number; share: number } {
  const dx = x1 - x0;
  const dy = y1 - y0;
  const square = dx * dx + dy * dy;
  const share =
    square === 0 ? 0 : Math.min(1, Math.max(0, ((x - x0) * dx + (y - y0) * dy) / square));
  return { d: Math.hypot(x0 + dx * share - x, y0 + dy * share - y), share };
}
