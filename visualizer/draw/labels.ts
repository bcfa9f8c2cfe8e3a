/** Truncates labels to fit the available width. */
import type { Ctx } from "./ctx.ts";

/** The text, or as much of its end as fits in `width` in the current font, since machine names usually differ at their ends. */
export function fitText(ctx: Ctx, text: string, width: number): string {
  if (ctx.measureText(text).width <= width) return text;
  let low = 0;
  let high = text.length;
  while (low < high) {
    const kept = Math.ceil((low + high) / 2);
    if (ctx.measureText(`…${text.slice(-kept)}`).width <= width) low = kept;
    else high = kept - 1;
  }
  return low === 0 ? "" : `…${text.slice(-low)}`;
}

/** The text, or as much of its beginning as fits; empty if almost nothing fits. */
export function fitStart(ctx: Ctx, text: string, width: number): string {
  const whole = ctx.measureText(text).width;
  if (whole <= width) return text;
  let kept = Math.floor((text.length * width) / whole);
  while (kept > 3 && ctx.measureText(`${text.slice(0, kept)}…`).width > width) kept--;
  return kept > 3 ? `${text.slice(0, kept)}…` : "";
}

/** The text, or as much of both its ends as fits: a call ends with its parameters and its result. */
export function fitEnds(ctx: Ctx, text: string, width: number): string {
  if (ctx.measureText(text).width <= width) return text;
  return fitStart(ctx, text, width / 2).slice(0, -1) + fitText(ctx, text, width / 2);
}
