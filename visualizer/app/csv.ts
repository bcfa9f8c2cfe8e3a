/** Exports the numbers behind the visualizer's views as CSV (RFC 4180). */
import { csvText } from "../../runtime/client/wire/csv.ts";
import { behind, stepAt } from "../model/convergence.ts";
import { planeText } from "../model/words/describe.ts";
import { comparisonAt, diffTables } from "../model/diff.ts";
import { Kind, planeNames } from "../model/kinds.ts";
import { bandsAt, isNetworkFault, statusesAt } from "../model/timeline.ts";
import { firstAt, lastAt, nodeName } from "../model/trace.ts";
import { tickStep } from "../views/time-axis.ts";
import type { Loaded } from "./loaded.ts";
import type { AppState } from "./state.ts";

type Cell = string | number;
/** The first row names the columns. */
type Table = readonly (readonly Cell[])[];

/** The window of time is divided into at most this many steps, whose length is a round number. */
const maxSteps = 1000;

/** One row per step of the window: the state at its start, and the traffic per second during it. */
export function seriesTable({ trace, index, told, end }: Loaded, from: number, to: number): Table {
  const hasData = trace.header.module !== "protocol";
  const planes = [...planeNames.entries()].filter(([, name]) => hasData || name !== "swim");
  const rows: Cell[][] = [
    [
      "time_s",
      "network_faults",
      "running",
      ...(hasData
        ? ["at_final_state", "different_states", ...told.map((n) => `behind_${nodeName(trace, n)}`)]
        : []),
      ...planes.flatMap(([, name]) =>
        ["messages", "bytes"].map((what) => `${planeText(trace, name)}_${what}_per_s`),
      ),
    ],
  ];
  const step = tickStep(Math.max(0, from), Math.min(to, end), maxSteps, 1);
  for (let t = Math.max(0, Math.floor(from / step)) * step; t <= Math.min(to, end); t += step) {
    const statuses = statusesAt(index.timeline, trace.nodes.length, t);
    const at = stepAt(index.agreement, t);
    const event = lastAt(trace, t);
    const sent = planeNames.map(() => ({ messages: 0, bytes: 0 }));
    for (let i = firstAt(trace, t); (trace.t[i] ?? Infinity) < t + step; i++) {
      const sum = sent[trace.labels[trace.label[i] as number]?.plane ?? -1];
      if (trace.kind[i] !== Kind.send || sum === undefined) continue;
      sum.messages++;
      sum.bytes += trace.value[i] as number;
    }
    const lags = told.map((n) => (statuses[n] === "up" ? behind(index.heldSteps, n, event) : ""));
    rows.push([
      t / 1e6,
      bandsAt(index.timeline, t).filter(isNetworkFault).length,
      told.filter((n) => statuses[n] === "up").length,
      ...(hasData
        ? [index.agreement.final[at] ?? "", index.agreement.distinct[at] ?? "", ...lags]
        : []),
      ...planes.flatMap(([plane]) =>
        Object.values(sent[plane] ?? {}).map((sum) => (sum * 1e6) / step),
      ),
    ]);
  }
  return rows;
}

/** A row for each table and node: how its rows differ from the reference at the cursor. */
export function differencesTable(
  { trace, index, told, rows }: Loaded,
  { reference, event, t }: AppState,
): Table {
  const { nodes, references, visions } = comparisonAt(trace, index, told, reference, event);
  return [
    ["time_s", "table", "node", "rows_in_reference", "missing", "different", "extra"],
    ...diffTables(rows, references, visions).flatMap((diff, table) =>
      nodes.map((n, i) => [
        Math.round(t) / 1e6,
        trace.rows.tables[table]?.name ?? "",
        nodeName(trace, n),
        diff.rows,
        ...[diff.missing, diff.differs, diff.extra].map((counts) => counts[i] ?? 0),
      ]),
    ),
  ];
}

/** Joins the tables of several runs into one, whose first column says which run a row is from. The runs may have different nodes. */
export function joinedByRun(tables: readonly Table[], runs: readonly string[]): Table {
  const columns = [...new Set(tables.flatMap(([head = []]) => head))];
  return [
    ["run", ...columns],
    ...tables.flatMap(([head = [], ...rows], i) =>
      rows.map((row) => [runs[i] ?? "", ...columns.map((name) => row[head.indexOf(name)] ?? "")]),
    ),
  ];
}

export function csvOf(rows: Table): string {
  const field = (cell: Cell): Cell =>
    typeof cell === "string" && cell !== "" ? csvText(cell) : cell;
  return rows.map((row) => `${row.map(field).join(",")}\n`).join("");
}
