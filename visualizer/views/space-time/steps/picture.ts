/** Lays out and draws the whole view by steps, from top to bottom: the violation, calls and faults, the lanes, the ruler. */
import type { Ctx, Size } from "../../../draw/ctx.ts";
import { fitStart } from "../../../draw/labels.ts";
import { font } from "../../../draw/palette.ts";
import { clipTo } from "../../../draw/shapes.ts";
import type { Column } from "../../../model/steps/axis.ts";
import { sideObject } from "../../../model/trace.ts";
import type { Scene } from "../../view.ts";
import { drawNames, gutterOf } from "../draw-lanes.ts";
import { drawArrowLabels } from "./arrow-labels.ts";
import { type Arrow, drawArrows, placeArrows } from "./arrows.ts";
import { drawBackdrop, drawRuler, rulerHeight } from "./backdrop.ts";
import { type Card, drawCards, minTextZoom, placeCards } from "./cards.ts";
import { StepGeometry } from "./geometry.ts";
import { drawNotices, noticeRow, type PlacedNotice, placeNotices } from "./notices.ts";

export interface Picture {
  readonly g: StepGeometry;
  readonly headline: readonly string[];
  /** The steps in the window; none if they are too dense to draw. */
  readonly columns: readonly Column[];
  readonly cards: ReadonlyMap<Column, Card>;
  readonly arrows: readonly Arrow[];
  readonly notices: readonly PlacedNotice[];
  /** How many calls and faults found no room. */
  readonly leftOut: number;
}

const headlineFont = font(12, 600);
const headlineRow = 16;
const maxHeadlineRows = 3;
/** At this zoom, columns are one pixel apart. */
export const minZoom = 0.05;

/** @param below room that is kept free for a legend */
export function layOut(ctx: Ctx, size: Size, scene: Scene, below: number): Picture {
  const gutter = gutterOf(ctx, scene.loaded);
  const headline = headlineOf(ctx, scene, size.width - 20);
  // The lanes begin below the notices, whose rows depend only on the width.
  const flat = new StepGeometry(scene, size, gutter, 0, 0);
  const isDense = flat.zoom < minZoom;
  const { notices, leftOut } = isDense
    ? { notices: [], leftOut: 0 }
    : placeNotices(ctx, scene, flat, Math.ceil(size.height / 5 / noticeRow));
  const rows = Math.max(0, ...notices.map(({ row }) => row + 1));
  const top = 14 + headline.length * headlineRow + rows * noticeRow;
  const g = new StepGeometry(scene, size, gutter, top, below + rulerHeight);
  const columns = isDense ? [] : g.axis.columns.filter((column) => g.shows(column));
  const cards = placeCards(ctx, g, columns);
  const arrows = isDense ? [] : placeArrows(scene, g, cards);
  return { g, headline, columns, cards, arrows, notices, leftOut };
}

export function drawPicture(
  ctx: Ctx,
  size: Size,
  scene: Scene,
  { g, headline, columns, cards, arrows, notices }: Picture,
): void {
  const { loaded, palette } = scene;
  const clipped = (top: number, draw: () => void): void => {
    ctx.save();
    clipTo(ctx, g.left, top, g.right - g.left, g.bottom - top);
    draw();
    ctx.restore();
  };
  ctx.fillStyle = palette.panel;
  ctx.fillRect(0, 0, size.width, size.height);
  clipped(g.top, () => drawBackdrop(ctx, scene, g, columns));
  clipped(0, () => drawNotices(ctx, scene, g, notices));
  clipped(g.top, () => {
    drawArrows(ctx, scene, arrows);
    drawCards(ctx, scene, g, cards);
    if (g.zoom >= minTextZoom / 2) drawArrowLabels(ctx, scene, g, arrows, [...cards.values()]);
  });
  drawNames(ctx, loaded, g, palette);
  drawRuler(ctx, scene, g, columns);
  ctx.font = headlineFont;
  ctx.fillStyle = palette.drop;
  ctx.textAlign = "left";
  for (const [i, line] of headline.entries()) ctx.fillText(line, 10, 15 + i * headlineRow);
}

/** The first line of the violation's text, wrapped. */
function headlineOf(ctx: Ctx, { loaded: { trace, failure } }: Scene, width: number): string[] {
  if (failure === null) return [];
  const { check, detail = "" } = sideObject(trace, trace.ref[failure.event] as number);
  ctx.font = headlineFont;
  const lines = [`${String(check)}:`];
  for (const word of (String(detail).split("\n")[0] as string).split(" ")) {
    const longer = `${lines.at(-1)} ${word}`;
    if (lines.length < maxHeadlineRows && ctx.measureText(longer).width > width) lines.push(word);
    else lines[lines.length - 1] = longer;
  }
  return lines.map((line) => fitStart(ctx, line, width));
}
