/** Draws the messages of the space-time view as lines from send to receive, cut off where they were dropped. */
import { memoizeWeakly } from "../../../core/base/memoize.ts";
import type { Loaded } from "../../app/loaded.ts";
import type { Ctx } from "../../draw/ctx.ts";
import type { Palette } from "../../draw/palette.ts";
import { cross } from "../../draw/shapes.ts";
import { dropReasons, Kind } from "../../model/kinds.ts";
import { bandsAt } from "../../model/timeline.ts";
import type { Trace } from "../../model/trace.ts";
import { messageLook } from "../signs.ts";
import type { Detail } from "./detail.ts";
import type { Geometry } from "./geometry.ts";

/**
 * A message that was dropped at once is slanted as if it had travelled this long, to distinguish it
 * from the grid.
 */
const leanUs = 4000;
const maxLeanPx = 14;
/** Up to this many messages get arrow heads and dashes; more would be noise. */
const maxArrows = 600;
/** Long paths are slow to stroke: lines are stroked in bunches of this many. */
const bunch = 256;

export interface Line {
  readonly x0: number;
  readonly y0: number;
  readonly x1: number;
  readonly y1: number;
}

/** A message's ends on the canvas, or null for one whose send is unknown. `event`: its receive or drop. */
export function lineOf(loaded: Loaded, event: number, g: Geometry): Line | null {
  const { trace } = loaded;
  const send = trace.ref[event] as number;
  if (send < 0) return null;
  const x0 = g.x(trace.t[send] as number);
  const x1 = g.x(trace.t[event] as number);
  const y0 = g.y(trace.node[send] as number);
  const y1 = g.y(trace.peer[send] as number);
  if (trace.kind[event] !== Kind.drop) return { x0, y0, x1, y1 };
  const share = dropShare(loaded, event);
  const lean = Math.max(Math.min(maxLeanPx, leanUs / g.resolution), (x1 - x0) * share);
  return { x0, y0, x1: x0 + lean, y1: y0 + (y1 - y0) * share };
}

/** Cached, because one side of a partition may have a thousand nodes, and is searched for each lost message in each frame. */
const setOf = memoizeWeakly((group: readonly number[]): ReadonlySet<number> => new Set(group));

/** The share of its line that a dropped message gets: up to a dead receiver, up to a partition's wall, or else about half. */
function dropShare({ trace, index, lanes, laneOf }: Loaded, drop: number): number {
  const why = dropReasons[trace.value[drop] as number];
  const sender = trace.node[drop] as number;
  const [from, to] = [laneOf[sender] as number, laneOf[trace.peer[drop] as number] as number];
  const way = Math.abs(to - from);
  if (why === "dead" || way === 0) return 1;
  if (why !== "partition") return (Math.floor(way / 2) + 0.5) / way;
  const side = bandsAt(index.timeline, trace.t[drop] as number)
    .flatMap(({ groups }) => groups)
    .map(setOf)
    .find((group) => group.has(sender) && !group.has(lanes[to] as number));
  let passed = 0;
  while (side?.has(lanes[from + (passed + 1) * Math.sign(to - from)] as number)) passed++;
  return (passed + 0.5) / way;
}

/** Messages by their label, the most frequent kind first. */
export function byKind(trace: Trace, messages: Int32Array): [label: number, events: number[]][] {
  const kinds = Map.groupBy(messages, (event) => trace.label[event] as number);
  return [...kinds].sort(([, a], [, b]) => b.length - a.length);
}

export function drawMessages(
  ctx: Ctx,
  loaded: Loaded,
  { messages: visible, opacity }: Detail,
  g: Geometry,
  palette: Palette,
): void {
  const { trace } = loaded;
  const drops = [...visible.outcomes].filter((event) => trace.kind[event] === Kind.drop);
  const few = visible.outcomes.length <= maxArrows && !visible.sampled;
  const alpha = opacity * (visible.sampled ? 0.28 : visible.outcomes.length > 2500 ? 0.5 : 0.8);
  for (const [label, events] of byKind(trace, visible.outcomes)) {
    const { colour, dash } = messageLook(trace, label, palette);
    // Heartbeats and the like recede, so that the rare messages among them stand out.
    const weight = Math.max(0.45, Math.min(1, (g.right - g.left) / (25 * events.length)));
    ctx.strokeStyle = colour;
    // One pixel is a hairline, which is drawn several times as fast as any other width.
    ctx.lineWidth = few ? 1.25 : 1;
    ctx.globalAlpha = alpha * weight;
    ctx.setLineDash(few ? dash : []);
    strokeEach(ctx, loaded, events, g, ({ x0, y0, x1, y1 }) => {
      ctx.moveTo(x0, y0);
      ctx.lineTo(x1, y1);
    });
    ctx.setLineDash([]);
    if (few) drawHeads(ctx, loaded, events, g, colour);
  }
  ctx.globalAlpha = opacity * (few ? 1 : 0.7);
  ctx.strokeStyle = palette.drop;
  ctx.lineWidth = few ? 1.75 : 1;
  strokeEach(ctx, loaded, drops, g, ({ x1, y1 }) => cross(ctx, x1, y1, few ? 3.5 : 2));
  drawUnfinished(ctx, loaded, visible.unfinished, g, palette);
  ctx.globalAlpha = 1;
}

function strokeEach(
  ctx: Ctx,
  loaded: Loaded,
  events: readonly number[],
  g: Geometry,
  shape: (line: Line) => void,
): void {
  for (let start = 0; start < events.length; start += bunch) {
    ctx.beginPath();
    const end = Math.min(events.length, start + bunch);
    for (let i = start; i < end; i++) {
      const line = lineOf(loaded, events[i] as number, g);
      if (line !== null) shape(line);
    }
    ctx.stroke();
  }
}

function drawHeads(
  ctx: Ctx,
  loaded: Loaded,
  events: readonly number[],
  g: Geometry,
  colour: string,
): void {
  ctx.fillStyle = colour;
  ctx.beginPath();
  for (const event of events) {
    if (loaded.trace.kind[event] === Kind.drop) continue;
    const line = lineOf(loaded, event, g);
    if (line === null || line.x1 < g.left || line.x1 > g.right) continue;
    const length = Math.hypot(line.x1 - line.x0, line.y1 - line.y0);
    if (length < 14) continue;
    const ux = (line.x1 - line.x0) / length;
    const uy = (line.y1 - line.y0) / length;
    ctx.moveTo(line.x1, line.y1);
    ctx.lineTo(line.x1 - ux * 8 - uy * 3, line.y1 - uy * 8 + ux * 3);
    ctx.lineTo(line.x1 - ux * 8 + uy * 3, line.y1 - uy * 8 - ux * 3);
    ctx.closePath();
  }
  ctx.fill();
}

/** Messages that never arrive within the trace are drawn as fading stubs. */
function drawUnfinished(
  ctx: Ctx,
  { trace }: Loaded,
  sends: Int32Array,
  g: Geometry,
  palette: Palette,
): void {
  ctx.strokeStyle = palette.soft;
  ctx.setLineDash([2, 3]);
  ctx.lineWidth = 1;
  ctx.beginPath();
  for (const send of sends) {
    const x = g.x(trace.t[send] as number);
    if (x < g.left - 20) continue;
    const y = g.y(trace.node[send] as number);
    ctx.moveTo(x, y);
    ctx.lineTo(x + 16, y + Math.sign(g.y(trace.peer[send] as number) - y) * 10);
  }
  ctx.stroke();
  ctx.setLineDash([]);
}
