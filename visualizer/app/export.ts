/** Saves what is shown: a figure, its numbers, the scenario, or the trace for another tool. */
import { figurePng, figureSvg } from "../draw/figure.ts";
import { perfettoPieces } from "./perfetto.ts";
import type { View } from "../views/view.ts";
import { differencesCsv, seriesCsv } from "./csv.ts";
import type { Loaded } from "./loaded.ts";
import type { AppState } from "./state.ts";

export type ExportKind = `${"column" | "page"}.${"svg" | "png"}` | "csv" | "scenario" | "perfetto";

/** Returns a status message. */
export async function exportView(
  kind: ExportKind,
  loaded: Loaded,
  state: AppState,
  view: View | null,
): Promise<string> {
  const name = loaded.name.replace(/[^\w.-]+/g, "-");
  switch (kind) {
    case "column.svg":
    case "page.svg":
    case "column.png":
    case "page.png": {
      const figure = view?.figure(kind.startsWith("column") ? "column" : "page") ?? null;
      if (figure === null) return "This view is a table; export it as CSV.";
      if (kind.endsWith("svg"))
        return save(`${name}.svg`, new Blob([figureSvg(figure)], { type: "image/svg+xml" }));
      return save(`${name}.png`, await figurePng(figure));
    }
    case "csv": {
      const isData = state.view === "data";
      if (isData && !loaded.index.held.complete)
        return "This trace is too large to compare row by row.";
      const text = isData ? differencesCsv(loaded, state) : seriesCsv(loaded, state.from, state.to);
      return save(`${name}${isData ? "-data" : ""}.csv`, new Blob([text], { type: "text/csv" }));
    }
    case "scenario": {
      const { options, seed } = loaded.trace.header;
      if (Object.keys(options).length === 0) return "The trace holds no scenario.";
      const text = `${JSON.stringify({ ...options, ...(seed === null ? {} : { seed }) }, null, 2)}\n`;
      return save(`${name}.json`, new Blob([text], { type: "application/json" }));
    }
    case "perfetto": {
      const pieces = perfettoPieces(loaded.trace, loaded.index, 0, loaded.end);
      return save(`${name}.perfetto.json`, new Blob(pieces, { type: "application/json" }));
    }
  }
}

function save(name: string, blob: Blob): string {
  const url = URL.createObjectURL(blob);
  const link = document.createElement("a");
  link.href = url;
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(url), 10_000);
  return `Saved ${name}.`;
}
