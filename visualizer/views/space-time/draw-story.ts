/** Draws a run's summary in the space-time view: each node's drift (versions behind), its protocol's state, and captions. */
import type { Loaded } from "../../app/loaded.ts";
import type { Ctx } from "../../draw/ctx.ts";
import { fitStart } from "../../draw/labels.ts";
import { font, type Palette } from "../../draw/palette.ts";
import { behind } from "../../model/convergence.ts";
import { formatDuration, formatTime } from "../../model/format.ts";
import { longestFirst, meetingText, peakText } from "../../model/story.ts";
import { isNetworkFault } from "../../model/timeline.ts";
import { lastAt, sideObject } from "../../model/trace.ts";
import { drawViolation, noteShape } from "./draw-marks.ts";
import { axisHeight, captionRow, type Geometry } from "./geometry.ts";

export const driftAlpha = 0.38;
export const localAlpha = 0.28;
/**
 * The minimum number of versions that fills a lane, so that single writes in transit do not look
 * like drift.
 */
const leastScale = 10;
const samplePx = 1.5;

/** Draws each lane with a thickness in proportion to the number of versions that its node lacks. */
export function drawDrift(
  ctx: Ctx,
  { trace, index, lanes, end }: Loaded,
  g: Geometry,
  palette: Palette,
  messageOpacity: number,
): void {
  if (trace.versions.count === 0) return;
  const [from, to] = [Math.max(0, g.from), Math.min(end, g.to)];
  const count = Math.ceil((g.x(to) - g.x(from)) / samplePx);
  if (count < 1) return;
  const times = Array.from({ length: count + 1 }, (_, i) => from + (i / count) * (to - from));
  const events = times.map((t) => lastAt(trace, t));
  const [first, last] = g.visibleLanes;
  const drifts = lanes.slice(first, last + 1).map((n) => {
    // A node that is not there yet, or never returns, is not expected to hold anything.
    const away = index.timeline.spans.filter(
      (span) => span.n === n && (span.status === "absent" || span.to === Infinity),
    );
    const lags = times.map((t, i) =>
      away.some((span) => span.from <= t && t < span.to)
        ? 0
        : behind(index.heldSteps, n, events[i] as number),
    );
    return { y: g.y(n), lags, most: Math.max(...lags) };
  });
  const scale = Math.max(
    leastScale,
    ...drifts.map(({ most }) => most),
    ...index.story.map(({ peak }) => peak?.versions ?? 0),
  );
  const half = (0.42 * g.laneHeight) / scale;
  ctx.fillStyle = palette.commit;
  ctx.globalAlpha = driftAlpha * (1 - 0.55 * messageOpacity);
  for (const { y, lags, most } of drifts) {
    if (most * half < 0.5) continue;
    ctx.beginPath();
    ctx.moveTo(g.x(from), y);
    for (let i = 0; i <= count; i++)
      ctx.lineTo(g.x(times[i] as number), y - (lags[i] as number) * half);
    for (let i = count; i >= 0; i--)
      ctx.lineTo(g.x(times[i] as number), y + (lags[i] as number) * half);
    ctx.fill();
  }
  ctx.globalAlpha = 1;
}

/** The states of a module's protocol, as bars along the lanes. */
export function drawLocals(
  ctx: Ctx,
  { trace, index, end }: Loaded,
  g: Geometry,
  palette: Palette,
): void {
  const height = Math.min(16, g.laneHeight * 0.8);
  ctx.font = font(10.5);
  ctx.textAlign = "left";
  ctx.textBaseline = "middle";
  const drawnTo = new Map<number, number>();
  for (const { event, text, phase, to } of index.module.locals) {
    const n = trace.node[event] as number;
    const left = Math.max(g.left, g.x(trace.t[event] as number), drawnTo.get(n) ?? 0);
    const width = Math.min(g.right, g.x(Math.min(to, end))) - left;
    const y = g.y(n);
    if (width < 1 || y < g.top || y > g.bottom) continue;
    drawnTo.set(n, left + width);
    ctx.fillStyle = palette.panel;
    ctx.fillRect(left, y - height / 2, width, height);
    ctx.fillStyle = palette.series[phase % palette.series.length] ?? palette.ink;
    ctx.globalAlpha = localAlpha;
    ctx.fillRect(left, y - height / 2, width > 4 ? width - 1 : width, height);
    ctx.globalAlpha = 1;
    // "leader, term 2" for "role leader, term 2": most bars have room for one word.
    const at = text.indexOf(" ") + 1;
    const brief = text.startsWith(index.module.phases[phase] as string, at) ? text.slice(at) : text;
    const shown = width > 40 && height >= 13 ? fitStart(ctx, brief, width - 14) : "";
    ctx.fillStyle = palette.ink;
    if (shown !== "") ctx.fillText(shown, left + 9, y + 0.5);
  }
}

/** Draws captions for violations, faults, convergence and notes above the lanes, at their times, as far as there is room. */
export function drawCaptions(ctx: Ctx, loaded: Loaded, g: Geometry, palette: Palette): void {
  const { trace, index } = loaded;
  const captions = new Captions(ctx, g);
  const isSeen = (t: number): boolean => t >= g.from && t <= g.to;
  const rule = (t: number, colour: string): void => {
    ctx.fillStyle = colour;
    ctx.fillRect(g.x(t) - 0.75, g.top - 2, 1.5, g.bottom - g.top + 2);
  };
  for (const { t, event } of index.marks.filter(
    (mark) => mark.kind === "violation" && isSeen(mark.t),
  )) {
    rule(t, palette.drop);
    if (captions.claim(1, g.x(t) - 9, 18)) drawViolation(ctx, g.x(t), captions.y(1), palette);
    const check = String(sideObject(trace, trace.ref[event] as number)["check"]);
    captions.put(t, [`${check} is violated`, check], palette.drop, 11);
  }
  const { failure } = loaded;
  if (failure !== null && isSeen(failure.to) && !isSeen(trace.t[failure.event] as number)) {
    const { check, t } = sideObject(trace, trace.ref[failure.event] as number);
    const text = `${String(check)} is violated`;
    rule(failure.to, palette.drop);
    captions.put(
      failure.to,
      [`${text} (reported at ${formatTime(Number(t))})`, text],
      palette.drop,
    );
  }
  const episodes = index.story.toSorted(longestFirst);
  const faults = index.timeline.bands.filter(
    (band) => isNetworkFault(band) && band.to > g.from && band.from < g.to,
  );
  for (const [i, { from, to, text, kind }] of faults.sort(longestFirst).entries()) {
    const texts = [
      to === Infinity ? text : `${text}, for ${formatDuration(to - from)}`,
      text,
      kind,
    ];
    // Only the longest fault may have a caption wider than itself.
    captions.put(
      Math.max(from, g.from),
      texts,
      palette.ink,
      0,
      i === 0 ? Infinity : g.x(to) - g.x(from),
    );
  }
  for (const episode of episodes) {
    const { to, metAt } = episode;
    const at = metAt === Infinity ? to : (metAt ?? -Infinity);
    if (!isSeen(at)) continue;
    const colour = metAt === Infinity ? palette.drop : palette.states.alive;
    if (captions.put(at, [meetingText(episode) ?? ""], colour) && metAt !== Infinity)
      rule(at, colour);
  }
  for (const i of index.module.notes) {
    const t = trace.t[i] as number;
    if (trace.node[i] !== -1 || !isSeen(t)) continue;
    ctx.fillStyle = palette.ink;
    ctx.beginPath();
    noteShape(ctx, g.x(t), g.top + 7);
    ctx.fill();
  }
}

/** The largest drift in the window, as a number on its lane. */
export function drawPeak(ctx: Ctx, { index }: Loaded, g: Geometry, palette: Palette): void {
  const peaks = index.story.flatMap(({ peak }) =>
    peak !== null && peak.t >= g.from && peak.t <= g.to ? [peak] : [],
  );
  const [peak] = peaks.sort((a, b) => b.versions - a.versions);
  if (peak === undefined || g.y(peak.n) < g.top || g.y(peak.n) > g.bottom) return;
  const text = peakText(peak.versions);
  ctx.font = font(11, 600);
  const width = ctx.measureText(text).width + 8;
  // Clear of the marks, and of the label of a node that was down: above it, or in a narrow lane
  // after it.
  const rise = Math.min(21, g.laneHeight / 2 - 7);
  const wasDown = index.timeline.spans.some(({ n, from }) => n === peak.n && from < peak.t);
  const isAfter = g.x(peak.t) - width - 4 < g.left || (wasDown && rise < 14);
  const x = isAfter ? Math.min(g.x(peak.t) + 8, g.right - width) : g.x(peak.t) - width - 4;
  const y = g.y(peak.n) - rise;
  ctx.fillStyle = palette.panel;
  ctx.fillRect(x, y - 7.5, width, 15);
  ctx.fillStyle = palette.commit;
  ctx.textAlign = "left";
  ctx.textBaseline = "middle";
  ctx.fillText(text, x + 4, y + 0.5);
}

/** Two rows in which no text lies over another. */
class Captions {
  readonly #ctx: Ctx;
  readonly #g: Geometry;
  readonly #taken: { row: number; left: number; right: number }[] = [];

  constructor(ctx: Ctx, g: Geometry) {
    this.#ctx = ctx;
    this.#g = g;
  }

  y(row: number): number {
    return axisHeight + (row + 0.4) * captionRow;
  }

  claim(row: number, left: number, width: number): boolean {
    const right = left + width;
    if (this.#taken.some((one) => one.row === row && one.left < right && one.right > left))
      return false;
    this.#taken.push({ row, left, right });
    return true;
  }

  /** Writes the first of `texts` that fits, beginning `gap` after `t`, or else ending before it. */
  put(t: number, texts: readonly string[], colour: string, gap = 0, most = Infinity): boolean {
    const [ctx, g] = [this.#ctx, this.#g];
    ctx.font = font(11, 600);
    for (const text of texts) {
      const { width } = ctx.measureText(text);
      const after = g.x(t) + gap;
      const before = g.x(t) - gap - width - 8;
      const left = after + width <= g.right ? after : before >= 0 ? before + 6 : g.right - width;
      if (width > most || left < 0) continue;
      const row = [1, 0].find((one) => this.claim(one, left, width + (left < after ? 0 : 8)));
      if (row === undefined) continue;
      ctx.fillStyle = colour;
      ctx.textAlign = "left";
      ctx.textBaseline = "middle";
      ctx.fillText(text, left, this.y(row));
      return true;
    }
    return false;
  }
}
