import type { Ctx } from "../draw/ctx.ts";
import { h } from "./dom.ts";

/** A sign of a legend: a small canvas, drawn in a field of 40 × 20. */
export function sign(draw: (ctx: Ctx) => void): HTMLElement {
  const canvas = h("canvas", { width: 80, height: 40, class: "sign", "aria-hidden": "true" });
  const ctx = canvas.getContext("2d");
  ctx?.scale(2, 2);
  if (ctx !== null) draw(ctx);
  return canvas;
}
