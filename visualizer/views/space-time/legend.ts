/** The legend of the space-time view: only what is visible in the window. */
import { fillSign, type LegendItem, areaSign, lineSign } from "../../draw/legend.ts";
import { milestoneGlyph } from "../../draw/milestone-glyph.ts";
import { hatch, stateGlyph } from "../../draw/shapes.ts";
import { stateNames } from "../../model/kinds.ts";
import { milestoneText } from "../../model/milestones.ts";
import { type FaultBand, isOnLanes, statusText } from "../../model/timeline.ts";
import { isOrdinaryEvent } from "../../model/words/fault-words.ts";
import { messageSigns } from "../signs.ts";
import type { Scene } from "../view.ts";
import type { Detail } from "./detail.ts";
import { bandTint, spanHatch } from "./draw-lanes.ts";
import { callShape, markSigns } from "./draw-marks.ts";
import { driftAlpha, localAlpha } from "./draw-story.ts";

const longestPhase = 24;

export function legendOf(scene: Scene, { messages, marks }: Detail): LegendItem[] {
  const { loaded, state, palette } = scene;
  const { trace, index } = loaded;
  const { bands, spans } = index.timeline;
  const isSeen = ({ from, to }: { from: number; to: number }): boolean =>
    to > state.from && from < state.to;
  const items = messageSigns(scene, [...messages.outcomes]);
  if (marks.get("call")?.some((call) => loaded.failure?.calls.has(call)))
    items.push(["conflicting call", fillSign(palette.drop, (ctx) => callShape(ctx, -8, 8, 0))]);
  const hasNote =
    marks.has("note") || index.module.notes.some((i) => i >= messages.first && i < messages.last);
  const hasViolation = index.marks.some(
    ({ kind, t }) => kind === "violation" && isSeen({ from: t, to: t }),
  );
  for (const [sort, item] of markSigns(palette))
    if (sort === "note" ? hasNote : sort === "violation" ? hasViolation : marks.has(sort))
      items.push(item);
  if (bands.some((band) => band.kind === "partition" && isSeen(band)))
    items.push(["partition", lineSign(palette.ink, [], 2.5)]);
  const tinted = bands.filter((band) => isOnLanes(band) && isSeen(band));
  items.push(
    ...new Map(tinted.map((band) => [tintName(band), areaSign(...bandTint(band, palette))])),
  );
  if (trace.versions.count > 0)
    items.push([
      "versions behind",
      fillSign(
        palette.commit,
        (ctx) => {
          ctx.moveTo(-9, 0);
          ctx.lineTo(8, -6);
          ctx.lineTo(8, 6);
        },
        driftAlpha,
      ),
    ]);
  for (const status of new Set(spans.filter(isSeen).map((span) => span.status)))
    items.push([
      statusText[status],
      (ctx) => hatch(ctx, -8, -5, 16, 10, ...spanHatch(status, palette)),
    ]);
  const { phases } = index.module;
  if (
    phases.length <= palette.series.length &&
    phases.every(({ length }) => length <= longestPhase)
  )
    items.push(
      ...phases.map(
        (name, i): LegendItem => [name, areaSign(palette.series[i] as string, localAlpha)],
      ),
    );
  for (const code of new Set(marks.get("member")?.map((i) => trace.label[i] as number))) {
    const name = stateNames[code] ?? "unknown";
    items.push([`peer ${name}`, (ctx) => stateGlyph(ctx, name, 0, 0, 4, palette)]);
  }
  const milestones = index.milestones.filter(
    ({ event }) => event >= messages.first && event < messages.last,
  );
  for (const kind of new Set(milestones.map((one) => one.kind)))
    items.push([milestoneText[kind], (ctx) => milestoneGlyph(ctx, kind, 0, 0, 6.5, palette)]);
  return items;
}

function tintName({ kind, sickness }: FaultBand): string {
  if (sickness !== null) return "sick host";
  return isOrdinaryEvent(kind) ? "load or task" : "fault of a node or link";
}
