/** Draws each step on its node's lane in the view by steps: as a card with the node's new state, or as a dot. */
import type { Ctx } from "../../../draw/ctx.ts";
import { font } from "../../../draw/palette.ts";
import { circle } from "../../../draw/shapes.ts";
import type { Column } from "../../../model/steps/axis.ts";
import { type CardLine, fitLines } from "../../../model/steps/cards.ts";
import type { Scene } from "../../view.ts";
import type { StepGeometry } from "./geometry.ts";

/** A rectangle by its centre, and half its width and height. */
export interface Box {
  readonly x: number;
  readonly y: number;
  readonly dx: number;
  readonly dy: number;
}

export interface Card extends Box {
  readonly lines: readonly CardLine[];
}

export const dimAlpha = 0.45;
/** At a smaller zoom, text that fits its card cannot be read. */
export const minTextZoom = 0.72;

export function isDimmed({ loaded }: Scene, { isCause }: Column): boolean {
  return loaded.failure !== null && !isCause;
}

const textPx = ({ zoom }: StepGeometry): number => Math.min(11.5, Math.floor(20 * zoom) / 2);
const fontOf = ({ change }: CardLine, g: StepGeometry): string =>
  font(textPx(g), change === "none" ? 400 : 600);

export function placeCards(
  ctx: Ctx,
  g: StepGeometry,
  columns: readonly Column[],
): Map<Column, Card> {
  const linePx = textPx(g) + 2;
  const most = g.zoom < minTextZoom ? 0 : Math.floor((g.laneHeight * 0.5) / linePx);
  const cards = new Map<Column, Card>();
  for (const column of columns) {
    if (column.isFolded || column.n < 0) continue;
    const lines = fitLines(column.card, most);
    const widths = lines.map((line) => {
      ctx.font = fontOf(line, g);
      return ctx.measureText(line.text).width;
    });
    const [dx, dy] = [Math.max(2, ...widths) / 2 + 3, Math.max(2, lines.length * linePx) / 2 + 3];
    cards.set(column, { x: g.xOf(column), y: g.y(column.n), dx, dy, lines });
  }
  return cards;
}

export function drawCards(
  ctx: Ctx,
  scene: Scene,
  g: StepGeometry,
  cards: ReadonlyMap<Column, Card>,
): void {
  const { loaded, palette } = scene;
  const { locals } = loaded.index.module;
  const phases = new Map(locals.map(({ event, phase }) => [g.axis.columnOf(event), phase]));
  const inks = { none: palette.soft, new: palette.ink, fell: palette.drop };
  ctx.textAlign = "center";
  ctx.textBaseline = "middle";
  for (const [column, { x, y, dx, dy, lines }] of cards) {
    const isDim = isDimmed(scene, column);
    const { isConflict } = column;
    const colour = isConflict
      ? palette.drop
      : column.type === "fault"
        ? palette.fault
        : palette.ink;
    ctx.beginPath();
    if (lines.length === 0) circle(ctx, x, y, isConflict ? 5 : 3.5);
    else ctx.rect(x - dx, y - dy, 2 * dx, 2 * dy);
    ctx.fillStyle = lines.length === 0 && !isDim ? colour : palette.panel;
    ctx.fill();
    const phase = phases.get(column);
    if (phase !== undefined && !isDim) {
      ctx.globalAlpha = 0.16;
      ctx.fillStyle = palette.series[phase % palette.series.length] as string;
      ctx.fill();
    }
    ctx.globalAlpha = isDim ? dimAlpha : 1;
    ctx.strokeStyle = colour;
    ctx.lineWidth = isConflict ? 2 : 1;
    ctx.setLineDash(isDim && lines.length > 0 ? [3, 2] : []);
    ctx.stroke();
    ctx.setLineDash([]);
    ctx.globalAlpha = isDim ? 0.7 : 1;
    for (const [i, line] of lines.entries()) {
      ctx.font = fontOf(line, g);
      ctx.fillStyle = inks[line.change];
      ctx.fillText(line.text, x, y + (i - (lines.length - 1) / 2) * (textPx(g) + 2) + 0.5);
    }
    ctx.globalAlpha = 1;
  }
}
