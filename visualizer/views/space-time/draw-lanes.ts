/** Draws the space-time view's background: a named lane for each node, faults in force, drift (lag) and outages. */
import type { Loaded } from "../../app/loaded.ts";
import type { Ctx, Size } from "../../draw/ctx.ts";
import { fitText } from "../../draw/labels.ts";
import { font, type Palette } from "../../draw/palette.ts";
import { clipTo, hatch } from "../../draw/shapes.ts";
import {
  type FaultBand,
  isOnLanes,
  type NodeSpan,
  type NodeStatus,
  statusText,
} from "../../model/timeline.ts";
import type { NodeInfo } from "../../model/trace.ts";
import { isOrdinaryEvent } from "../../model/words/fault-words.ts";
import { drawTimeAxis } from "../time-axis.ts";
import { drawDrift, drawLocals } from "./draw-story.ts";
import { axisHeight, type Geometry } from "./geometry.ts";

export function drawLanes(
  ctx: Ctx,
  size: Size,
  loaded: Loaded,
  g: Geometry,
  palette: Palette,
  messageOpacity: number,
): void {
  ctx.fillStyle = palette.panel;
  ctx.fillRect(0, 0, size.width, size.height);
  drawTimeAxis(
    ctx,
    { left: g.left, right: g.right, y: axisHeight / 2, gridFrom: g.top, gridTo: g.bottom },
    g.from,
    g.to,
    palette,
  );
  ctx.save();
  clipTo(ctx, g.left, g.top, g.right - g.left, g.bottom - g.top);
  for (const band of loaded.index.timeline.bands) drawBand(ctx, loaded, band, g, palette);
  const [first, last] = g.visibleLanes;
  ctx.strokeStyle = palette.faint;
  ctx.lineWidth = 1.5;
  ctx.beginPath();
  for (let lane = first; lane <= last; lane += g.namedEvery) {
    const y = Math.round(g.laneY(lane)) + 0.5;
    ctx.moveTo(g.left, y);
    ctx.lineTo(g.right, y);
  }
  ctx.stroke();
  drawDrift(ctx, loaded, g, palette, messageOpacity);
  drawLocals(ctx, loaded, g, palette);
  for (const span of loaded.index.timeline.spans) drawSpan(ctx, span, g, palette);
  ctx.restore();
  drawNames(ctx, loaded, g, palette);
}

export function drawNames(ctx: Ctx, loaded: Loaded, g: Geometry, palette: Palette): void {
  const [first, last] = g.visibleLanes;
  const regions = new Set(loaded.lanes.map((n) => loaded.trace.nodes[n]?.region));
  ctx.textAlign = "right";
  ctx.textBaseline = "middle";
  for (let lane = first; lane <= last; lane += g.namedEvery) {
    const info = loaded.trace.nodes[loaded.lanes[lane] ?? 0];
    if (info === undefined) continue;
    const y = g.laneY(lane);
    if (y < g.top - 2 || y > g.bottom) continue;
    const remark = remarkOn(info, regions.size > 1);
    const both = remark !== "" && g.laneHeight >= 30;
    ctx.fillStyle = palette.ink;
    ctx.font = font(12, 600);
    const name = fitText(ctx, loaded.names[info.n] ?? "", g.left - 14);
    ctx.fillText(name, g.left - 10, both ? y - 7 : y);
    if (!both) continue;
    ctx.fillStyle = palette.soft;
    ctx.font = font(10.5);
    ctx.fillText(remark, g.left - 10, y + 7);
  }
}

/** What stands below the name of a lane. */
function remarkOn({ region, timerRate }: NodeInfo, hasRegions: boolean): string {
  const drift = timerRate && `timers ×${Number(timerRate.toFixed(3))}`;
  return [hasRegions && region, drift].filter(Boolean).join(", ");
}

/** The room left of the lanes: wide enough for the longest name. */
export function gutterOf(ctx: Ctx, loaded: Loaded): number {
  ctx.font = font(12, 600);
  let width = 30;
  const { nodes } = loaded.trace;
  const hasRegions = new Set(nodes.map(({ region }) => region)).size > 1;
  for (const { name } of nodes) width = Math.max(width, ctx.measureText(name).width);
  ctx.font = font(10.5);
  for (const node of nodes)
    width = Math.max(width, ctx.measureText(remarkOn(node, hasRegions)).width);
  return Math.min(160, Math.ceil(width) + 22);
}

/** Faults of the network cover all lanes; those of one node its lane. */
export function drawBand(
  ctx: Ctx,
  loaded: Loaded,
  band: FaultBand,
  g: Geometry,
  palette: Palette,
): void {
  const x = Math.max(g.left - 2, g.x(band.from));
  const end = Math.min(g.right + 2, g.x(band.to));
  if (end < g.left || x > g.right) return;
  const width = Math.max(1, end - x);
  if (band.kind === "partition") {
    drawSides(ctx, loaded, band, g, x, width, palette);
  } else if (isOnLanes(band)) {
    [ctx.fillStyle, ctx.globalAlpha] = bandTint(band, palette);
    for (const n of band.nodes) ctx.fillRect(x, g.y(n) - g.laneHeight / 2, width, g.laneHeight);
    ctx.globalAlpha = 1;
  } else return;
  ctx.strokeStyle = band.kind === "partition" ? palette.fault : bandTint(band, palette)[0];
  ctx.lineWidth = 1;
  ctx.setLineDash([4, 3]);
  ctx.beginPath();
  for (const edge of [g.x(band.from), g.x(band.to)]) {
    if (edge < g.left || edge > g.right) continue;
    for (const n of band.kind === "partition" ? [null] : band.nodes) {
      ctx.moveTo(Math.round(edge) + 0.5, n === null ? g.top : g.y(n) - g.laneHeight / 2);
      ctx.lineTo(Math.round(edge) + 0.5, n === null ? g.bottom : g.y(n) + g.laneHeight / 2);
    }
  }
  ctx.stroke();
  ctx.setLineDash([]);
}

/** The tint of a fault on a lane. Sickness stands out, and ordinary events such as load or a release recede. */
export function bandTint(
  { kind, sickness }: FaultBand,
  palette: Palette,
): [colour: string, alpha: number] {
  if (sickness !== null) return [palette.sick, 0.13];
  return isOrdinaryEvent(kind) ? [palette.soft, 0.07] : [palette.copper, 0.16];
}

/** Each side in its colour, and a wall wherever neighbouring lanes are on different sides. */
function drawSides(
  ctx: Ctx,
  { lanes }: Loaded,
  band: FaultBand,
  g: Geometry,
  x: number,
  width: number,
  palette: Palette,
): void {
  const sideOf = new Map(
    band.groups.flatMap((group, side) => group.map((n) => [n, side] as const)),
  );
  const [first, last] = g.visibleLanes;
  for (let lane = first; lane <= last; ) {
    const side = sideOf.get(lanes[lane] as number);
    const top = g.laneY(lane) - g.laneHeight / 2;
    const start = lane;
    while (lane <= last && sideOf.get(lanes[lane] as number) === side) lane++;
    if (side === undefined) continue;
    ctx.fillStyle = palette.series[side % palette.series.length] ?? palette.ink;
    ctx.globalAlpha = palette.dark ? 0.16 : 0.11;
    ctx.fillRect(x, top, width, (lane - start) * g.laneHeight);
    ctx.globalAlpha = 1;
    ctx.fillStyle = palette.ink;
    if (sideOf.has(lanes[start - 1] ?? -1)) ctx.fillRect(x, top - 1.25, width, 2.5);
  }
}

export function spanHatch(
  status: NodeStatus,
  palette: Palette,
): [colour: string, slope: 1 | -1, gap: number] {
  if (status === "crashed" || status === "down") return [palette.drop, 1, 6];
  return status === "paused" || status === "suspect"
    ? [palette.states.suspect, -1, 7]
    : [palette.faint, 1, 10];
}

/** @param inset room that the text leaves free at both ends */
export function drawSpan(ctx: Ctx, span: NodeSpan, g: Geometry, palette: Palette, inset = 0): void {
  const x = Math.max(g.left - 2, g.x(span.from));
  const end = Math.min(g.right + 2, g.x(span.to));
  if (end < g.left || x > g.right) return;
  const height = Math.max(3, Math.min(26, g.laneHeight - 4));
  const y = g.y(span.n) - height / 2;
  const width = Math.max(1, end - x);
  ctx.fillStyle = palette.panel;
  ctx.fillRect(x, y, width, height);
  hatch(ctx, x, y, width, height, ...spanHatch(span.status, palette));
  const text =
    span.disk === "" || span.disk === "kept"
      ? statusText[span.status]
      : `crashed, disk ${span.disk}`;
  ctx.font = font(10.5, 600);
  const textWidth = ctx.measureText(text).width;
  if (width < textWidth + 18 + 2 * inset || height < 13) return;
  ctx.fillStyle = palette.panel;
  ctx.fillRect(x + inset + 6, y + height / 2 - 7, textWidth + 8, 14);
  ctx.fillStyle = span.status === "crashed" ? palette.drop : palette.soft;
  ctx.textAlign = "left";
  ctx.textBaseline = "middle";
  ctx.fillText(text, x + inset + 10, y + height / 2 + 0.5);
}
