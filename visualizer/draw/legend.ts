/** Lays out and draws legends, which pair signs (symbols) with their meanings, for pictures and for the help sheet. */
import type { Ctx } from "./ctx.ts";
import { font, type Palette } from "./palette.ts";

/** Draws a sign around (0, 0), at most 18 wide and 12 high. */
export type Sign = (ctx: Ctx) => void;
export type LegendItem = readonly [text: string, sign: Sign];

export const legendRow = 17;
const signWidth = 23;
const gap = 12;

export function lineSign(colour: string, dash: readonly number[] = [], width = 2): Sign {
  return strokeSign(colour, (ctx) => {
    ctx.lineWidth = width;
    ctx.setLineDash([...dash]);
    ctx.moveTo(-9, 0);
    ctx.lineTo(9, 0);
  });
}

export function strokeSign(colour: string, path: Sign): Sign {
  return (ctx) => {
    ctx.strokeStyle = colour;
    ctx.lineWidth = 1.75;
    ctx.beginPath();
    path(ctx);
    ctx.stroke();
  };
}

export function fillSign(colour: string, path: Sign, alpha = 1): Sign {
  return (ctx) => {
    ctx.fillStyle = colour;
    ctx.globalAlpha = alpha;
    ctx.beginPath();
    path(ctx);
    ctx.fill();
  };
}

export function areaSign(colour: string, alpha = 1): Sign {
  return fillSign(colour, (ctx) => ctx.rect(-8, -5, 16, 10), alpha);
}

/** The items in rows no wider than `width`, each with its distance from the left. */
export function legendRows(
  ctx: Ctx,
  items: readonly LegendItem[],
  width: number,
): { item: LegendItem; x: number }[][] {
  ctx.font = font(11);
  const rows: { item: LegendItem; x: number }[][] = [];
  let x = Infinity;
  for (const item of items) {
    const needed = signWidth + ctx.measureText(item[0]).width;
    if (x + needed > width) {
      rows.push([]);
      x = 0;
    }
    rows.at(-1)?.push({ item, x });
    x += needed + gap;
  }
  return rows;
}

export function drawLegend(
  ctx: Ctx,
  rows: ReturnType<typeof legendRows>,
  left: number,
  top: number,
  palette: Palette,
): void {
  for (const [i, row] of rows.entries())
    for (const { item, x } of row) {
      ctx.save();
      ctx.translate(left + x + 9, top + (i + 0.5) * legendRow);
      ctx.save();
      item[1](ctx);
      ctx.restore();
      ctx.font = font(11);
      ctx.fillStyle = palette.ink;
      ctx.textAlign = "left";
      ctx.textBaseline = "middle";
      ctx.fillText(item[0], signWidth - 9, 0);
      ctx.restore();
    }
}
