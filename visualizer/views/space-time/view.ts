/**
 * Space-time view: one lane per node, time from left to right, messages as lines from send to
 * receive.
 */
import type { AppState } from "../../app/state.ts";
import type { Ctx, Size } from "../../draw/ctx.ts";
import { drawLegend, type LegendItem, legendRow, legendRows } from "../../draw/legend.ts";
import { font } from "../../draw/palette.ts";
import { circle, clipTo, strokeLine } from "../../draw/shapes.ts";
import { buildCone, type Cone, outcomesOf } from "../../model/causality.ts";
import { fieldsOf, titleOf } from "../../model/words/describe.ts";
import { formatTime } from "../../model/format.ts";
import { Kind } from "../../model/kinds.ts";
import { isMessage } from "../../model/trace.ts";
import { CanvasView } from "../canvas-view.ts";
import { attachGestures } from "../time-gestures.ts";
import type { Actions, Scene } from "../view.ts";
import { type Detail, detailOf } from "./detail.ts";
import { drawLabels } from "./draw-labels.ts";
import { drawLanes, gutterOf } from "./draw-lanes.ts";
import { drawMarks, markRise, sortOf } from "./draw-marks.ts";
import { drawMessages, lineOf } from "./draw-messages.ts";
import { drawCaptions, drawPeak } from "./draw-story.ts";
import { axisHeight, Geometry, lanesTop } from "./geometry.ts";
import { legendOf } from "./legend.ts";
import { omissionsOf } from "./omissions.ts";
import { pick } from "./pick.ts";

export class SpaceTimeView extends CanvasView {
  #geometry: Geometry | null = null;
  #detail: Detail | null = null;
  #hovered = -1;
  #cone: Cone | null = null;
  #gutter = { trace: null as unknown, width: 60 };

  constructor(actions: Actions) {
    super(
      actions,
      "spacetime",
      "Space-time diagram: a lane for each node, time from left to right",
    );
    attachGestures(this.root, {
      area: () => this.#geometry,
      zoom: (from, to) => actions.zoom(from, to),
      hover: (x, y) => this.#hover(x, y),
      leave: () => this.#hover(-1, -1),
      click: (x, y) => this.#click(x, y),
      scroll: (dy) => this.#scrollBy(dy),
    });
  }

  override update(scene: Scene): void {
    if (scene.loaded !== this.scene?.loaded) {
      this.#hovered = -1;
      this.#cone = null;
    }
    super.update(scene);
  }

  protected baseKey({ loaded, state }: Scene): readonly unknown[] {
    return [loaded, state.from, state.to, state.planes, state.scroll];
  }

  protected drawBase(ctx: Ctx, size: Size, scene: Scene): void {
    const { loaded, palette } = scene;
    const g = geometryOf(scene, size, this.#gutterOf(ctx, scene));
    const detail = this.#detailOf(scene);
    const { first, last } = detail.messages;
    this.#geometry = g;
    this.#detail = detail;
    // Read by the tests, and by the bench of the drawing speed.
    this.root.dataset["messages"] = detail.opacity > 0 ? "shown" : "hidden";
    this.root.dataset["marks"] = String(last - first);
    drawLanes(ctx, size, loaded, g, palette, detail.opacity);
    ctx.save();
    clipTo(ctx, g.left, g.top - 4, g.right - g.left, g.bottom - g.top + 8);
    drawMessages(ctx, loaded, detail, g, palette);
    drawMarks(ctx, loaded, detail, g, palette);
    drawPeak(ctx, loaded, g, palette);
    ctx.restore();
    drawLabels(ctx, loaded, detail, g, palette);
    drawCaptions(ctx, loaded, g, palette);
    if (scene.inPrint) return;
    const hint = omissionsOf(scene, detail, g).join(" · ");
    ctx.font = font(11);
    ctx.fillStyle = palette.soft;
    ctx.textAlign = "right";
    ctx.textBaseline = "middle";
    ctx.fillText(hint, g.right, g.bottom + 5 + legendRow / 2);
    const rows = legendRows(
      ctx,
      legendOf(scene, detail),
      g.right - ctx.measureText(hint).width - 20,
    );
    const shown = rows.slice(0, legendLines(scene));
    const more = rows.flat().length - shown.flat().length;
    const end = shown.at(-1)?.at(-1);
    if (more > 0 && end !== undefined) end.item = [`+${more + 1}`, () => {}];
    drawLegend(ctx, shown, 10, g.bottom + 5, palette);
  }

  protected override figureHeight(width: number, { loaded }: Scene): number {
    const { length } = loaded.lanes;
    // The calls and notes of a module need room between the lanes.
    const lane =
      loaded.trace.header.module === "none"
        ? Math.min(44, (width * 0.5) / length)
        : Math.min(100, 450 / length);
    return lanesTop + 6 + Math.min(960, length * Math.max(14, lane));
  }

  protected override figureOmissions(size: Size, scene: Scene): string[] {
    return omissionsOf(scene, this.#detailOf(scene), geometryOf(scene, size, 0));
  }

  protected override figureLegend(_size: Size, scene: Scene): LegendItem[] {
    return legendOf(scene, this.#detailOf(scene));
  }

  /** Uses the on-screen width, so that an exported figure shows what was visible. */
  #detailOf({ loaded, state }: Scene): Detail {
    return detailOf(loaded, state, this.size.width);
  }

  #gutterOf(ctx: Ctx, { loaded }: Scene): number {
    if (this.#gutter.trace === loaded.trace) return this.#gutter.width;
    this.#gutter = { trace: loaded.trace, width: gutterOf(ctx, loaded) };
    return this.#gutter.width;
  }

  protected drawOverlay(ctx: Ctx, size: Size, scene: Scene): void {
    const g = this.#geometry;
    if (g === null) return;
    ctx.save();
    clipTo(ctx, g.left, 0, g.right - g.left, size.height);
    this.#drawLoop(ctx, g, scene);
    this.#drawSelection(ctx, g, scene);
    if (this.#hovered >= 0) this.#highlight(ctx, g, scene, this.#hovered, scene.palette.ink, 2);
    ctx.restore();
    drawCursor(ctx, g, scene);
  }

  #drawLoop(ctx: Ctx, g: Geometry, { state, palette }: Scene): void {
    if (state.loop === null) return;
    const [from, to] = state.loop;
    ctx.fillStyle = palette.accent;
    ctx.globalAlpha = 0.08;
    ctx.fillRect(g.x(from), 0, g.x(to) - g.x(from), g.bottom);
    ctx.globalAlpha = 1;
  }

  #drawSelection(ctx: Ctx, g: Geometry, scene: Scene): void {
    const { selection } = scene.state;
    if (selection?.type === "node") {
      ctx.fillStyle = scene.palette.accent;
      ctx.globalAlpha = 0.1;
      ctx.fillRect(g.left, g.y(selection.n) - g.laneHeight / 2, g.right - g.left, g.laneHeight);
      ctx.globalAlpha = 1;
    }
    if (selection?.type !== "event" || selection.event >= scene.loaded.trace.count) return;
    this.#drawCone(ctx, g, scene, selection.event);
    this.#highlight(ctx, g, scene, selection.event, scene.palette.accent, 3);
  }

  /** The event's causal past (accent) and future (copper), lane by lane. */
  #drawCone(ctx: Ctx, g: Geometry, { loaded, palette }: Scene, event: number): void {
    const { trace } = loaded;
    if (this.#cone?.event !== event) this.#cone = buildCone(trace, event);
    const { past, future } = this.#cone;
    const half = Math.min(g.laneHeight / 2, 48);
    for (const n of loaded.lanes) {
      const y = g.y(n);
      const last = past[n] as number;
      const next = future[n] as number;
      ctx.globalAlpha = palette.dark ? 0.16 : 0.12;
      if (last >= 0) {
        ctx.fillStyle = palette.accent;
        const x = Math.min(g.right, g.x(trace.t[last] as number));
        if (x > g.left) ctx.fillRect(g.left, y - half, x - g.left, half * 2);
      }
      if (next < trace.count) {
        ctx.fillStyle = palette.copper;
        const x = Math.max(g.left, g.x(trace.t[next] as number));
        if (x < g.right) ctx.fillRect(x, y - half, g.right - x, half * 2);
      }
    }
    ctx.globalAlpha = 1;
  }

  #highlight(
    ctx: Ctx,
    g: Geometry,
    scene: Scene,
    event: number,
    colour: string,
    width: number,
  ): void {
    const { loaded } = scene;
    const { trace } = loaded;
    const kind = trace.kind[event] as number;
    ctx.strokeStyle = colour;
    ctx.lineWidth = width;
    if (isMessage(kind)) {
      const ends = kind === Kind.send ? outcomesOf(trace, event) : [event];
      ctx.beginPath();
      for (const end of ends) {
        const line = lineOf(loaded, end, g);
        if (line === null) continue;
        ctx.moveTo(line.x0, line.y0);
        ctx.lineTo(line.x1, line.y1);
      }
      ctx.stroke();
    }
    const n = trace.node[event] as number;
    const x = g.x(trace.t[event] as number);
    if (n < 0) {
      strokeLine(ctx, [x, g.top], [x, g.bottom]);
      return;
    }
    ctx.fillStyle = scene.palette.panel;
    ctx.beginPath();
    // A drop is seen where its line is cut, not on a lane.
    const line = kind === Kind.drop ? lineOf(loaded, event, g) : null;
    if (line === null) circle(ctx, x, g.y(n) - markRise(sortOf(trace, event), g), 8);
    else circle(ctx, line.x1, line.y1, 8);
    ctx.lineWidth = 2;
    ctx.stroke();
  }

  #hover(x: number, y: number): void {
    const { scene } = this;
    const g = this.#geometry;
    const detail = this.#detail;
    let event = -1;
    if (scene !== null && g !== null && detail !== null && x >= g.left && y >= axisHeight)
      event = pick(scene.loaded, detail, g, x, y);
    this.tip(x, y, scene !== null && event >= 0 ? tipLines(scene, event) : null);
    this.root.style.setProperty("cursor", event >= 0 ? "pointer" : "");
    if (event === this.#hovered) return;
    this.#hovered = event;
    this.drawSoon();
  }

  #click(x: number, y: number): void {
    const { scene } = this;
    const g = this.#geometry;
    const detail = this.#detail;
    if (scene === null || g === null || detail === null) return;
    if (x < g.left) {
      const n = scene.loaded.lanes[g.laneAt(y)];
      if (n !== undefined && y > g.top) this.actions.select({ type: "node", n });
      return;
    }
    const event = y < axisHeight ? -1 : pick(scene.loaded, detail, g, x, y);
    if (event >= 0) this.actions.select({ type: "event", event });
    else this.actions.moveTo(g.t(x));
  }

  scrollLanes(by: number): void {
    this.#scrollBy(by * (this.#geometry?.laneHeight ?? 0));
  }

  #scrollBy(dy: number): boolean {
    const g = this.#geometry;
    if (g === null || g.maxScroll === 0) return false;
    this.actions.scroll(dy / g.laneHeight, g.maxScroll / g.laneHeight);
    return true;
  }
}

/** A figure cannot scroll, so its lanes are as thin as it takes to show them all. */
function geometryOf(scene: Scene, size: Size, gutter: number): Geometry {
  const { loaded, state, inPrint } = scene;
  if (inPrint) return new Geometry(loaded, state, size, gutter, 6, 0);
  return new Geometry(loaded, state, size, gutter, legendLines(scene) * legendRow + 8);
}

function legendLines({ loaded }: Scene): number {
  return loaded.trace.header.module === "none" ? 1 : 2;
}

export function tipLines({ loaded }: Scene, event: number): string[] {
  const fields = fieldsOf(loaded.trace, event, loaded.rows).slice(0, 6);
  return [
    titleOf(loaded.trace, event),
    ...fields.map(({ name, value }) => `${name} ${value.split("\n")[0]}`),
  ];
}

/** The time cursor: a line through all lanes with its time on the axis. */
function drawCursor(ctx: Ctx, g: Geometry, { state, palette }: Scene): void {
  const x = g.x(state.t);
  if (x < g.left - 1 || x > g.right + 1) return;
  ctx.strokeStyle = palette.accent;
  ctx.lineWidth = 1.5;
  strokeLine(ctx, [x, axisHeight - 6], [x, g.bottom]);
  const text = formatTime(state.t, cursorResolution(g));
  ctx.font = font(11, 600);
  const width = ctx.measureText(text).width + 12;
  const left = Math.min(g.right - width, Math.max(g.left, x - width / 2));
  ctx.fillStyle = palette.accent;
  ctx.fillRect(left, 3, width, 18);
  ctx.fillStyle = palette.panel;
  ctx.textAlign = "center";
  ctx.textBaseline = "middle";
  ctx.fillText(text, left + width / 2, 12.5);
}

/** Microseconds are shown only when zoomed in far enough. */
function cursorResolution(g: Pick<Geometry, "resolution">): AppState["t"] {
  return g.resolution < 50 ? 1 : 1000;
}
