/** The panel for one cell: its value on one node, every candidate write, and why the winner won. */
import type { AppApi } from "../app/app-api.ts";
import type { Selection } from "../app/state.ts";
import { nodeVision, referenceVision } from "../model/diff.ts";
import { type Candidate, cellText, type Explanation, explain } from "../model/words/explain.ts";
import { formatTimestamp, formatTime } from "../model/format.ts";
import type { RowState } from "../model/row-reader.ts";
import { nodeName } from "../model/trace.ts";
import type { Scene } from "../views/view.ts";
import { type Child, h } from "./dom.ts";
import { linkButton, tableHead } from "./widgets.ts";

type CellSelection = Extract<Selection, { type: "cell" }>;

const verdictMarks: Readonly<Record<Candidate["verdict"], string>> = {
  wins: "★",
  counts: "+",
  included: "·",
  "older timestamp": "↓",
  "lesser value": "<",
  "older generation": "†",
  undone: "†",
  "not received": "∅",
};

function explainSelection(
  { loaded, state }: Scene,
  { row, column, node }: CellSelection,
): Explanation {
  const { index, trace, rows } = loaded;
  const vision =
    node < 0
      ? referenceVision(trace, index, state.reference, state.event)
      : nodeVision(index.held, node, state.event);
  return explain(rows, index, { row, column, node, vision });
}

export function cellPanel(scene: Scene, selection: CellSelection, app: AppApi): Child[] {
  const { loaded, state } = scene;
  const { trace } = loaded;
  const explanation = explainSelection(scene, selection);
  const place =
    selection.node >= 0
      ? `at ${nodeName(trace, selection.node)}, ${formatTime(state.t)}`
      : state.reference === "end"
        ? "at the end of the run"
        : `merge of all that was written by ${formatTime(state.t)}`;
  return [
    h("h2", { class: "mono" }, explanation.title),
    h("p", { class: "cell-value" }, h("strong", { class: "mono" }, explanation.value), ` ${place}`),
    sameValuesNote(scene, selection),
    columnTable(scene, selection, app),
    h("div", { class: "explanation" }, ...explanation.sentences.map((text) => h("p", {}, text))),
    h("h3", {}, "Candidates"),
    candidateTable(explanation.candidates, trace.versions.commit, app),
  ];
}

/** Explains a row that is marked as different although all its values are equal. */
function sameValuesNote({ loaded, state }: Scene, { row, node }: CellSelection): Child {
  const { index, trace, rows } = loaded;
  if (node < 0) return null;
  const here = nodeVision(index.held, node, state.event);
  const reference = referenceVision(trace, index, state.reference, state.event, node);
  if (rows.same(row, here, reference) || !rows.readsSame(row, here, reference)) return null;
  const why =
    rows.differingColumns(row, here, reference) === null
      ? "Only its generations differ: the node lacks an insert or a delete of this key."
      : "Only its timestamps differ: the node lacks a write that changes no value.";
  return h("p", { class: "note" }, `The row has the same values here. ${why}`);
}

/** Every column at the node beside the reference; each can be opened. */
function columnTable(
  { loaded, state }: Scene,
  selection: CellSelection,
  app: AppApi,
): HTMLElement | null {
  const { index, trace, rows } = loaded;
  const { row, node } = selection;
  const reference = referenceVision(trace, index, state.reference, state.event, node);
  const here = node < 0 ? reference : nodeVision(index.held, node, state.event);
  const [mine, merged] = [rows.state(row, here), rows.state(row, reference)];
  const columns = trace.rows.tables[trace.rows.table[row] as number]?.columns ?? [];
  if (columns.length === 0) return null;
  const differing = rows.differingColumns(row, here, reference);
  const value = (cells: RowState["cells"], c: number): string => {
    const cell = cells[c];
    return cell === undefined ? "–" : cellText(trace, cell);
  };
  const head =
    node < 0
      ? ["column", "value"]
      : [
          "column",
          `at ${nodeName(trace, node)}`,
          state.reference === "end" ? "at the end" : "merged",
        ];
  const differs = (c: number): boolean =>
    differing?.includes(c) ?? value(mine.cells, c) !== value(merged.cells, c);
  const open = (column: number): void => app.selectHere({ type: "cell", row, column, node });
  const lines = columns.map((name, column) =>
    h(
      "tr",
      {
        class: differs(column) ? "differs" : "",
        "aria-current": column === selection.column ? "true" : null,
      },
      h(
        "th",
        { scope: "row" },
        linkButton(name, () => open(column), { class: "link mono" }),
      ),
      h("td", { class: "mono" }, value(mine.cells, column)),
      node < 0 ? null : h("td", { class: "mono" }, value(merged.cells, column)),
    ),
  );
  return h("table", { class: "columns" }, tableHead(head), h("tbody", {}, ...lines));
}

const maxCandidates = 200;

function candidateTable(
  candidates: readonly Candidate[],
  commits: Int32Array,
  app: AppApi,
): HTMLElement {
  const head = ["", "value", "version", "generation", "timestamp", "actor"];
  return h(
    "div",
    { class: "table-scroll" },
    h(
      "table",
      { class: "candidates" },
      candidates.length > maxCandidates
        ? h("caption", {}, `${maxCandidates} of ${candidates.length} writes shown`)
        : null,
      tableHead(head),
      h(
        "tbody",
        {},
        ...candidates.slice(0, maxCandidates).map((one) =>
          h(
            "tr",
            { class: `verdict-${one.verdict.replace(" ", "-")}` },
            h("td", { title: one.verdict, "aria-label": one.verdict }, verdictMarks[one.verdict]),
            h("td", { class: "mono" }, one.value),
            h(
              "td",
              {},
              linkButton(
                one.name,
                () => app.selectHere({ type: "event", event: commits[one.version] as number }),
                { title: `written at ${formatTime(one.committedAt)}` },
              ),
            ),
            h("td", {}, one.generation ?? String(one.causalLength)),
            h("td", { class: "mono" }, formatTimestamp(one.ms, one.counter)),
            h("td", { class: "mono" }, one.actor.slice(0, 8)),
          ),
        ),
      ),
    ),
  );
}
