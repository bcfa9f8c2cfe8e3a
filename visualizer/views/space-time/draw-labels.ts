/** Labels calls, notes and messages in the space-time view. No label covers another, so the most informative are placed first. */
import { operationText } from "../../../sim/history/operation.ts";
import type { Loaded } from "../../app/loaded.ts";
import type { Ctx } from "../../draw/ctx.ts";
import { fitEnds, fitStart } from "../../draw/labels.ts";
import { font, type Palette } from "../../draw/palette.ts";
import { operationAt } from "../../model/history.ts";
import { Kind } from "../../model/kinds.ts";
import { isRoutineCall } from "../../model/words/log.ts";
import { flagText, isFailure } from "../../model/module-events.ts";
import { isOnLanes } from "../../model/timeline.ts";
import { sideObject } from "../../model/trace.ts";
import { messageLook } from "../signs.ts";
import type { Detail } from "./detail.ts";
import { bandTint } from "./draw-lanes.ts";
import { markRise } from "./draw-marks.ts";
import { byKind, lineOf } from "./draw-messages.ts";
import type { Geometry } from "./geometry.ts";

const height = 12;
/** The lane width that a call's label needs. If there is less, only successful calls are labelled, or none. */
const callPx = 70;
/** Above this many calls or notes, or messages of one kind, only every k-th is tried. */
const maxTried = 120;
/** Where a label may lie on its message, best first. */
const shares = [0.5, 0.62, 0.38, 0.75, 0.25, 0.85, 0.15];

export function drawLabels(
  ctx: Ctx,
  loaded: Loaded,
  { marks, messages, opacity }: Detail,
  g: Geometry,
  palette: Palette,
): void {
  const { trace, index, failure } = loaded;
  const labels = new Labels(ctx, g, palette);
  const beside = (i: number, sort: "call" | "note", text: string, colour: string, rows = 1) => {
    const x = Math.max(g.left, g.x(trace.t[i] as number)) + (sort === "note" ? 8 : -2);
    const y = g.y(trace.node[i] as number) - markRise(sort, g) + (sort === "note" ? -2 : 11);
    const shown = fitEnds(ctx, text, Math.min(g.right - g.left - 8, rows > 1 ? 520 : 220));
    const half = ctx.measureText(shown).width / 2 + 2;
    const after = Math.min(x + half, g.right - half);
    const before = x - half - (sort === "note" ? 10 : 0);
    const middle =
      (x + Math.min(g.right, g.x(trace.t[index.module.otherEnd.get(i) ?? i] as number))) / 2;
    const places = [0, sort === "note" ? -1 : 1, -3].slice(0, rows).flatMap((row) => {
      // In the first row, a text that is pushed back from the edge would cover its own flag.
      const xs = [
        x + half,
        ...(middle > x + half ? [middle] : []),
        before,
        ...(row === 0 ? [] : [after]),
      ];
      return xs.map((at): Place => [at, y + row * height]);
    });
    labels.put(shown, colour, places);
  };
  const calls = marks.get("call") ?? [];
  const callText = (i: number): string => operationText(operationAt(trace, index.module, i));
  ctx.font = font(11, 600);
  for (const i of some(calls.filter((call) => failure?.calls.has(call))))
    beside(i, "call", callText(i), palette.drop, 3);
  ctx.font = font(10.5);
  // Faults need labels, because a tint does not tell which fault it is, and a thin lane does not tell which node has it.
  const faults = index.timeline.bands.filter(
    (band) =>
      band.nodes.length === 1 &&
      band.to >= g.from &&
      band.from < g.to &&
      (isOnLanes(band) || g.namedEvery > 1),
  );
  faults.sort((a, b) => Number(a.sickness === null) - Number(b.sickness === null));
  for (const band of faults.slice(0, maxTried)) {
    const text = fitStart(ctx, band.text, g.right - g.left - 12);
    const half = ctx.measureText(text).width / 2;
    const x = Math.min(g.right - half - 2, Math.max(g.left, g.x(band.from)) + half + 8);
    const [y, edge] = [g.y(band.nodes[0] as number), Math.max(11, g.laneHeight / 2 - 7)];
    const rows = g.laneHeight < 60 ? [edge] : [edge, edge - height, -edge];
    const places = rows.map((dy): Place => [x, y + dy]);
    labels.put(text, bandTint(band, palette)[0], places);
  }
  if (g.laneHeight < 30) return;

  const isOutput = (i: number): number => Number(trace.kind[i] === Kind.log);
  for (const i of some(marks.get("note") ?? []).sort((a, b) => isOutput(b) - isOutput(a))) {
    const text = flagText(trace, i);
    if (sideObject(trace, trace.ref[i] as number)["client"] === "trigger")
      beside(i, "note", text, palette.fault, 2);
    else if (trace.kind[i] !== Kind.note) beside(i, "note", text, palette.ink, 2);
    else if (opacity > 0) beside(i, "note", text, palette.ink);
  }
  ctx.font = font(10);
  const others = calls.filter((i) => !failure?.calls.has(i) && !isRoutineCall(trace, index, i));
  const served = others.filter((i) => !isFailure(trace, index.module.otherEnd.get(i) ?? i));
  const room = (g.lanes * (g.right - g.left)) / callPx;
  for (const i of [others, served].find(({ length }) => length <= room) ?? [])
    beside(i, "call", callText(i), palette.ink);
  // The more messages there are, the further apart equal labels must be. Colours identify the unlabelled ones.
  const apart = Math.min(260, (messages.outcomes.length * 800) / (g.right - g.left));
  for (const [label, events] of byKind(trace, messages.outcomes).reverse()) {
    const text = fitStart(ctx, trace.labels[label]?.msg ?? "", 130);
    const { colour } = messageLook(trace, label, palette);
    for (const event of some(events)) {
      const line = lineOf(loaded, event, g);
      if (line === null) continue;
      const { x0, y0, x1, y1 } = line;
      const places = shares
        .map((share): Place => [x0 + (x1 - x0) * share, y0 + (y1 - y0) * share])
        .filter(([, y]) => Math.abs(y - g.laneY(g.laneAt(y))) >= 15 && Math.abs(y - y1) >= 10);
      labels.put(text, colour, places, apart);
    }
  }
}

function some(events: readonly number[]): number[] {
  const stride = Math.ceil(events.length / maxTried);
  return events.filter((_, i) => i % stride === 0);
}

/** The centre of a label. */
type Place = readonly [x: number, y: number];

class Labels {
  readonly #ctx: Ctx;
  readonly #g: Geometry;
  readonly #palette: Palette;
  readonly #taken: { x: number; y: number; half: number; text: string }[] = [];

  constructor(ctx: Ctx, g: Geometry, palette: Palette) {
    this.#ctx = ctx;
    this.#g = g;
    this.#palette = palette;
  }

  /** Writes at the first free place that is at least `apart` from the same text, if there is one. */
  put(text: string, colour: string, places: readonly Place[], apart = 0): void {
    const [ctx, g] = [this.#ctx, this.#g];
    const half = ctx.measureText(text).width / 2 + 1.5;
    const isFree = ([x, y]: Place): boolean =>
      this.#taken.every(
        (other) =>
          (Math.abs(other.y - y) >= height || Math.abs(other.x - x) >= other.half + half + 3) &&
          (other.text !== text || Math.hypot(other.x - x, other.y - y) >= apart),
      );
    const place = places
      .filter(
        ([x, y]) => x - half >= g.left - 2 && x + half <= g.right && y > g.top && y < g.bottom + 4,
      )
      .find(isFree);
    if (place === undefined) return;
    const [x, y] = place;
    this.#taken.push({ x, y, half, text });
    ctx.fillStyle = this.#palette.panel;
    ctx.globalAlpha = 0.9;
    ctx.fillRect(x - half, y - height / 2, 2 * half, height);
    ctx.globalAlpha = 1;
    ctx.fillStyle = colour;
    ctx.textAlign = "center";
    ctx.textBaseline = "middle";
    ctx.fillText(text, x, y);
  }
}
