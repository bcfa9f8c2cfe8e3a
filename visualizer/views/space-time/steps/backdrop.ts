/** Draws the background of the view by steps: columns with their numbers and times, collapsed steps, lanes and faults in force. */
import type { Ctx } from "../../../draw/ctx.ts";
import { font } from "../../../draw/palette.ts";
import type { Column } from "../../../model/steps/axis.ts";
import type { Scene } from "../../view.ts";
import { drawBand, drawSpan } from "../draw-lanes.ts";
import { drawViolation } from "../draw-marks.ts";
import { localAlpha } from "../draw-story.ts";
import type { StepGeometry } from "./geometry.ts";

/** Below the lanes are a row of step numbers and a row of times. */
export const rulerHeight = 30;
/** The cards of a crash and a restart cover this much of the time between them. */
const halfCardPx = 40;

export function drawBackdrop(
  ctx: Ctx,
  { loaded, palette }: Scene,
  g: StepGeometry,
  columns: readonly Column[],
): void {
  const { trace, index } = loaded;
  const { axis } = g;
  ctx.fillStyle = palette.lane;
  for (const [i, column] of columns.entries()) {
    if (!column.isFolded) ctx.fillRect(g.xOf(column) - 0.5, g.top, 1, g.bottom - g.top);
    else if (!columns[i - 1]?.isFolded) {
      let last = i;
      while (columns[last + 1]?.isFolded) last++;
      const width = g.xOf(columns[last] as Column) - g.xOf(column);
      ctx.fillRect(g.xOf(column) - 2, g.top, width + 4, g.bottom - g.top);
    }
  }
  // A fault often has the same time as the step that set it off, but begins in a column of its own.
  const edges = new Map(
    axis.columns
      .filter(({ type }) => type === "fault" || type === "start")
      .map(({ n, t, place }) => [`${n} ${t}`, axis.timeAt(place)]),
  );
  const edge = (n: number, t: number): number => edges.get(`${n} ${t}`) ?? t;
  for (const band of index.timeline.bands)
    drawBand(
      ctx,
      loaded,
      { ...band, from: edge(-1, band.from), to: edge(-1, band.to) },
      g,
      palette,
    );
  ctx.fillStyle = palette.faint;
  for (const n of loaded.lanes) ctx.fillRect(g.left, g.y(n) - 0.75, g.right - g.left, 1.5);
  const until = new Map<number, number>();
  ctx.globalAlpha = localAlpha;
  for (const { event, phase } of index.module.locals.toReversed()) {
    const n = trace.node[event] as number;
    const x = Math.min(g.right, Math.max(g.left, g.xOf(axis.columnOf(event) as Column)));
    const width = (until.get(n) ?? g.right) - x;
    if (width < 1) continue;
    ctx.fillStyle = palette.series[phase % palette.series.length] as string;
    ctx.fillRect(x, g.y(n) - 4, width, 8);
    until.set(n, x);
  }
  ctx.globalAlpha = 1;
  for (const span of index.timeline.spans)
    drawSpan(
      ctx,
      { ...span, from: edge(span.n, span.from), to: edge(span.n, span.to) },
      g,
      palette,
      halfCardPx,
    );
  for (const column of axis.columns.filter((one) => one.type === "violation" && g.shows(one))) {
    ctx.fillStyle = palette.drop;
    ctx.fillRect(g.xOf(column) - 0.75, g.top + 10, 1.5, g.bottom - g.top);
    drawViolation(ctx, g.xOf(column), g.top + 12, palette);
  }
}

export function drawRuler(
  ctx: Ctx,
  { palette }: Scene,
  g: StepGeometry,
  columns: readonly Column[],
): void {
  const rows: [name: string, textOf: (column: Column) => string][] = [
    ["step", ({ number }) => String(number)],
    ["ms", ({ t }) => (t / 1000).toFixed(1)],
  ];
  ctx.textBaseline = "middle";
  ctx.font = font(10);
  for (const [row, [name, textOf]] of rows.entries()) {
    const y = g.bottom + 9 + 13 * row;
    ctx.fillStyle = row === 0 ? palette.ink : palette.soft;
    ctx.textAlign = "right";
    ctx.fillText(name, g.left - 10, y);
    ctx.textAlign = "center";
    let free = g.left - 4;
    for (const column of columns) {
      const x = g.xOf(column);
      if (column.isFolded || x < free) continue;
      const half = ctx.measureText(textOf(column)).width / 2;
      if (x - half < free || x + half > g.right + 6) continue;
      ctx.fillText(textOf(column), x, y);
      free = x + half + 5;
    }
  }
}
