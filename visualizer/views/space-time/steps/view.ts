/** The view by steps: a space-time diagram with a column for each step (a node's handling of one input), whatever its time. */
import type { Ctx, Size } from "../../../draw/ctx.ts";
import { type Figure, type FigureWidth, figureWidths, stacked } from "../../../draw/figure.ts";
import { drawLegend, type LegendItem, legendRow, legendRows } from "../../../draw/legend.ts";
import { font } from "../../../draw/palette.ts";
import { clipTo } from "../../../draw/shapes.ts";
import { Kind } from "../../../model/kinds.ts";
import { isMessage } from "../../../model/trace.ts";
import { h } from "../../../ui/dom.ts";
import { CanvasView } from "../../canvas-view.ts";
import { attachGestures } from "../../time-gestures.ts";
import type { Actions, Scene } from "../../view.ts";
import { distanceTo } from "../pick.ts";
import { tipLines } from "../view.ts";
import { minTextZoom } from "./cards.ts";
import type { StepGeometry } from "./geometry.ts";
import { stepLegend, stepOmissions } from "./legend.ts";
import { noticeRow, noticeY } from "./notices.ts";
import { drawPicture, layOut, type Picture } from "./picture.ts";

const legendLines = 2;
const reachPx = 6;
/** The least zoom at which text is 7 points high in print. */
const figureZoom = 1.001;

export class StepsView extends CanvasView {
  #picture: Picture | null = null;
  #hovered = -1;

  constructor(actions: Actions) {
    super(actions, "spacetime", "Space-time diagram: a lane for each node, a column for each step");
    // Gestures work on places, not times, so that the picture follows the pointer evenly.
    attachGestures(this.root, {
      area: () => {
        const g = this.#picture?.g;
        return g
          ? { left: g.left, right: g.right, from: g.start, to: g.end, t: (x) => g.placeAt(x) }
          : null;
      },
      zoom: (from, to) => {
        if (this.#picture !== null) actions.zoom(...this.#picture.g.axis.window(from, to));
      },
      hover: (x, y) => this.#hover(x, y),
      leave: () => this.#hover(-1, -1),
      click: (x, y) => this.#click(x, y),
      scroll: (dy) => this.scrollLanes(dy / (this.#picture?.g.laneHeight ?? 1)),
    });
  }

  protected baseKey({ loaded, state }: Scene): readonly unknown[] {
    return [loaded, state.axis, state.from, state.to, state.planes, state.scroll];
  }

  protected drawBase(ctx: Ctx, size: Size, scene: Scene): void {
    const below = scene.inPrint ? 0 : legendLines * legendRow + 4;
    const picture = layOut(ctx, size, scene, below);
    if (!scene.inPrint) this.#keepReadable(scene, picture.g);
    drawPicture(ctx, size, scene, picture);
    if (scene.inPrint) return;
    this.#picture = picture;
    this.#hovered = -1;
    // Read by the tests.
    this.root.dataset["steps"] = String(picture.cards.size);
    const hint = stepOmissions(scene, picture).join(" · ");
    const rows = legendRows(ctx, stepLegend(scene, picture), size.width - 20);
    drawLegend(
      ctx,
      rows.slice(0, hint === "" ? legendLines : 1),
      10,
      size.height - below,
      scene.palette,
    );
    ctx.font = font(11, 600);
    ctx.fillStyle = scene.palette.ink;
    ctx.fillText(hint, 10, size.height - below + 1.5 * legendRow);
  }

  /** If the view has lost so much width that its cards would turn into dots, it shows fewer steps instead. */
  #keepReadable({ state }: Scene, g: StepGeometry): void {
    const before = this.#picture?.g;
    if (before?.axis !== g.axis || before.start !== g.start || before.end !== g.end) return;
    if (before.zoom < minTextZoom || g.zoom >= minTextZoom) return;
    const length = (g.right - g.left) / before.zoom;
    const centre = g.axis.columnOf(state.event)?.place ?? g.end;
    const end = Math.min(g.end, Math.max(g.start + length, centre + length / 2));
    this.actions.zoom(...g.axis.window(end - length, end));
  }

  /** A figure is narrower than the page. If the page shows the states, the figure takes as many rows as they need. */
  protected override figureOf(scene: Scene, kind: FigureWidth): Figure {
    const g = this.#picture?.g;
    if (g === undefined || g.zoom < minTextZoom) return super.figureOf(scene, kind);
    const room = (figureWidths[kind] - g.left - 8) / figureZoom;
    const rows = splitIntoRows(g, room).map(([start, end]) => {
      const [from, to] = g.axis.window(start, end);
      return super.figureOf({ ...scene, state: { ...scene.state, from, to } }, kind);
    });
    const omissions = this.figureOmissions(this.size, { ...scene, inPrint: true });
    return { ...stacked(rows), omissions };
  }

  protected override figureHeight(_width: number, { loaded }: Scene): number {
    return 140 + Math.min(800, 130 * loaded.lanes.length);
  }

  protected override figureLegend(size: Size, scene: Scene): LegendItem[] {
    return stepLegend(scene, figureLayout(size, scene));
  }

  protected override figureOmissions(size: Size, scene: Scene): string[] {
    return stepOmissions(scene, figureLayout(size, scene));
  }

  protected drawOverlay(ctx: Ctx, _size: Size, { loaded, state, palette }: Scene): void {
    if (this.#picture === null) return;
    const { g, cards, arrows } = this.#picture;
    const { selection, loop } = state;
    clipTo(ctx, g.left, g.top, g.right - g.left, g.bottom - g.top);
    ctx.strokeStyle = palette.accent;
    ctx.fillStyle = palette.accent;
    ctx.lineWidth = 3;
    ctx.beginPath();
    for (const event of [this.#hovered, selection?.type === "event" ? selection.event : -1]) {
      const column = g.axis.columnOf(event);
      if (column === undefined) continue;
      const card = cards.get(column);
      if (card)
        ctx.rect(card.x - card.dx - 2, card.y - card.dy - 2, 2 * card.dx + 4, 2 * card.dy + 4);
      for (const { x0, y0, x1, y1 } of arrows.filter(
        ({ send, end }) => send === event || end === event,
      )) {
        ctx.moveTo(x0, y0);
        ctx.lineTo(x1, y1);
      }
    }
    ctx.stroke();
    // The cursor is a pale band, since a line would strike through the text of its step.
    const isOnEvent =
      loaded.trace.t[state.event] === state.t && loaded.trace.kind[state.event] !== Kind.drop;
    const column = isOnEvent ? g.axis.columnOf(state.event) : undefined;
    const x = column === undefined ? g.x(state.t) : g.xOf(column);
    ctx.fillRect(x - 6, g.bottom - 3, 12, 3);
    ctx.globalAlpha = 0.1;
    ctx.fillRect(x - 6, g.top, 12, g.bottom - g.top);
    if (loop !== null)
      ctx.fillRect(g.x(loop[0]), g.top, g.x(loop[1]) - g.x(loop[0]), g.bottom - g.top);
    if (selection?.type === "node")
      ctx.fillRect(g.left, g.y(selection.n) - g.laneHeight / 2, g.right - g.left, g.laneHeight);
  }

  scrollLanes(by: number): boolean {
    const g = this.#picture?.g;
    if (g === undefined || g.maxScroll === 0) return false;
    this.actions.scroll(by, g.maxScroll / g.laneHeight);
    return true;
  }

  /** The event under the pointer; −1 for none. */
  #pick(x: number, y: number): number {
    if (this.#picture === null || this.scene === null) return -1;
    const { g, cards, arrows, notices, columns } = this.#picture;
    const { trace } = this.scene.loaded;
    if (x < g.left || y > g.bottom) return -1;
    if (y < g.top)
      return (
        notices.find(
          (one) =>
            x >= one.left && x <= one.right && Math.abs(noticeY(one, g) + 4 - y) <= noticeRow / 2,
        )?.event ?? -1
      );
    for (const [{ events }, card] of cards)
      if (Math.abs(card.x - x) <= card.dx + 2 && Math.abs(card.y - y) <= card.dy + 2)
        return (
          events.findLast(
            (i) => !isMessage(trace.kind[i] as number) && trace.kind[i] !== Kind.answer,
          ) ?? events[0]
        );
    let best =
      columns.find((one) => one.n < 0 && Math.abs(g.xOf(one) - x) < reachPx)?.events[0] ?? -1;
    let nearest = reachPx;
    for (const arrow of arrows) {
      const { d } = distanceTo(arrow, x, y);
      if (d < nearest) [nearest, best] = [d, Math.max(arrow.send, arrow.end)];
    }
    return best;
  }

  #hover(x: number, y: number): void {
    const event = this.#pick(x, y);
    this.tip(x, y, this.scene !== null && event >= 0 ? tipLines(this.scene, event) : null);
    this.root.style.setProperty("cursor", event >= 0 ? "pointer" : "");
    if (event === this.#hovered) return;
    this.#hovered = event;
    this.drawSoon();
  }

  #click(x: number, y: number): void {
    const g = this.#picture?.g;
    if (g === undefined) return;
    const event = this.#pick(x, y);
    const n = x < g.left && y > g.top ? this.scene?.loaded.lanes[g.laneAt(y)] : undefined;
    if (event < 0 && n === undefined) {
      this.actions.moveTo(g.t(x));
      return;
    }
    this.actions.select(n === undefined ? { type: "event", event } : { type: "node", n });
    // A shrunk run opens without the inspector.
    this.actions.set({ inspector: true });
  }
}

/** A figure's legend is needed before the figure has a context in which to measure text. */
function figureLayout(size: Size, scene: Scene): Picture {
  return layOut(h("canvas", {}).getContext("2d") as Ctx, size, scene, 0);
}

/** Windows of the length `room` that cover the view's. Each ends between two columns, so that no card is cut. */
function splitIntoRows({ axis, start, end }: StepGeometry, room: number): [number, number][] {
  const places = axis.columns.map(({ place }) => place);
  const gaps = places.slice(1).map((place, i) => (place + (places[i] as number)) / 2);
  const rows: [number, number][] = [];
  let from = start;
  while (end - from > room) {
    const to = gaps.findLast((gap) => gap > from && gap <= from + room) ?? from + room;
    rows.push([from, to]);
    from = to;
  }
  return [...rows, [from, end]];
}
