/** Saves what is shown: a figure, its numbers, the scenario, or the trace for another tool. */
import { figurePng, figureSvg, stacked } from "../draw/figure.ts";
import { perfettoPieces } from "./perfetto.ts";
import type { View } from "../views/view.ts";
import { csvOf, differencesTable, joinedByRun, seriesTable } from "./csv.ts";
import type { Loaded } from "./loaded.ts";
import type { AppState } from "./state.ts";

export type ExportKind = `${"column" | "page"}.${"svg" | "png"}` | "csv" | "scenario" | "perfetto";

/** A trace, and how the main view shows it. */
export interface Shown {
  readonly loaded: Loaded;
  readonly state: AppState;
  readonly view: View;
}

/** A comparison gives one figure and one table with both runs, and a scenario or trace for each. Returns a status message. */
export async function exportView(kind: ExportKind, runs: readonly Shown[]): Promise<string> {
  switch (kind) {
    case "column.svg":
    case "page.svg":
    case "column.png":
    case "page.png": {
      const width = kind.startsWith("column") ? "column" : "page";
      const figures = runs.flatMap(({ view }) => view.figure(width) ?? []);
      if (runs[0]?.state.view === "log") return "This view is text, and has no figure.";
      if (figures.length === 0) return "This view is a table; export it as CSV.";
      const captions = runs.map(({ loaded }, i) => `${letters[i]}: ${loaded.name}`);
      const figure = stacked(figures, runs.length > 1 ? captions : []);
      const name = `${viewName(runs)}-${kind}`;
      if (kind.endsWith("png")) return save(name, await figurePng(figure));
      return save(name, new Blob([figureSvg(figure)], { type: "image/svg+xml" }));
    }
    case "csv": {
      const isData = runs[0]?.state.view === "data";
      if (isData && runs.some(({ loaded }) => !loaded.index.held.complete))
        return "This trace is too large to compare row by row.";
      const tables = runs.map(({ loaded, state }) =>
        isData ? differencesTable(loaded, state) : seriesTable(loaded, state.from, state.to),
      );
      const text = csvOf(tables.length > 1 ? joinedByRun(tables, letters) : (tables[0] ?? []));
      return save(`${viewName(runs)}.csv`, new Blob([text], { type: "text/csv" }));
    }
    case "scenario":
    case "perfetto": {
      const saveOne = kind === "scenario" ? saveScenario : savePerfetto;
      const prefix = (i: number): string => (runs.length > 1 ? `${letters[i]}-` : "");
      return runs.map(({ loaded }, i) => saveOne(prefix(i) + fileName(loaded), loaded)).join(" ");
    }
  }
}

const letters = ["A", "B"];

function fileName({ name }: Loaded): string {
  return name.replace(/[^\w.-]+/g, "-");
}

/** The runs, the view and its time, so that two different pictures do not get one name. */
function viewName(runs: readonly Shown[]): string {
  const { view, axis, t, from, to } = (runs[0] as Shown).state;
  const seconds = (us: number): string => `${Math.max(0, Math.round(us / 1000)) / 1000}s`;
  const hasWindow = view === "spacetime" || view === "convergence";
  return [
    runs.map(({ loaded }) => fileName(loaded)).join("-vs-"),
    view === "spacetime" && axis !== "time" ? axis : view,
    ...(hasWindow ? [from, to] : [t]).map(seconds),
  ].join("-");
}

function saveScenario(name: string, { trace }: Loaded): string {
  const { options, seed } = trace.header;
  if (Object.keys(options).length === 0) return "The trace holds no scenario.";
  const text = `${JSON.stringify({ ...options, ...(seed === null ? {} : { seed }) }, null, 2)}\n`;
  return save(`${name}.json`, new Blob([text], { type: "application/json" }));
}

function savePerfetto(name: string, { trace, index, end }: Loaded): string {
  const pieces = perfettoPieces(trace, index, 0, end);
  return save(`${name}.perfetto.json`, new Blob(pieces, { type: "application/json" }));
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
