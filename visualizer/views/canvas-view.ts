/**
 * The base class of the views that draw. Each has two canvases: a base that is drawn again only when what it shows has changed,
 * and an overlay with cursor and hover that is drawn every time.
 */
import type { Ctx, Size } from "../draw/ctx.ts";
import { type Figure, type FigureWidth, figureWidths } from "../draw/figure.ts";
import type { LegendItem } from "../draw/legend.ts";
import { lightPalette } from "../draw/palette.ts";
import { h } from "../ui/dom.ts";
import type { Actions, Scene, View } from "./view.ts";

/** The maximum pixel ratio; a higher one costs time without a visible gain. */
const maxPixelRatio = 2;

export abstract class CanvasView implements View {
  readonly root: HTMLElement;
  protected readonly actions: Actions;
  protected scene: Scene | null = null;
  protected size: Size = { width: 0, height: 0 };
  readonly #base: HTMLCanvasElement;
  readonly #overlay: HTMLCanvasElement;
  readonly #tip: HTMLElement;
  readonly #observer: ResizeObserver;
  #drawnKey: readonly unknown[] = [];
  #frame = 0;

  constructor(actions: Actions, name: string, label: string) {
    this.actions = actions;
    this.#base = h("canvas", { class: "layer" });
    this.#overlay = h("canvas", { class: "layer" });
    this.#tip = h("div", { class: "tip", role: "presentation", hidden: true });
    this.root = h(
      "div",
      { class: `view canvas-view view-${name}`, role: "group", tabindex: 0, "aria-label": label },
      this.#base,
      this.#overlay,
      this.#tip,
    );
    this.#observer = new ResizeObserver(() => {
      this.#measure();
      this.draw();
    });
    this.#observer.observe(this.root);
  }

  /** The inputs of the base layer: it is redrawn when one of them changes. */
  protected abstract baseKey(scene: Scene): readonly unknown[];
  protected abstract drawBase(ctx: Ctx, size: Size, scene: Scene): void;
  protected abstract drawOverlay(ctx: Ctx, size: Size, scene: Scene): void;

  update(scene: Scene): void {
    this.scene = scene;
    if (this.size.width === 0) this.#measure();
    this.draw();
  }

  /** Draws in the next frame; for changes of the view's own, such as hovering. */
  protected drawSoon(): void {
    if (this.#frame !== 0) return;
    this.#frame = requestAnimationFrame(() => {
      this.#frame = 0;
      this.draw();
    });
  }

  protected draw(): void {
    const { scene, size } = this;
    if (scene === null || size.width < 2 || size.height < 2) return;
    const key = [...this.baseKey(scene), scene.palette, size.width, size.height];
    const same =
      key.length === this.#drawnKey.length && key.every((part, i) => part === this.#drawnKey[i]);
    if (!same) {
      const start = performance.now();
      this.#paint(this.#base, (ctx) => this.drawBase(ctx, size, scene));
      this.#drawnKey = key;
      // Read by the tests of the drawing speed.
      this.root.dataset["drawMs"] = (performance.now() - start).toFixed(2);
    }
    this.#paint(this.#overlay, (ctx) => this.drawOverlay(ctx, size, scene));
  }

  /** Redraws the base even if its key is unchanged. */
  protected invalidate(): void {
    this.#drawnKey = [];
    this.drawSoon();
  }

  #paint(canvas: HTMLCanvasElement, paint: (ctx: CanvasRenderingContext2D) => void): void {
    const ctx = canvas.getContext("2d");
    if (ctx === null) return;
    const ratio = Math.min(maxPixelRatio, window.devicePixelRatio || 1);
    const width = Math.round(this.size.width * ratio);
    const height = Math.round(this.size.height * ratio);
    if (canvas.width !== width || canvas.height !== height) {
      canvas.width = width;
      canvas.height = height;
    }
    ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
    ctx.clearRect(0, 0, this.size.width, this.size.height);
    ctx.save();
    paint(ctx);
    ctx.restore();
  }

  #measure(): void {
    const { clientWidth, clientHeight } = this.root;
    this.size = { width: clientWidth, height: clientHeight };
  }

  figure(kind: FigureWidth): Figure | null {
    return this.scene === null ? null : this.figureOf(this.scene, kind);
  }

  protected figureOf(shown: Scene, kind: FigureWidth): Figure {
    const state = { ...shown.state, selection: null, loop: null, scroll: 0 };
    const scene: Scene = { ...shown, state, palette: lightPalette, inPrint: true };
    const width = figureWidths[kind];
    const size = { width, height: Math.round(this.figureHeight(width, scene)) };
    return {
      title: this.root.getAttribute("aria-label") ?? "Patina",
      size,
      legend: this.figureLegend(size, scene),
      omissions: this.figureOmissions(size, scene),
      draw: (ctx) => {
        this.drawFigure(ctx, size, scene);
        // Views remember where they drew what, for the pointer.
        this.invalidate();
      },
    };
  }

  protected figureHeight(width: number, _scene: Scene): number {
    return Math.min(width, 440);
  }

  /** The legend of an exported figure, for a view that does not draw its own legend. */
  protected figureLegend(_size: Size, _scene: Scene): LegendItem[] {
    return [];
  }

  protected figureOmissions(_size: Size, _scene: Scene): string[] {
    return [];
  }

  /** Draws the view for an exported figure: without the overlay, so without cursor and pointer. */
  protected drawFigure(ctx: Ctx, size: Size, scene: Scene): void {
    this.drawBase(ctx, size, scene);
  }

  /** Shows a note beside (x, y), or none. */
  protected tip(x: number, y: number, lines: readonly string[] | null): void {
    const tip = this.#tip;
    if (lines === null) {
      tip.hidden = true;
      return;
    }
    tip.replaceChildren(
      ...lines.map((line, i) => h("div", { class: i === 0 ? "tip-title" : "" }, line)),
    );
    tip.hidden = false;
    const { width, height } = this.size;
    const left = x + 14 + tip.offsetWidth > width ? x - 14 - tip.offsetWidth : x + 14;
    const top = Math.min(height - tip.offsetHeight - 4, y + 14);
    tip.style.setProperty("left", `${Math.max(4, left)}px`);
    tip.style.setProperty("top", `${Math.max(4, top)}px`);
  }

  close(): void {
    this.#observer.disconnect();
    cancelAnimationFrame(this.#frame);
    this.#frame = 0;
    this.scene = null;
    this.root.remove();
  }
}
