/** Draws the shapes that mark states and events, so that none depends on colour. Each is centred at (x, y) with a radius near `r`. */
import type { Standing } from "../model/kinds.ts";
import type { Ctx } from "./ctx.ts";
import type { Palette } from "./palette.ts";

type Point = readonly [x: number, y: number];

export function diamond(ctx: Ctx, x: number, y: number, r: number): void {
  ctx.moveTo(x, y - r);
  ctx.lineTo(x + r, y);
  ctx.lineTo(x, y + r);
  ctx.lineTo(x - r, y);
  ctx.closePath();
}

export function triangle(ctx: Ctx, x: number, y: number, r: number): void {
  ctx.moveTo(x, y - r);
  ctx.lineTo(x + r, y + r * 0.8);
  ctx.lineTo(x - r, y + r * 0.8);
  ctx.closePath();
}

export function cross(ctx: Ctx, x: number, y: number, r: number): void {
  ctx.moveTo(x - r, y - r);
  ctx.lineTo(x + r, y + r);
  ctx.moveTo(x + r, y - r);
  ctx.lineTo(x - r, y + r);
}

export function circle(ctx: Ctx, x: number, y: number, r: number): void {
  ctx.moveTo(x + r, y);
  ctx.arc(x, y, r, 0, Math.PI * 2);
}

/** Strokes a straight line in the current colour and width. With `dash`, later lines are solid. */
export function strokeLine(ctx: Ctx, from: Point, to: Point, dash?: readonly number[]): void {
  if (dash !== undefined) ctx.setLineDash([...dash]);
  ctx.beginPath();
  ctx.moveTo(...from);
  ctx.lineTo(...to);
  ctx.stroke();
  if (dash !== undefined) ctx.setLineDash([]);
}

/** Limits drawing to a rectangle, until the next `restore`. */
export function clipTo(ctx: Ctx, x: number, y: number, width: number, height: number): void {
  ctx.beginPath();
  ctx.rect(x, y, width, height);
  ctx.clip();
}

/** A membership state: circle alive, barred ring silent, triangle suspect, cross down, hollow square left, dot unknown. */
export function stateGlyph(
  ctx: Ctx,
  state: Standing,
  x: number,
  y: number,
  r: number,
  palette: Palette,
): void {
  const colour = palette.states[state];
  ctx.fillStyle = colour;
  ctx.strokeStyle = colour;
  ctx.lineWidth = Math.max(1.5, r / 3);
  ctx.beginPath();
  switch (state) {
    case "alive":
      circle(ctx, x, y, r);
      ctx.fill();
      break;
    case "silent":
      circle(ctx, x, y, r);
      ctx.lineTo(x - r, y);
      ctx.stroke();
      break;
    case "suspect":
      triangle(ctx, x, y, r);
      ctx.fill();
      break;
    case "down":
      cross(ctx, x, y, r * 0.8);
      ctx.stroke();
      break;
    case "left":
      ctx.rect(x - r * 0.75, y - r * 0.75, r * 1.5, r * 1.5);
      ctx.stroke();
      break;
    case "unknown":
      circle(ctx, x, y, Math.max(1, r * 0.3));
      ctx.fill();
  }
}

/** Parallel lines over a rectangle; `slope` 1 or −1 tells two hatchings apart. */
export function hatch(
  ctx: Ctx,
  x: number,
  y: number,
  width: number,
  height: number,
  colour: string,
  slope: 1 | -1,
  gap = 6,
): void {
  ctx.save();
  clipTo(ctx, x, y, width, height);
  ctx.strokeStyle = colour;
  ctx.lineWidth = 1;
  ctx.beginPath();
  // Phases are tied to the page, so that a panned hatching does not crawl.
  for (let at = x - (x % gap) - height - gap; at < x + width + height; at += gap) {
    ctx.moveTo(at, slope === 1 ? y + height : y);
    ctx.lineTo(at + height, slope === 1 ? y : y + height);
  }
  ctx.stroke();
  ctx.restore();
}

/** A sick node's sign: a thick plus. */
export function sickGlyph(ctx: Ctx, x: number, y: number, r: number, palette: Palette): void {
  const arm = r * 0.36;
  ctx.fillStyle = palette.sick;
  ctx.fillRect(x - r, y - arm, 2 * r, 2 * arm);
  ctx.fillRect(x - arm, y - r, 2 * arm, 2 * r);
}
