/** Records drawing as SVG text: the vector twin of a canvas, for export. */
import { escaped } from "../../sim/picture/svg.ts";
import type { Ctx } from "./ctx.ts";

/** What `save` and `restore` keep. */
class DrawingState {
  fillStyle = "#000000";
  strokeStyle = "#000000";
  lineWidth = 1;
  globalAlpha = 1;
  font = "10px sans-serif";
  textAlign: CanvasTextAlign = "start";
  textBaseline: CanvasTextBaseline = "alphabetic";
  lineCap: CanvasLineCap = "butt";
  lineJoin: CanvasLineJoin = "miter";
  protected dash: readonly number[] = [];
  protected origin = { x: 0, y: 0 };
  protected clipId: string | null = null;
}

export class SvgContext extends DrawingState implements Ctx {
  #saved: object[] = [];
  #path = "";
  #parts: string[] = [];
  #definitions: string[] = [];
  #measure: (font: string, text: string) => TextMetrics;

  /** @param measure returns the width of a text in a font, which needs a real canvas. */
  constructor(measure: (font: string, text: string) => TextMetrics) {
    super();
    this.#measure = measure;
  }

  save(): void {
    this.#saved.push(Object.assign({}, this));
  }
  restore(): void {
    Object.assign(this, this.#saved.pop());
  }
  translate(x: number, y: number): void {
    this.origin = { x: this.origin.x + x, y: this.origin.y + y };
  }
  setLineDash(dash: Iterable<number>): void {
    this.dash = [...dash];
  }

  beginPath(): void {
    this.#path = "";
  }
  moveTo(x: number, y: number): void {
    this.#path += `M${this.#point(x, y)}`;
  }
  lineTo(x: number, y: number): void {
    this.#path += `L${this.#point(x, y)}`;
  }
  quadraticCurveTo(cx: number, cy: number, x: number, y: number): void {
    this.#path += `Q${this.#point(cx, cy)} ${this.#point(x, y)}`;
  }
  bezierCurveTo(ax: number, ay: number, bx: number, by: number, x: number, y: number): void {
    this.#path += `C${this.#point(ax, ay)} ${this.#point(bx, by)} ${this.#point(x, y)}`;
  }
  closePath(): void {
    this.#path += "Z";
  }
  rect(x: number, y: number, width: number, height: number): void {
    this.#path += `M${this.#point(x, y)}h${short(width)}v${short(height)}h${short(-width)}Z`;
  }
  arc(x: number, y: number, radius: number, from: number, to: number): void {
    const start = this.#point(x + radius * Math.cos(from), y + radius * Math.sin(from));
    this.#path += this.#path === "" || this.#path.endsWith("Z") ? `M${start}` : `L${start}`;
    const whole = Math.abs(to - from) >= 2 * Math.PI - 1e-9;
    // SVG draws no arc between equal points: a circle is two halves.
    const stops = whole ? [from + Math.PI, to] : [to];
    for (const angle of stops) {
      const end = this.#point(x + radius * Math.cos(angle), y + radius * Math.sin(angle));
      const large = !whole && Math.abs(to - from) > Math.PI ? 1 : 0;
      this.#path += `A${short(radius)} ${short(radius)} 0 ${large} ${to > from ? 1 : 0} ${end}`;
    }
  }

  fill(): void {
    this.#add(`<path d="${this.#path}" fill="${escaped(this.fillStyle)}"/>`);
  }
  stroke(): void {
    const { lineWidth, dash, lineCap, lineJoin } = this;
    const dashes = dash.length > 0 ? ` stroke-dasharray="${dash.join(" ")}"` : "";
    const ends = `${lineCap === "butt" ? "" : ` stroke-linecap="${lineCap}"`}${lineJoin === "miter" ? "" : ` stroke-linejoin="${lineJoin}"`}`;
    this.#add(
      `<path d="${this.#path}" fill="none" stroke="${escaped(this.strokeStyle)}" stroke-width="${short(lineWidth)}"${dashes}${ends}/>`,
    );
  }
  clip(): void {
    const id = `clip${this.#definitions.length}`;
    const outer = this.clipId === null ? "" : ` clip-path="url(#${this.clipId})"`;
    this.#definitions.push(`<clipPath id="${id}"><path d="${this.#path}"${outer}/></clipPath>`);
    this.clipId = id;
  }
  fillRect(x: number, y: number, width: number, height: number): void {
    this.beginPath();
    this.rect(x, y, width, height);
    this.fill();
  }
  strokeRect(x: number, y: number, width: number, height: number): void {
    this.beginPath();
    this.rect(x, y, width, height);
    this.stroke();
  }
  fillText(text: string, x: number, y: number): void {
    const { textAlign, textBaseline, font } = this;
    const anchor =
      textAlign === "center"
        ? "middle"
        : textAlign === "right" || textAlign === "end"
          ? "end"
          : "start";
    const baseline =
      textBaseline === "middle" ? "central" : textBaseline === "top" ? "hanging" : "auto";
    const [px, py] = this.#point(x, y).split(" ");
    this.#add(
      `<text x="${px}" y="${py}" text-anchor="${anchor}" dominant-baseline="${baseline}" ${fontAttributes(font)} fill="${escaped(this.fillStyle)}">${escaped(text)}</text>`,
    );
  }
  measureText(text: string): TextMetrics {
    return this.#measure(this.font, text);
  }

  /** The whole picture as a document; with `pixelsPerMm` its size is given in millimetres. */
  document(
    width: number,
    height: number,
    background: string,
    title: string,
    pixelsPerMm?: number,
  ): string {
    const length = (pixels: number): string =>
      pixelsPerMm === undefined ? String(pixels) : `${short(pixels / pixelsPerMm)}mm`;
    return [
      `<svg xmlns="http://www.w3.org/2000/svg" width="${length(width)}" height="${length(height)}" viewBox="0 0 ${width} ${height}">`,
      `<title>${escaped(title)}</title>`,
      `<defs>${this.#definitions.join("")}</defs>`,
      `<rect width="${width}" height="${height}" fill="${escaped(background)}"/>`,
      ...this.#parts,
      "</svg>\n",
    ].join("\n");
  }

  #add(element: string): void {
    const { globalAlpha, clipId } = this;
    const attributes =
      (globalAlpha < 1 ? ` opacity="${short(globalAlpha)}"` : "") +
      (clipId === null ? "" : ` clip-path="url(#${clipId})"`);
    this.#parts.push(attributes === "" ? element : `<g${attributes}>${element}</g>`);
  }

  #point(x: number, y: number): string {
    return `${short(x + this.origin.x)} ${short(y + this.origin.y)}`;
  }
}

/** A canvas font ("600 12px system-ui, sans-serif") as attributes; a style would be refused under strict policies. */
function fontAttributes(font: string): string {
  const [, weight = "", size = "10", family = "sans-serif"] =
    /^(?:(\d+|bold) )?([\d.]+)px (.+)$/.exec(font) ?? [];
  return `font-size="${size}" font-family="${escaped(family)}"${weight === "" ? "" : ` font-weight="${weight}"`}`;
}

function short(x: number): string {
  return String(Math.round(x * 100) / 100);
}
