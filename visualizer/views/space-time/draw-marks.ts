/**
 * Draws the marks of the space-time view: a node's commits, applies, membership, failure reports, calls, notes, starts and stops,
 * milestones and violations, as shapes on its lane.
 */
import type { Loaded } from "../../app/loaded.ts";
import type { Ctx } from "../../draw/ctx.ts";
import { fillSign, type LegendItem, strokeSign } from "../../draw/legend.ts";
import { milestoneGlyph } from "../../draw/milestone-glyph.ts";
import { font, type Palette } from "../../draw/palette.ts";
import { circle, cross, diamond, stateGlyph, triangle } from "../../draw/shapes.ts";
import { Kind, stateNames } from "../../model/kinds.ts";
import type { MilestoneKind } from "../../model/milestones.ts";
import { isFailure } from "../../model/module-events.ts";
import type { Trace } from "../../model/trace.ts";
import { isWait } from "../../model/waits.ts";
import type { Detail } from "./detail.ts";
import type { Geometry } from "./geometry.ts";
import type { VisibleMessages } from "./messages.ts";

/** Above this many of one kind, marks are drawn as ticks; shapes would merge into one band. */
const maxShapes = 900;
/** The lane width that a shape needs. */
const shapePx = 14;
const maxHalos = 300;

/** Sorts of marks, in the order in which they are drawn: the rarest on top. */
const sorts = [
  "applyGossip",
  "applySync",
  "buffer",
  "wait",
  "member",
  "cleared",
  "silent",
  "commit",
  "call",
  "answer",
  "failure",
  "note",
  "life",
  "violation",
] as const;
export type Sort = (typeof sorts)[number];

export function sortOf(trace: Trace, i: number): Sort | null {
  switch (trace.kind[i]) {
    case Kind.apply:
      return trace.label[i] === 0 ? "applyGossip" : "applySync";
    case Kind.buffer:
      return isWait(trace, i) ? "wait" : "buffer";
    case Kind.member:
      return "member";
    case Kind.silent:
      return "silent";
    case Kind.cleared:
      return "cleared";
    case Kind.commit:
      return "commit";
    case Kind.call:
      return "call";
    case Kind.answer:
    case Kind.fail:
      return isFailure(trace, i) ? "failure" : "answer";
    case Kind.note:
    case Kind.log:
    case Kind.exit:
      return "note";
    case Kind.crash:
    case Kind.restart:
    case Kind.pause:
    case Kind.resume:
    case Kind.leave:
    case Kind.join:
    case Kind.snapshot:
    case Kind.collect:
    case Kind.outdated:
    case Kind.move:
    case Kind.schema:
      return "life";
    case Kind.violation:
      return "violation";
    default:
      return null;
  }
}

export function drawMarks(
  ctx: Ctx,
  loaded: Loaded,
  detail: Detail,
  g: Geometry,
  palette: Palette,
): void {
  const small = g.resolution > 4000 || g.laneHeight < 20;
  for (const sort of sorts)
    drawSort(ctx, loaded, sort, detail.marks.get(sort) ?? [], g, palette, small);
  drawMilestones(ctx, loaded, detail.messages, g, palette);
}

/** How far above its lane a mark is. Clients and waiting versions are below it, and membership changes and notes above. */
export function markRise(sort: Sort | null, { laneHeight }: Geometry): number {
  if (sort === "member") return 11;
  // Above the membership changes, since a failure report ends at the very moment when its member is declared down.
  if (sort === "silent" || sort === "cleared") return Math.min(21, laneHeight * 0.45);
  if (sort === "wait") return -Math.min(10, laneHeight * 0.3);
  if (sort === "note") return Math.min(18, laneHeight * 0.35);
  return sort === "call" || sort === "answer" || sort === "failure"
    ? -Math.min(14, laneHeight * 0.35)
    : 0;
}

/** The signs of the marks that a legend lists. */
export function markSigns(palette: Palette): ReadonlyMap<Sort, LegendItem> {
  const { commit, planes, soft, ink, drop, copper } = palette;
  return new Map<Sort, LegendItem>([
    ["violation", ["violation", (ctx) => drawViolation(ctx, 0, 0, palette)]],
    ["commit", ["commit", fillSign(commit, (ctx) => diamond(ctx, 0, 0, 5.5))]],
    ["applyGossip", ["applied (gossip)", fillSign(planes.gossip, (ctx) => circle(ctx, 0, 0, 3.5))]],
    ["applySync", ["applied (sync)", fillSign(planes.sync, (ctx) => ctx.rect(-3.5, -3.5, 7, 7))]],
    ["buffer", ["part of a version", strokeSign(soft, (ctx) => circle(ctx, 0, 0, 3))]],
    ["wait", ["waits for an earlier write", fillSign(copper, (ctx) => waitShape(ctx, -5, 8, 0))]],
    ["silent", ["peer silent", (ctx) => drawFailureReport(ctx, "silent", 0, 0, palette)]],
    ["cleared", ["failure report ends", (ctx) => drawFailureReport(ctx, "cleared", 0, 0, palette)]],
    ["call", ["call until its answer", fillSign(soft, (ctx) => callShape(ctx, -8, 8, 0))]],
    ["failure", ["failed", strokeSign(drop, (ctx) => failureShape(ctx, 0, 0))]],
    ["life", ["starts", (ctx) => drawStartOrStop(ctx, Kind.restart, 0, 0, palette)]],
    ["note", ["note", fillSign(ink, (ctx) => noteShape(ctx, 0, 0))]],
  ]);
}

export function callShape(ctx: Ctx, from: number, to: number, y: number): void {
  ctx.rect(from - 1, y - 4, 2, 8);
  ctx.rect(from, y - 1.5, to - from, 3);
}

/** An hourglass where the version arrives, and a line for as long as it waits. */
function waitShape(ctx: Ctx, from: number, to: number, y: number): void {
  for (const side of [-1, 1]) {
    ctx.moveTo(from, y);
    ctx.lineTo(from + 3.5 * side, y + 5 * side);
    ctx.lineTo(from - 3.5 * side, y + 5 * side);
    ctx.closePath();
  }
  ctx.rect(from, y - 0.75, to - from, 1.5);
}

/** The ring loses its bar when the failure report ends. */
function drawFailureReport(
  ctx: Ctx,
  sort: "silent" | "cleared",
  x: number,
  y: number,
  palette: Palette,
): void {
  if (sort === "silent") stateGlyph(ctx, sort, x, y, 4, palette);
  else strokeSign(palette.states.silent, () => circle(ctx, x, y, 4))(ctx);
}

function failureShape(ctx: Ctx, x: number, y: number): void {
  circle(ctx, x, y, 3.5);
  ctx.moveTo(x - 2.5, y + 2.5);
  ctx.lineTo(x + 2.5, y - 2.5);
}

export function noteShape(ctx: Ctx, x: number, y: number): void {
  ctx.rect(x - 0.5, y - 5, 1, 11);
  ctx.moveTo(x, y - 5);
  ctx.lineTo(x + 7, y - 2);
  ctx.lineTo(x, y + 1);
  ctx.closePath();
}

/** Draws the badges of rare events such as purges, each on a short stem, so that it does not cover the commits on its lane. */
function drawMilestones(
  ctx: Ctx,
  { trace, index, laneOf }: Loaded,
  visible: VisibleMessages,
  g: Geometry,
  palette: Palette,
): void {
  for (const { kind, event } of index.milestones) {
    const n = trace.node[event] as number;
    if (event < visible.first || event >= visible.last || (laneOf[n] ?? -1) < 0) continue;
    const [x, y] = [g.x(trace.t[event] as number), g.y(n)];
    const rise = milestoneRise(kind, g);
    ctx.fillStyle = palette.ink;
    ctx.fillRect(x - 0.5, y - Math.max(0, rise), 1, Math.abs(rise));
    milestoneGlyph(ctx, kind, x, y - rise, g.laneHeight < 30 ? 5.5 : 7.5, palette);
  }
}

/** How far above the lane its sign is. Purges and needs of a snapshot are below, so that they hide no rebuild. */
export function milestoneRise(kind: MilestoneKind, { laneHeight }: Geometry): number {
  return Math.min(20, laneHeight * 0.3) * (kind === "outdated" || kind === "collect" ? -1 : 1);
}

function drawSort(
  ctx: Ctx,
  loaded: Loaded,
  sort: Sort,
  events: readonly number[],
  g: Geometry,
  palette: Palette,
  small: boolean,
): void {
  if (events.length === 0) return;
  const { trace } = loaded;
  const room = (g.lanes * (g.right - g.left)) / shapePx;
  const dense = events.length > Math.min(maxShapes, room);
  const place = (i: number): [number, number] => [
    g.x(trace.t[i] as number),
    g.y(trace.node[i] as number),
  ];
  switch (sort) {
    case "member":
      for (const i of events) {
        const [x, y] = place(i);
        stateGlyph(
          ctx,
          stateNames[trace.label[i] as number] ?? "unknown",
          x,
          y - (small ? 7 : 11),
          small ? 2.5 : 4,
          palette,
        );
      }
      break;
    case "silent":
    case "cleared":
      for (const [x, y] of events.map(place))
        drawFailureReport(ctx, sort, x, y - markRise(sort, g), palette);
      break;
    case "applyGossip":
    case "applySync":
      drawApplies(ctx, sort, events.map(place), small ? 2.5 : 3.5, dense, palette);
      break;
    case "buffer":
      ctx.strokeStyle = palette.soft;
      ctx.lineWidth = 1.25;
      ctx.beginPath();
      for (const [x, y] of events.map(place)) circle(ctx, x, y, small ? 2 : 3);
      ctx.stroke();
      break;
    case "wait":
      ctx.fillStyle = palette.copper;
      for (const i of events) {
        const [x, lane] = place(i);
        const until = trace.t[loaded.index.waits.get(i) ?? i] ?? loaded.end;
        ctx.beginPath();
        waitShape(
          ctx,
          Math.max(g.left - 8, x),
          Math.min(g.right, g.x(until)),
          lane - markRise(sort, g),
        );
        ctx.fill();
      }
      break;
    case "commit":
      ctx.fillStyle = palette.commit;
      if (dense) for (const [x, y] of events.map(place)) ctx.fillRect(x, y - 5, 1, 10);
      else
        drawShapes(ctx, events.map(place), palette, (x, y) => diamond(ctx, x, y, small ? 4.5 : 6));
      break;
    case "call":
    case "answer":
    case "note":
      for (const i of events) {
        const call = sort === "answer" ? loaded.index.module.otherEnd.get(i) : i;
        const usual = sort === "note" ? palette.ink : palette.soft;
        ctx.fillStyle = loaded.failure?.calls.has(call ?? -1) ? palette.drop : usual;
        const [x, lane] = place(i);
        const y = lane - markRise(sort, g);
        const answered = trace.t[loaded.index.module.otherEnd.get(i) ?? -1] ?? loaded.end;
        ctx.beginPath();
        if (sort === "note") noteShape(ctx, x, y);
        else if (sort === "answer") circle(ctx, x, y, 2.5);
        else callShape(ctx, Math.max(g.left - 4, x), Math.min(g.right, g.x(answered)), y);
        ctx.fill();
      }
      break;
    case "failure":
      ctx.strokeStyle = palette.drop;
      ctx.lineWidth = 1.25;
      ctx.beginPath();
      for (const [x, y] of events.map(place)) failureShape(ctx, x, y - markRise(sort, g));
      ctx.stroke();
      break;
    case "life":
      for (const i of events) drawStartOrStop(ctx, trace.kind[i] as number, ...place(i), palette);
      break;
    case "violation":
      for (const i of events) drawViolation(ctx, ...place(i), palette);
  }
}

/** Gossip brings circles, sync squares. */
function drawApplies(
  ctx: Ctx,
  sort: "applyGossip" | "applySync",
  places: readonly (readonly [number, number])[],
  r: number,
  dense: boolean,
  palette: Palette,
): void {
  ctx.fillStyle = sort === "applyGossip" ? palette.planes.gossip : palette.planes.sync;
  if (dense) {
    // Below the lane, where commits do not hide them.
    for (const [x, y] of places) ctx.fillRect(x, y + 6, 1, 4);
    return;
  }
  drawShapes(ctx, places, palette, (x, y) => {
    if (sort === "applyGossip") circle(ctx, x, y, r);
    else ctx.rect(x - r, y - r, r * 2, r * 2);
  });
}

/**
 * Shapes with a halo that keeps neighbours apart. Each is filled by itself: one path of a thousand
 * overlapping shapes takes ten times as long.
 */
function drawShapes(
  ctx: Ctx,
  places: readonly (readonly [number, number])[],
  { panel }: Palette,
  shape: (x: number, y: number) => void,
): void {
  ctx.strokeStyle = panel;
  ctx.lineWidth = 1.5;
  const halo = places.length <= maxHalos;
  for (const [x, y] of places) {
    ctx.beginPath();
    shape(x, y);
    if (halo) ctx.stroke();
    ctx.fill();
  }
}

function drawStartOrStop(ctx: Ctx, kind: number, x: number, y: number, palette: Palette): void {
  ctx.lineWidth = 2;
  const gone = kind === Kind.crash || kind === Kind.pause || kind === Kind.leave;
  ctx.strokeStyle = kind === Kind.crash ? palette.drop : palette.copper;
  ctx.fillStyle = palette.states.alive;
  ctx.beginPath();
  if (kind === Kind.crash) cross(ctx, x, y, 5);
  else if (gone) {
    ctx.moveTo(x - 2.5, y - 6);
    ctx.lineTo(x - 2.5, y + 6);
    ctx.moveTo(x + 2.5, y - 6);
    ctx.lineTo(x + 2.5, y + 6);
  } else {
    ctx.moveTo(x - 4, y - 6);
    ctx.lineTo(x + 6, y);
    ctx.lineTo(x - 4, y + 6);
    ctx.closePath();
    ctx.fill();
    return;
  }
  ctx.stroke();
}

export function drawViolation(ctx: Ctx, x: number, y: number, palette: Palette): void {
  ctx.fillStyle = palette.drop;
  ctx.beginPath();
  triangle(ctx, x, y, 9);
  ctx.fill();
  ctx.fillStyle = palette.panel;
  ctx.font = font(10, 600);
  ctx.textAlign = "center";
  ctx.textBaseline = "middle";
  ctx.fillText("!", x, y + 2);
}
