/** Draws the badges of milestones (rare events such as a schema change or a purge) on lanes, on the minimap and in the help. */
import type { MilestoneKind } from "../model/milestones.ts";
import type { Ctx } from "./ctx.ts";
import type { Palette } from "./palette.ts";

/** Strokes as x, y, x, y, … in a square from −1 to 1. */
const pictures: Readonly<Record<MilestoneKind, readonly (readonly number[])[]>> = {
  // A table.
  schema: [
    [-1, -0.9, 1, -0.9, 1, 0.9, -1, 0.9, -1, -0.9],
    [-1, -0.2, 1, -0.2],
    [0, -0.9, 0, 0.9],
  ],
  // A bin.
  collect: [
    [-1, -0.6, 1, -0.6],
    [-0.7, -0.6, -0.5, 1, 0.5, 1, 0.7, -0.6],
    [-0.3, -1, 0.3, -1],
  ],
  // An hourglass.
  outdated: [[-0.8, -1, 0.8, -1, -0.8, 1, 0.8, 1, -0.8, -1]],
  // A download.
  snapshot: [
    [0, -1, 0, 0.4],
    [-0.7, -0.3, 0, 0.4, 0.7, -0.3],
    [-1, 1, 1, 1],
  ],
  // An arrow.
  move: [
    [-1, 0, 1, 0],
    [0.2, -0.8, 1, 0, 0.2, 0.8],
  ],
};

export function milestoneGlyph(
  ctx: Ctx,
  kind: MilestoneKind,
  x: number,
  y: number,
  r: number,
  palette: Palette,
): void {
  const colours = {
    schema: palette.commit,
    collect: palette.soft,
    outdated: palette.drop,
    snapshot: palette.accent,
    move: palette.planes.gossip,
  };
  ctx.fillStyle = colours[kind];
  ctx.strokeStyle = palette.panel;
  ctx.lineWidth = 1.25;
  ctx.beginPath();
  ctx.rect(x - r, y - r, 2 * r, 2 * r);
  ctx.fill();
  const scale = r * 0.6;
  for (const stroke of pictures[kind])
    for (let i = 0; i < stroke.length; i += 2) {
      const at = [
        x + (stroke[i] as number) * scale,
        y + (stroke[i + 1] as number) * scale,
      ] as const;
      if (i === 0) ctx.moveTo(...at);
      else ctx.lineTo(...at);
    }
  ctx.stroke();
}
