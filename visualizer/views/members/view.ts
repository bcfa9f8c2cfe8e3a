/**
 * The Membership view: a matrix in which each cell shows what one node (the observer, a row) believes about another (the subject,
 * a column), such as alive, suspect or down.
 */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { wrapped } from "../../../sim/picture/svg.ts";
import type { Ctx, Size } from "../../draw/ctx.ts";
import { fitText } from "../../draw/labels.ts";
import { font, type Palette } from "../../draw/palette.ts";
import { hatch, sickGlyph, stateGlyph } from "../../draw/shapes.ts";
import { formatDuration, formatTime } from "../../model/format.ts";
import { type Standing, standings } from "../../model/kinds.ts";
import { aliveFromStart, maxMatrixNodes, stateOf } from "../../model/members.ts";
import { conditionText, sicknessAt, statusesAt } from "../../model/timeline.ts";
import { nodeName } from "../../model/trace.ts";
import { failureReportReason } from "../../model/words/describe.ts";
import { CanvasView } from "../canvas-view.ts";
import type { Actions, Scene } from "../view.ts";

interface Grid {
  readonly left: number;
  readonly top: number;
  readonly cell: number;
  readonly count: number;
}

const maxCell = 104;
/** The cell sizes, in pixels, from which a cell shows a symbol, also the incarnation number, and also the state's name. */
const glyphCell = 13;
const textCell = 34;
const wordCell = 66;
const head = 52;

export class MembersView extends CanvasView {
  #grid: Grid | null = null;
  #hovered: readonly [observer: number, subject: number] | null = null;

  constructor(actions: Actions) {
    super(actions, "members", "Membership matrix: what each node believes of each other");
    this.root.addEventListener("pointermove", (event) => this.#hover(event));
    this.root.addEventListener("pointerleave", () => this.#setHovered(null, 0, 0));
    this.root.addEventListener("click", (event) => this.#click(event));
  }

  protected baseKey({ loaded, state }: Scene): readonly unknown[] {
    return [loaded, state.event, state.observer, state.selection];
  }

  protected drawBase(ctx: Ctx, size: Size, scene: Scene): void {
    const { loaded, state, palette } = scene;
    ctx.fillStyle = palette.panel;
    ctx.fillRect(0, 0, size.width, size.height);
    const count = Math.min(loaded.lanes.length, maxMatrixNodes);
    ctx.font = font(12, 600);
    const names = loaded.lanes.map((n) => loaded.names[n] ?? "");
    const widest = names.reduce((most, name) => Math.max(most, ctx.measureText(name).width), 0);
    const left = Math.min(120, widest + 34);
    const room = Math.min(size.width - left - 16, size.height - head - 34);
    const cell = Math.max(room / Math.max(1, count), 0.25);
    const g: Grid = { left, top: head, cell: Math.min(maxCell, cell), count };
    this.#grid = g;
    loaded.members.moveTo(state.event);
    drawCells(ctx, scene, g);
    drawNames(ctx, scene, g, names);
    drawFrame(ctx, scene, g);
    drawSickness(ctx, scene, g);
    drawLegend(ctx, scene, g, size, palette);
  }

  protected drawOverlay(ctx: Ctx, _size: Size, { palette }: Scene): void {
    const g = this.#grid;
    if (g === null || this.#hovered === null) return;
    const [observer, subject] = this.#hovered;
    ctx.strokeStyle = palette.ink;
    ctx.lineWidth = 1.5;
    ctx.strokeRect(g.left + subject * g.cell, g.top + observer * g.cell, g.cell, g.cell);
    ctx.globalAlpha = 0.06;
    ctx.fillStyle = palette.ink;
    ctx.fillRect(g.left, g.top + observer * g.cell, g.count * g.cell, g.cell);
    ctx.fillRect(g.left + subject * g.cell, g.top, g.cell, g.count * g.cell);
    ctx.globalAlpha = 1;
  }

  #at(event: MouseEvent): { lane: readonly [number, number]; x: number; y: number } {
    const box = this.root.getBoundingClientRect();
    const [x, y] = [event.clientX - box.left, event.clientY - box.top];
    const g = this.#grid;
    if (g === null) return { lane: [-1, -1], x, y };
    const place = (at: number): number => {
      const lane = Math.floor(at / g.cell);
      return lane >= 0 && lane < g.count ? lane : -1;
    };
    return { lane: [place(y - g.top), place(x - g.left)], x, y };
  }

  #hover(event: PointerEvent): void {
    const { lane, x, y } = this.#at(event);
    this.#setHovered(lane[0] < 0 || lane[1] < 0 ? null : lane, x, y);
  }

  #setHovered(lane: readonly [number, number] | null, x: number, y: number): void {
    const { scene } = this;
    this.tip(x, y, lane === null || scene === null ? null : tipLines(scene, lane));
    this.#hovered = lane;
    this.drawSoon();
  }

  #click(event: MouseEvent): void {
    const { scene } = this;
    if (scene === null) return;
    const { loaded } = scene;
    const { lane } = this.#at(event);
    const [observer, subject] = [loaded.lanes[lane[0]], loaded.lanes[lane[1]]];
    if (observer === undefined && subject === undefined) this.actions.select(null);
    else if (observer === undefined) this.actions.select({ type: "node", n: subject as number });
    else if (subject === undefined) this.actions.set({ observer });
    else {
      const last =
        failureReportOf(scene, observer, subject) ??
        (loaded.members.last[observer * loaded.members.nodes + subject] as number);
      if (last >= 0) this.actions.select({ type: "event", event: last });
    }
  }
}

function failureReportOf(
  { loaded, state }: Scene,
  observer: number,
  subject: number,
): number | undefined {
  return loaded.silences.at(observer, state.event).get(subject);
}

function standingOf(scene: Scene, observer: number, subject: number): Standing {
  if (failureReportOf(scene, observer, subject) !== undefined) return "silent";
  const { trace, members } = scene.loaded;
  const event = members.last[observer * members.nodes + subject] as number;
  return stateOf(trace, event);
}

/** Backgrounds in runs of equal states, then glyphs and incarnations where they fit. */
function drawCells(ctx: Ctx, scene: Scene, g: Grid): void {
  const { loaded, palette } = scene;
  const { lanes } = loaded;
  const gap = g.cell > 6 ? 1.5 : 0;
  const runs = new Map<Standing, [number, number, number][]>();
  // Where cells are smaller than pixels every k-th observer and subject stands for its neighbours.
  const stride = Math.max(1, Math.floor(1 / g.cell));
  for (let row = 0; row < g.count; row += stride) {
    const observer = lanes[row] as number;
    let start = 0;
    let before: Standing | null = null;
    for (let column = 0; column <= g.count; column += stride) {
      const name = column >= g.count ? null : standingOf(scene, observer, lanes[column] as number);
      const next = column === row ? null : name;
      if (next === before && g.cell <= 6) continue;
      if (before !== null) {
        getOrAdd(runs, before, () => []).push([row, start, column]);
      }
      start = column;
      before = next;
    }
  }
  for (const [name, list] of runs) {
    ctx.fillStyle = palette.states[name];
    ctx.globalAlpha =
      g.cell < glyphCell ? (name === "alive" ? 0.4 : 0.95) : name === "unknown" ? 0.35 : 0.16;
    ctx.beginPath();
    for (const [row, from, to] of list)
      ctx.rect(
        g.left + from * g.cell + gap / 2,
        g.top + row * g.cell + gap / 2,
        (to - from) * g.cell - gap,
        g.cell * stride - gap,
      );
    ctx.fill();
  }
  ctx.globalAlpha = 1;
  if (g.cell >= glyphCell) drawGlyphs(ctx, scene, g);
}

function drawGlyphs(ctx: Ctx, scene: Scene, g: Grid): void {
  const { loaded, palette } = scene;
  const { lanes, trace, members } = loaded;
  const numbers = g.cell >= textCell;
  const words = g.cell >= wordCell;
  for (let row = 0; row < g.count; row++)
    for (let column = 0; column < g.count; column++) {
      if (row === column) continue;
      const [observer, subject] = [lanes[row] as number, lanes[column] as number];
      const x = g.left + (column + 0.5) * g.cell;
      const y = g.top + (row + 0.5) * g.cell;
      const r = Math.min(9, g.cell * 0.22);
      const name = standingOf(scene, observer, subject);
      stateGlyph(ctx, name, x, y - (words ? 16 : numbers ? 6 : 0), r, palette);
      const event = members.last[observer * members.nodes + subject] as number;
      if (!numbers || (event < 0 && !(words && name === "silent"))) continue;
      ctx.fillStyle = palette.soft;
      ctx.font = font(10.5);
      ctx.textAlign = "center";
      ctx.textBaseline = "middle";
      if (!words) ctx.fillText(String(trace.value[event]), x, y + 10);
      else {
        ctx.fillStyle = palette.ink;
        ctx.fillText(name, x, y + 6);
        ctx.fillStyle = palette.soft;
        const detail =
          name === "silent" ? `(${stateOf(trace, event)})` : `inc ${trace.value[event]}`;
        ctx.fillText(detail, x, y + 21);
      }
    }
}

function drawNames(
  ctx: Ctx,
  { loaded, state, palette }: Scene,
  g: Grid,
  names: readonly string[],
): void {
  if (g.cell < 10) return;
  ctx.textBaseline = "middle";
  for (const [lane, n] of loaded.lanes.slice(0, g.count).entries()) {
    const middle = (lane + 0.5) * g.cell;
    const chosen = state.selection?.type === "node" && state.selection.n === n;
    ctx.font = font(Math.min(12, g.cell), 600);
    ctx.fillStyle = n === state.observer ? palette.copper : chosen ? palette.accent : palette.ink;
    ctx.textAlign = "right";
    const name = names[lane] ?? "";
    const eye = n === state.observer ? "◉ " : "";
    const room = g.left - 12 - ctx.measureText(eye).width;
    ctx.fillText(`${eye}${fitText(ctx, name, room)}`, g.left - 8, g.top + middle);
    if (g.cell < 22) continue;
    ctx.textAlign = "center";
    ctx.fillText(fitText(ctx, name, g.cell - 4), g.left + middle, g.top - 12);
  }
}

/** The diagonal, and the rows and columns of nodes that are not running. */
function drawFrame(ctx: Ctx, { loaded, state, palette }: Scene, g: Grid): void {
  const statuses = statusesAt(loaded.index.timeline, loaded.trace.nodes.length, state.t);
  const width = g.count * g.cell;
  ctx.globalAlpha = 0.5;
  ctx.fillStyle = palette.lane;
  for (let lane = 0; lane < g.count; lane++)
    ctx.fillRect(g.left + lane * g.cell, g.top + lane * g.cell, g.cell, g.cell);
  ctx.globalAlpha = 1;
  for (const [lane, n] of loaded.lanes.slice(0, g.count).entries()) {
    const status = statuses[n];
    if (status === "up" || g.cell < 4) continue;
    const y = g.top + lane * g.cell;
    hatch(
      ctx,
      g.left,
      y,
      width,
      g.cell,
      status === "crashed" ? palette.drop : palette.soft,
      status === "paused" ? -1 : 1,
      9,
    );
    ctx.strokeStyle = status === "crashed" ? palette.drop : palette.soft;
    ctx.lineWidth = 1;
    ctx.strokeRect(g.left + lane * g.cell + 0.5, g.top + 0.5, g.cell - 1, width - 1);
  }
}

/** A sick node answers pings, so the others consider it alive. Its column is framed, and its own cell says why. */
function drawSickness(ctx: Ctx, { loaded, state, palette }: Scene, g: Grid): void {
  for (const [lane, n] of loaded.lanes.slice(0, g.count).entries()) {
    const sickness = sicknessAt(loaded.index.timeline, n, state.t);
    if (sickness === "") continue;
    const [x, y] = [g.left + (lane + 0.5) * g.cell, g.top + (lane + 0.5) * g.cell];
    const hasWords = g.cell >= wordCell;
    ctx.strokeStyle = palette.sick;
    ctx.lineWidth = 2;
    ctx.strokeRect(x - g.cell / 2, g.top, g.cell, g.count * g.cell);
    sickGlyph(ctx, x, y - (hasWords ? 20 : 0), Math.min(7, g.cell * 0.3), palette);
    if (!hasWords) continue;
    ctx.font = font(10.5);
    ctx.textAlign = "center";
    ctx.textBaseline = "middle";
    const lines = wrapped(`sick: ${sickness}`, g.cell - 6, 10.5);
    for (const [i, line] of lines.slice(0, 3).entries())
      ctx.fillText(i === 2 && lines.length > 3 ? `${line}…` : line, x, y - 3 + 12 * i);
  }
}

function drawLegend(ctx: Ctx, scene: Scene, g: Grid, size: Size, palette: Palette): void {
  const counts = new Map<Standing, number>();
  const stride = Math.max(1, Math.floor(g.count / 400));
  const { lanes, index } = scene.loaded;
  for (let row = 0; row < g.count; row += stride)
    for (let column = 0; column < g.count; column += stride) {
      const observer = lanes[row] as number;
      if (row === column || index.told[observer] !== 1) continue;
      const name = standingOf(scene, observer, lanes[column] as number);
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
  const y = Math.min(size.height - 12, g.top + g.count * g.cell + 20);
  let x = g.left + 6;
  ctx.font = font(11);
  ctx.textAlign = "left";
  ctx.textBaseline = "middle";
  for (const name of standings) {
    const count = (counts.get(name) ?? 0) * stride * stride;
    if (count === 0) continue;
    stateGlyph(ctx, name, x, y, 4.5, palette);
    const text = `${stride > 1 ? "about " : ""}${count} ${name}`;
    ctx.fillStyle = palette.soft;
    ctx.fillText(text, x + 10, y);
    x += ctx.measureText(text).width + 30;
  }
  ctx.fillStyle = palette.soft;
  const drawn = Math.ceil(g.count / Math.max(1, Math.floor(1 / g.cell)));
  if (drawn < lanes.length) ctx.fillText(`${drawn} of ${lanes.length} nodes shown`, g.left, 28);
  ctx.fillText(
    `${scene.inPrint ? `at ${formatTime(scene.state.t)}: ` : ""}each row is one node's view`,
    g.left,
    14,
  );
}

function tipLines(scene: Scene, [row, column]: readonly [number, number]): string[] {
  const { loaded, state } = scene;
  const { trace, members, lanes } = loaded;
  const { timeline } = loaded.index;
  const [observer, subject] = [lanes[row] as number, lanes[column] as number];
  if (row === column)
    return [nodeName(trace, observer), conditionText(timeline, observer, state.t)];
  const event = members.last[observer * members.nodes + subject] as number;
  const title = `${nodeName(trace, observer)} about ${nodeName(trace, subject)}`;
  const failureReport = failureReportOf(scene, observer, subject);
  const since = (i: number): string => `for ${formatDuration(state.t - (trace.t[i] as number))}`;
  const sickness = sicknessAt(timeline, subject, state.t);
  const remarks = [
    ...(failureReport === undefined
      ? []
      : [`silent ${since(failureReport)}: ${failureReportReason(trace, failureReport)}`]),
    ...(sickness === "" ? [] : [`in truth it is sick: ${sickness}`]),
  ];
  if (event === aliveFromStart) return [title, "alive, since the run began", ...remarks];
  if (loaded.index.told[observer] !== 1) return [title, "its view is not in this trace"];
  if (event < 0) return [title, "has not heard of it"];
  return [
    title,
    `${stateOf(trace, event)}, incarnation ${trace.value[event]}`,
    since(event),
    ...remarks,
  ];
}
