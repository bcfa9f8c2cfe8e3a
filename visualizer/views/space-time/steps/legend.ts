/** Builds the legend of the view by steps, and the notes that say what the view leaves out. */
import { areaSign, type LegendItem, lineSign, strokeSign } from "../../../draw/legend.ts";
import { circle } from "../../../draw/shapes.ts";
import { formatCount } from "../../../model/format.ts";
import { hiddenPlanes, messageSigns } from "../../signs.ts";
import type { Scene } from "../../view.ts";
import { isDimmed, minTextZoom } from "./cards.ts";
import { minZoom, type Picture } from "./picture.ts";

export function stepLegend(scene: Scene, { g, columns, cards, arrows }: Picture): LegendItem[] {
  const { loaded, palette } = scene;
  const frame = (colour: string, dash: number[]) =>
    strokeSign(colour, (ctx) => {
      ctx.lineWidth = 1;
      ctx.setLineDash(dash);
      ctx.rect(-7.5, -5, 15, 10);
    });
  const items: LegendItem[] = [];
  if (loaded.failure !== null) items.push(["led to the violation", frame(palette.ink, [])]);
  if ([...cards.keys()].some((column) => isDimmed(scene, column)))
    items.push(["outside its causal past", frame(palette.soft, [3, 2])]);
  const folded = columns.filter(({ isFolded }) => isFolded).length;
  if (folded > 0) items.push([`folded steps (${formatCount(folded)})`, areaSign(palette.lane)]);
  if (
    loaded.index.timeline.bands.some(
      ({ kind, from, to }) => kind === "partition" && to > g.from && from < g.to,
    )
  )
    items.push(["partition", lineSign(palette.ink, [], 2.5)]);
  if (arrows.some(({ sort, fate }) => sort === "stub" && fate !== "lost"))
    items.push([
      "arrives late or never",
      strokeSign(palette.fault, (ctx) => circle(ctx, 0, 0, 3.5)),
    ]);
  return [
    ...items,
    ...messageSigns(
      scene,
      arrows.map(({ send, end }) => Math.max(send, end)),
    ),
  ];
}

export function stepOmissions(scene: Scene, { g, leftOut }: Picture): string[] {
  const shown = g.axis.columns.filter(({ isFolded }) => !isFolded);
  const before = shown.filter(({ place }) => place < g.start).length;
  const after = shown.filter(({ place }) => place > g.end).length;
  const hidden = g.zoom < minZoom ? "steps" : "states";
  return [
    before > 0 && `${formatCount(before)} more to the left`,
    after > 0 && `${formatCount(after)} more to the right`,
    g.maxScroll >= 1 && "drag for more nodes",
    g.zoom < minTextZoom &&
      (scene.inPrint ? `too dense, not shown: ${hidden}` : `zoom in to see ${hidden}`),
    leftOut > 0 && `no room for ${formatCount(leftOut)} of the calls and faults`,
    ...(scene.inPrint ? hiddenPlanes(scene) : []),
  ].filter((note) => note !== false);
}
