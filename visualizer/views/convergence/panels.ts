/** The charts of the convergence view: each draws itself into a box over the shared window of time. */
import { scaleLinear } from "d3-scale";
import { area as areaShape, curveStepAfter, line as lineShape } from "d3-shape";
import { type Box, type Ctx } from "../../draw/ctx.ts";
import { fitStart } from "../../draw/labels.ts";
import { areaSign, type LegendItem, lineSign } from "../../draw/legend.ts";
import { font, type Palette } from "../../draw/palette.ts";
import { strokeLine } from "../../draw/shapes.ts";
import { behind, stepAt } from "../../model/convergence.ts";
import { planeText } from "../../model/words/describe.ts";
import { formatBytes, formatShort } from "../../model/format.ts";
import { planeNames } from "../../model/kinds.ts";
import { isNetworkFault, statusesAt } from "../../model/timeline.ts";
import { lastAt } from "../../model/trace.ts";
import { buildTraffic, type Traffic } from "../../model/traffic.ts";
import type { Scene } from "../view.ts";

export interface Chart {
  readonly title: string;
  draw(ctx: Ctx, box: Box, scene: Scene): void;
}

const titleHeight = 22;

/** Title, axis of values with a few ticks, and the scale that goes with it. */
function frame(
  ctx: Ctx,
  box: Box,
  title: string,
  most: number,
  format: (value: number) => string,
  palette: Palette,
): { y: (value: number) => number; plot: Box } {
  const plot = { ...box, top: box.top + titleHeight, height: box.height - titleHeight - 4 };
  const scale = scaleLinear([0, Math.max(most, 1e-9)], [plot.top + plot.height, plot.top]).nice(3);
  ctx.font = font(12, 600);
  ctx.fillStyle = palette.ink;
  ctx.textAlign = "left";
  ctx.textBaseline = "middle";
  ctx.fillText(title, box.left, box.top + titleHeight / 2);
  ctx.font = font(10.5);
  ctx.textAlign = "right";
  ctx.strokeStyle = palette.faint;
  ctx.lineWidth = 1;
  ctx.beginPath();
  for (const tick of scale.ticks(Math.max(2, Math.min(4, plot.height / 28)))) {
    if (most > 1 && !Number.isInteger(tick)) continue;
    const y = Math.round(scale(tick)) + 0.5;
    ctx.moveTo(plot.left, y);
    ctx.lineTo(plot.left + plot.width, y);
    ctx.fillStyle = palette.soft;
    ctx.fillText(format(tick), plot.left - 6, y);
  }
  ctx.stroke();
  return { y: (value) => scale(value), plot };
}

/**
 * Draws the legend to the right of the chart's title; closer together where there is little room, and left out where there is
 * none.
 */
function legend(
  ctx: Ctx,
  { box, title }: { readonly box: Box; readonly title: string },
  items: readonly Key[],
  palette: Palette,
): void {
  ctx.font = font(12, 600);
  const room = box.width - ctx.measureText(title).width - 14;
  ctx.font = font(11);
  const texts = items.reduce((sum, { text }) => sum + ctx.measureText(text).width, 0);
  const spacing = [
    { sample: 18, gap: 16 },
    { sample: 8, gap: 8 },
  ].find(({ sample, gap }) => texts + items.length * (6 + sample + gap) <= room);
  if (spacing === undefined) return;
  let x = box.left + box.width;
  ctx.textAlign = "right";
  ctx.textBaseline = "middle";
  for (const { text, colour, dash } of [...items].reverse()) {
    const y = box.top + titleHeight / 2;
    ctx.fillStyle = palette.soft;
    ctx.fillText(text, x, y);
    x -= ctx.measureText(text).width + 6;
    ctx.strokeStyle = colour;
    ctx.lineWidth = 2.5;
    strokeLine(ctx, [x - spacing.sample, y], [x, y], dash);
    x -= spacing.sample + spacing.gap;
  }
}

/** Faults behind every chart. */
export function drawFaults(ctx: Ctx, box: Box, { loaded, state, palette }: Scene): void {
  const x = (t: number): number =>
    box.left + ((t - state.from) / (state.to - state.from)) * box.width;
  for (const band of loaded.index.timeline.bands) {
    if (!isNetworkFault(band) && band.sickness === null) continue;
    const from = Math.max(box.left, x(band.from));
    const to = Math.min(box.left + box.width, x(band.to));
    if (to < from) continue;
    ctx.globalAlpha = 0.1;
    ctx.fillStyle = band.sickness === null ? palette.fault : palette.sick;
    ctx.fillRect(from, box.top, Math.max(1.5, to - from), box.height);
  }
  ctx.globalAlpha = 1;
}

/** Names the tint of each sickness, as far as the chart has rows for them. */
export function drawSickLabels(ctx: Ctx, box: Box, { loaded, state, palette }: Scene): void {
  const bands = loaded.index.timeline.bands.filter(
    ({ sickness, from, to }) => sickness !== null && to > state.from && from < state.to,
  );
  ctx.font = font(10.5, 600);
  ctx.fillStyle = palette.sick;
  ctx.textAlign = "left";
  ctx.textBaseline = "top";
  for (const [row, band] of bands.slice(0, Math.floor(box.height / 13)).entries()) {
    const text = fitStart(ctx, band.text, box.width - 8);
    const x = (Math.max(0, band.from - state.from) / (state.to - state.from)) * box.width;
    const left = Math.min(x + 4, box.width - ctx.measureText(text).width);
    ctx.fillText(text, box.left + left, box.top + 2 + row * 13);
  }
}

/** Columns of pixels at which a chart is sampled, as times. */
function columns(box: Box, { state }: Scene, stepPx = 1.5): { x: number; t: number }[] {
  const count = Math.max(2, Math.floor(box.width / stepPx));
  return Array.from({ length: count + 1 }, (_, i) => ({
    x: box.left + (i / count) * box.width,
    t: state.from + (i / count) * (state.to - state.from),
  }));
}

export const shareChart: Chart = {
  title: "Running nodes at the final state",
  draw(ctx, box, scene) {
    const { palette, loaded } = scene;
    const steps = loaded.index.agreement;
    const { y, plot } = frame(
      ctx,
      box,
      this.title,
      1,
      (value) => `${Math.round(value * 100)} %`,
      palette,
    );
    const points = columns(plot, scene).map(({ x, t }) => {
      const i = stepAt(steps, t);
      const live = i < 0 ? 0 : (steps.live[i] as number);
      const share = live === 0 ? 0 : (steps.final[i] as number) / live;
      return { x, low: y(0), high: y(share) };
    });
    fillSteps(ctx, points, palette.states.alive, 0.22);
    strokeSteps(
      ctx,
      points.map(({ x, high }) => [x, high]),
      palette.states.alive,
      [],
    );
  },
};

export const statesChart: Chart = {
  title: "Different states of running nodes",
  draw(ctx, box, scene) {
    const { palette, loaded } = scene;
    const steps = loaded.index.agreement;
    const most = Math.max(
      2,
      steps.distinct.reduce((max, x) => Math.max(max, x), 0),
    );
    const { y, plot } = frame(ctx, box, this.title, most, formatShort, palette);
    const points = columns(plot, scene).map(({ x, t }): [number, number] => {
      const i = stepAt(steps, t);
      return [x, y(i < 0 ? 0 : (steps.distinct[i] as number))];
    });
    strokeSteps(ctx, points, palette.differs, []);
  },
};

/** One line per node up to this many; above it, the maximum, the 90th percentile and the median. */
const maxLines = 12;

export const behindChart: Chart = {
  title: "Versions behind",
  draw(ctx, box, scene) {
    const { palette, loaded } = scene;
    const { lanes, trace, index } = loaded;
    const many = lanes.length > maxLines;
    const sampled = columns({ ...box }, scene, many ? 6 : 2.5).map(({ x, t }) => {
      const event = lastAt(trace, t);
      const statuses = statusesAt(index.timeline, trace.nodes.length, t);
      // The lag of a node that is down is ignored until it runs again.
      const lag = (n: number): number =>
        statuses[n] === "up" ? behind(index.heldSteps, n, event) : 0;
      return { x, lags: lanes.map(lag) };
    });
    const most = sampled.reduce((max, { lags }) => Math.max(max, ...lags), 1);
    const title = `${this.title}, ${many ? "of all nodes" : "by node"}`;
    const { y } = frame(ctx, box, title, most, formatShort, palette);
    const series = many
      ? quantileSeries(sampled, palette)
      : nodeKeys(scene).map((key, i) => ({
          ...key,
          values: sampled.map(({ lags }) => lags[i] as number),
        }));
    for (const { colour, dash, values } of series)
      strokeSteps(
        ctx,
        values.map((value, i) => [(sampled[i] as { x: number }).x, y(value)]),
        colour,
        dash,
      );
    if (!scene.inPrint) legend(ctx, { box, title }, series, palette);
  },
};

interface Key {
  readonly text: string;
  readonly colour: string;
  readonly dash: readonly number[];
}

function nodeKeys({ loaded, palette }: Scene): Key[] {
  return loaded.lanes.map((n, i) => ({
    text: loaded.names[n] ?? "",
    colour: palette.series[i % palette.series.length] ?? palette.ink,
    dash: i < palette.series.length ? [] : [4, 3],
  }));
}

function planeKeys({ loaded: { trace }, palette }: Scene): Key[] {
  return planeNames
    .filter((name) => name !== "swim" || trace.header.module !== "protocol")
    .map((name) => ({ text: planeText(trace, name), colour: palette.planes[name], dash: [] }));
}

/** The keys of all charts together: lines for nodes, areas for planes. */
export function chartSigns(scene: Scene): LegendItem[] {
  const { loaded, palette } = scene;
  const lines = loaded.lanes.length > maxLines ? quantileSeries([], palette) : nodeKeys(scene);
  return [
    ...(loaded.trace.header.module === "protocol" ? [] : lines).map(
      ({ text, colour, dash }): LegendItem => [text, lineSign(colour, dash)],
    ),
    ...planeKeys(scene).map(({ text, colour }): LegendItem => [text, areaSign(colour, 0.85)]),
  ];
}

function quantileSeries(
  sampled: readonly { readonly lags: readonly number[] }[],
  palette: Palette,
): { text: string; colour: string; dash: number[]; values: number[] }[] {
  const sorted = sampled.map(({ lags }) => [...lags].sort((a, b) => a - b));
  const at = (p: number): number[] =>
    sorted.map((lags) => lags[Math.min(lags.length - 1, Math.floor(p * lags.length))] ?? 0);
  return [
    { text: "furthest", colour: palette.drop, dash: [], values: at(1) },
    { text: "p90", colour: palette.differs, dash: [6, 3], values: at(0.9) },
    { text: "median", colour: palette.planes.gossip, dash: [2, 3], values: at(0.5) },
  ];
}

let trafficCache: { key: readonly unknown[]; traffic: Traffic } | null = null;

function trafficOf({ loaded, state }: Scene, bins: number): Traffic {
  const key = [loaded, state.from, state.to, bins];
  if (trafficCache === null || key.some((part, i) => part !== trafficCache?.key[i]))
    trafficCache = { key, traffic: buildTraffic(loaded.trace, state.from, state.to, bins) };
  return trafficCache.traffic;
}

function rateChart(
  title: string,
  pick: "messages" | "bytes",
  format: (value: number) => string,
): Chart {
  return {
    title,
    draw(ctx, box, scene) {
      const { palette } = scene;
      const bins = Math.max(8, Math.floor(box.width / 3));
      const traffic = trafficOf(scene, bins);
      const perSecond = 1_000_000 / traffic.binUs;
      const values = traffic[pick];
      let most = 0;
      for (let bin = 0; bin < bins; bin++) {
        let sum = 0;
        for (let plane = 0; plane < planeNames.length; plane++)
          sum += values[plane * bins + bin] as number;
        most = Math.max(most, sum * perSecond);
      }
      const { y, plot } = frame(ctx, box, title, most, format, palette);
      const base = new Float64Array(bins);
      for (const [plane, name] of planeNames.entries()) {
        const points = Array.from({ length: bins + 1 }, (_, i) => {
          const bin = Math.min(i, bins - 1);
          const low = base[bin] as number;
          return {
            x: plot.left + (i / bins) * plot.width,
            low: y(low),
            high: y(low + (values[plane * bins + bin] as number) * perSecond),
          };
        });
        for (let bin = 0; bin < bins; bin++)
          base[bin] = (base[bin] as number) + (values[plane * bins + bin] as number) * perSecond;
        fillSteps(ctx, points, palette.planes[name], 0.85);
      }
      if (!scene.inPrint) legend(ctx, { box, title }, planeKeys(scene), palette);
    },
  };
}

export const messagesChart = rateChart("Messages a second", "messages", formatShort);
export const bytesChart = rateChart("Bytes a second", "bytes", formatBytes);

function strokeSteps(
  ctx: Ctx,
  points: readonly (readonly [number, number])[],
  colour: string,
  dash: readonly number[],
): void {
  ctx.strokeStyle = colour;
  ctx.lineWidth = 1.75;
  ctx.setLineDash(dash);
  ctx.beginPath();
  lineShape<readonly [number, number]>()
    .curve(curveStepAfter)
    .context(ctx as CanvasRenderingContext2D)([...points]);
  ctx.stroke();
  ctx.setLineDash([]);
}

function fillSteps(
  ctx: Ctx,
  points: Record<"x" | "low" | "high", number>[],
  colour: string,
  alpha: number,
): void {
  ctx.fillStyle = colour;
  ctx.globalAlpha = alpha;
  ctx.beginPath();
  areaShape<(typeof points)[number]>(
    (p) => p.x,
    (p) => p.low,
    (p) => p.high,
  )
    .curve(curveStepAfter)
    .context(ctx as CanvasRenderingContext2D)(points);
  ctx.fill();
  ctx.globalAlpha = 1;
}
