/** Draws a history of clients' calls as an SVG document. The visualizer paints the same layout on its canvas. */
import type { Operation } from "../history/operation.ts";
import { type HistoryOptions, layOutHistory, type Tone } from "./history-layout.ts";
import { element, short, svgDocument, words } from "./svg.ts";

const width = 900;
const colours: Readonly<Record<Tone, string>> = {
  ink: "#1a2422",
  soft: "#5a6764",
  faint: "#e3e1da",
  call: "#12705f",
  conflict: "#b3261e",
};

export function historySvg(operations: readonly Operation[], options: HistoryOptions): string {
  const { height, boxes, texts } = layOutHistory(operations, options, width);
  return svgDocument("History of calls", width, height, [
    ...boxes.map(({ tone, dashed, id, ...box }) => {
      const stroke = { stroke: colours[tone], "stroke-dasharray": dashed ? "4 3" : undefined };
      const d = `M${short(box.x)} ${short(box.y)}l${short(box.width)} ${short(box.height)}`;
      if (id === undefined) return element("path", { d, ...stroke });
      return (
        element("rect", { ...box, fill: "#ffffff" }) +
        element("rect", { ...box, ...stroke, fill: colours[tone], "fill-opacity": 0.1 })
      );
    }),
    ...texts.map(({ x, y, tone, text, size, bold }) =>
      words(
        { x, y, fill: colours[tone], "font-size": size, "font-weight": bold ? 600 : 400 },
        text,
      ),
    ),
  ]);
}
