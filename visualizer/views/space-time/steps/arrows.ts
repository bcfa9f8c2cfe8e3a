/** Draws messages as arrows in the view by steps. A message that does not arrive in a shown step may be drawn as only a stub. */
import type { Ctx } from "../../../draw/ctx.ts";
import { circle, cross, strokeLine } from "../../../draw/shapes.ts";
import type { Column } from "../../../model/steps/axis.ts";
import type { Flight } from "../../../model/steps/flights.ts";
import { messageLook } from "../../signs.ts";
import type { Scene } from "../../view.ts";
import type { Line } from "../draw-messages.ts";
import { distanceTo } from "../pick.ts";
import { type Card, dimAlpha, isDimmed } from "./cards.ts";
import type { StepGeometry } from "./geometry.ts";

export interface Arrow extends Flight, Line {
  /**
   * How much the message matters. A `cause` arrives in a step that led to the violation, if there is one, an `aside` in any other
   * shown step, and an `idle` one in a folded (collapsed) step. A `stub` is cut short, because it is lost or late.
   */
  readonly sort: "cause" | "aside" | "idle" | "stub";
}

const alphas = { cause: 1, stub: 0.7, aside: dimAlpha, idle: 0.2 } as const;

export function placeArrows(
  scene: Scene,
  g: StepGeometry,
  cards: ReadonlyMap<Column, Card>,
): Arrow[] {
  const { trace } = scene.loaded;
  const arrows = g.axis.flights.flatMap((flight): Arrow | [] => {
    const { send, end, fate } = flight;
    const from = g.axis.columnOf(send) as Column;
    const to = g.axis.columnOf(end) ?? from;
    const plane = trace.labels[trace.label[send] as number]?.plane ?? -1;
    if (from.isFolded || (plane >= 0 && (scene.state.planes & (1 << plane)) === 0)) return [];
    // A long line to a step that is not shown would only cross the others.
    const isStub = to === from || (to.isFolded && fate === "late");
    if (from.place > g.end || (isStub ? from : to).place < g.start) return [];
    const [top, bottom] = [g.y(from.n), g.y(trace.peer[send] as number)];
    const way = Math.sign(bottom - top);
    const [x0, y0] = [g.xOf(from), top + (way || -1) * (cards.get(from)?.dy ?? 0)];
    if (isStub) {
      // It ends just short of the lane that it was meant for.
      const y1 = bottom - (way || 1) * g.laneHeight * 0.29;
      return { ...flight, sort: "stub", x0, y0, x1: x0, y1 };
    }
    const sort = to.isFolded ? "idle" : isDimmed(scene, to) ? "aside" : "cause";
    return {
      ...flight,
      sort,
      x0,
      y0,
      x1: g.xOf(to),
      y1: bottom - (way || 1) * (cards.get(to)?.dy ?? 4),
    };
  });
  for (const [i, arrow] of arrows.entries()) {
    const card = cards.get(g.axis.columnOf(arrow.send) as Column);
    if (arrow.sort === "stub" && card?.lines.length) arrows[i] = movedClear(arrow, card, arrows);
  }
  return arrows;
}

/** Moves a stub along its card, away from other messages: a cross on one of those would make that message look lost. */
function movedClear(stub: Arrow, card: Card, arrows: readonly Arrow[]): Arrow {
  const others = arrows.filter((one) => one !== stub && one.sort !== "idle");
  const roomAt = (x: number): number =>
    others.reduce((least, other) => Math.min(least, distanceTo(other, x, stub.y1).d), card.dx);
  const x = [0, -0.85, 0.85]
    .map((share) => card.x + share * card.dx)
    .reduce((best, one) => (roomAt(one) > roomAt(best) ? one : best));
  return { ...stub, x0: x, x1: x };
}

export function drawArrows(
  ctx: Ctx,
  { loaded: { trace }, palette }: Scene,
  arrows: readonly Arrow[],
): void {
  for (const { send, sort, fate, x0, y0, x1, y1 } of arrows) {
    const { colour, dash } = messageLook(trace, trace.label[send] as number, palette);
    ctx.globalAlpha = alphas[sort];
    ctx.strokeStyle = colour;
    ctx.fillStyle = colour;
    ctx.lineWidth = sort !== "cause" ? 1 : fate === "arrived" ? 1.5 : 2.75;
    strokeLine(ctx, [x0, y0], [x1, y1], dash);
    ctx.beginPath();
    if (sort === "stub") {
      ctx.globalAlpha = 1;
      ctx.strokeStyle = fate === "lost" ? palette.drop : palette.fault;
      ctx.lineWidth = 1.75;
      (fate === "lost" ? cross : circle)(ctx, x1, y1, 3.5);
      ctx.stroke();
      continue;
    }
    const angle = Math.atan2(y1 - y0, x1 - x0);
    ctx.moveTo(x1, y1);
    for (const side of [-0.4, 0.4])
      ctx.lineTo(x1 - 9 * Math.cos(angle + side), y1 - 9 * Math.sin(angle + side));
    ctx.fill();
  }
  ctx.globalAlpha = 1;
}
