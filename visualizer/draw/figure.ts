/** Exports a view as an SVG or PNG figure for print: of a fixed width, on white, with its legend below. */
import { wrapped } from "../../sim/picture/svg.ts";
import type { Ctx, Size } from "./ctx.ts";
import { drawLegend, type LegendItem, legendRow, legendRows } from "./legend.ts";
import { font, lightPalette } from "./palette.ts";
import { SvgContext } from "./svg.ts";

/** At this scale the smallest text, of 10 pixels, is 7 points high. */
const pixelsPerMm = 4;
/** The usual widths of a column and of a page in two-column papers: 85 and 178 mm. */
export const figureWidths = { column: 85 * pixelsPerMm, page: 178 * pixelsPerMm } as const;
export type FigureWidth = keyof typeof figureWidths;
/** About 600 dots an inch. */
const pngScale = 6;
const margin = 8;

export interface Figure {
  readonly title: string;
  /** Without the legend. */
  readonly size: Size;
  readonly legend: readonly LegendItem[];
  /** What the figure leaves out. */
  readonly omissions: readonly string[];
  draw(ctx: Ctx): void;
}

const captionHeight = 22;

/** Figures of one width below each other, with one legend. */
export function stacked(figures: readonly Figure[], captions: readonly string[] = []): Figure {
  const [{ title, size }] = figures as [Figure];
  const above = captions.length === 0 ? 0 : captionHeight;
  return {
    title,
    size: { ...size, height: figures.reduce((sum, one) => sum + above + one.size.height, 0) },
    legend: [...new Map(figures.flatMap(({ legend }) => legend))],
    omissions: [...new Set(figures.flatMap(({ omissions }) => omissions))],
    draw(ctx) {
      let top = 0;
      for (const [i, figure] of figures.entries()) {
        ctx.save();
        ctx.translate(0, top + above);
        ctx.save();
        figure.draw(ctx);
        ctx.restore();
        ctx.font = font(12, 600);
        ctx.fillStyle = lightPalette.ink;
        if (above > 0) ctx.fillText(captions[i] ?? "", margin, -6);
        ctx.restore();
        top += above + figure.size.height;
      }
    },
  };
}

export function figureSvg(figure: Figure): string {
  const probe = canvasOf(1, 1);
  const svg = new SvgContext((font, text) => {
    probe.font = font;
    return probe.measureText(text);
  });
  const { width, height, draw } = withLegend(figure, probe);
  draw(svg);
  return svg.document(width, height, lightPalette.panel, figure.title, pixelsPerMm);
}

export function figurePng(figure: Figure): Promise<Blob> {
  const { width, height, draw } = withLegend(figure, canvasOf(1, 1));
  const ctx = canvasOf(width * pngScale, height * pngScale);
  ctx.scale(pngScale, pngScale);
  ctx.fillStyle = lightPalette.panel;
  ctx.fillRect(0, 0, width, height);
  draw(ctx);
  return ctx.canvas.convertToBlob({ type: "image/png" });
}

function withLegend(figure: Figure, probe: Ctx): Size & { draw: (ctx: Ctx) => void } {
  const { width, height } = figure.size;
  const rows = legendRows(probe, figure.legend, width - 2 * margin);
  const notes = wrapped(figure.omissions.join("; "), width - 2 * margin, 10.5);
  return {
    width,
    height: height + (rows.length + notes.length) * legendRow + margin,
    draw: (ctx) => {
      ctx.save();
      figure.draw(ctx);
      ctx.restore();
      drawLegend(ctx, rows, margin, height + 2, lightPalette);
      ctx.font = font(10.5);
      ctx.fillStyle = lightPalette.soft;
      for (const [i, note] of notes.entries())
        ctx.fillText(note, margin, height + (rows.length + i + 1) * legendRow);
    },
  };
}

function canvasOf(width: number, height: number): OffscreenCanvasRenderingContext2D {
  const ctx = new OffscreenCanvas(width, height).getContext("2d");
  if (ctx === null) throw new Error("this browser has no canvas");
  return ctx;
}
