/** The Data view: shows where each node's data differs from a reference state, by table and then by key. */
import {
  compareRow,
  type Comparison,
  comparisonAt,
  diffTables,
  type TableDiff,
} from "../../model/diff.ts";
import { formatCount } from "../../model/format.ts";
import { nodeName } from "../../model/trace.ts";
import { sickLines, statusesAt } from "../../model/timeline.ts";
import type { Vision } from "../../model/row-reader.ts";
import { h, setText } from "../../ui/dom.ts";
import type { Actions, Scene, View } from "../view.ts";
import { isDifferent, maxNodes } from "./cells.ts";
import { type GridContent, KeyGrid } from "./key-grid.ts";
import { rowsByTable } from "./key-order.ts";
import { Overview, tableTitle, type UnknownNode } from "./overview.ts";

/** During playback the differences are updated this often; an update in every frame would be unreadable anyway. */
const playingEveryMs = 120;

export class DataView implements View {
  readonly root: HTMLElement;
  readonly #overview: Overview;
  readonly #grid: KeyGrid;
  readonly #shown = h("span", {});
  readonly #summary = h("p", { class: "data-summary", "aria-live": "polite" });
  #key: readonly unknown[] = [];
  #last = 0;
  #timer = 0;

  constructor(actions: Actions) {
    this.#overview = new Overview(actions);
    this.#grid = new KeyGrid(actions);
    this.root = h(
      "div",
      {
        class: "view data-view",
        role: "group",
        "aria-label": "Data: rows that are missing or differ on each node",
      },
      h("div", { class: "data-top" }, this.#summary),
      this.#overview.root,
      h("h3", { class: "data-shown" }, this.#shown),
      this.#grid.root,
    );
  }

  update(scene: Scene): void {
    const { loaded, state } = scene;
    const key = [
      loaded,
      state.event,
      state.reference,
      state.table,
      state.onlyDiffering,
      state.selection,
    ];
    if (key.every((part, i) => part === this.#key[i])) return;
    const now = performance.now();
    clearTimeout(this.#timer);
    if (state.playing && now - this.#last < playingEveryMs) {
      this.#timer = window.setTimeout(() => this.update(scene), playingEveryMs);
      return;
    }
    this.#last = now;
    this.#key = key;
    this.#draw(scene);
    this.root.dataset["drawMs"] = (performance.now() - now).toFixed(2);
  }

  #draw(scene: Scene): void {
    const { loaded, state } = scene;
    const { trace, index } = loaded;
    if (!index.held.complete) {
      setText(this.#summary, "This trace has too many nodes and versions to compare row by row.");
      return;
    }
    const compared = comparisonAt(trace, index, loaded.told, state.reference, state.event);
    const all = compared.nodes;
    const diffs = diffTables(loaded.rows, compared.references, compared.visions);
    const apart = apartByNode(diffs, all.length);
    const unknown = unknownNodes(scene);
    const sick = sickLines(trace, index.timeline, state.t).map((line) => ` ${line}.`);
    setText(this.#summary, summarise(scene, all, apart, unknown) + sick.join(""));
    const shown = shownLanes(apart);
    this.#overview.update(scene, all, shown, diffs, unknown);
    const table = openTable(scene);
    this.#grid.root.hidden = table < 0;
    if (table < 0) return;
    const content = this.#content(scene, table, {
      nodes: shown.map((lane) => all[lane] as number),
      visions: shown.map((lane) => compared.visions[lane] as Vision),
      references: shown.map((lane) => compared.references[lane] as Vision),
    });
    this.#grid.update(scene, content);
    const keys = rowsByTable(loaded)[table]?.length ?? 0;
    const text = state.onlyDiffering
      ? content.rows.length === 0
        ? `no row differs at this moment${unknown.length > 0 ? " on the nodes that report" : ""}`
        : `${formatCount(content.rows.length)} of ${formatCount(keys)} keys differ somewhere`
      : `${formatCount(keys)} keys`;
    const some =
      shown.length < all.length
        ? ` · ${shown.length} of ${all.length} nodes shown, those that differ first`
        : "";
    const name = trace.rows.tables[table]?.name ?? "";
    const isRegional = loaded.rows.policies.table(name)?.regional === true;
    const own = isRegional ? " · each node is compared with its region" : "";
    setText(this.#shown, `${tableTitle(name)}: ${text}${own}${some}`);
  }

  #content(
    { loaded, state }: Scene,
    table: number,
    { nodes: lanes, references, visions }: Comparison,
  ): GridContent {
    const rows = rowsByTable(loaded)[table] ?? new Int32Array();
    const kept: number[] = [];
    const codes = new Uint8Array(rows.length * lanes.length);
    const line = new Uint8Array(lanes.length);
    for (const row of rows) {
      compareRow(loaded.rows, row, references, visions, line);
      if (state.onlyDiffering && !line.some(isDifferent)) continue;
      codes.set(line, kept.length * lanes.length);
      kept.push(row);
    }
    return { rows: Int32Array.from(kept), lanes, codes, references, visions };
  }

  figure(): null {
    return null;
  }

  close(): void {
    clearTimeout(this.#timer);
    this.root.remove();
  }
}

/** The table whose keys are shown: the one chosen, else the first; −1 for a trace without any. */
function openTable({ loaded, state }: Scene): number {
  const { tables } = loaded.trace.rows;
  const chosen = tables.findIndex(({ name }) => name === state.table);
  return chosen >= 0 || tables.length === 0 ? chosen : 0;
}

/** Rows that are missing or differ on each node, summed over all tables. */
function apartByNode(diffs: readonly TableDiff[], nodes: number): Int32Array {
  const apart = new Int32Array(nodes);
  for (const { missing, differs, extra } of diffs)
    for (let lane = 0; lane < nodes; lane++)
      apart[lane] =
        (apart[lane] as number) +
        (missing[lane] as number) +
        (differs[lane] as number) +
        (extra[lane] as number);
  return apart;
}

/** All nodes in order; if there are too many, those that differ, then as many others as fit. */
function shownLanes(apart: Int32Array): number[] {
  const lanes = Array.from(apart, (_, lane) => lane);
  if (lanes.length <= maxNodes) return lanes;
  const most = [...lanes].sort((a, b) => (apart[b] as number) - (apart[a] as number) || a - b);
  return most
    .slice(0, maxNodes)
    .sort((a, b) => Number(apart[a] === 0) - Number(apart[b] === 0) || a - b);
}

/** In a live trace: the members that do not report their rows. Those that are not running come first. */
function unknownNodes({ loaded, state }: Scene): UnknownNode[] {
  const { trace, index, told } = loaded;
  if (trace.header.source !== "live") return [];
  const statuses = statusesAt(index.timeline, trace.nodes.length, trace.t[state.event] ?? 0);
  return statuses
    .flatMap((status, n) => {
      if (told.includes(n) || status === "absent") return [];
      return [{ name: nodeName(trace, n), status: status === "up" ? "not followed" : status }];
    })
    .sort((a, b) => Number(a.status === "not followed") - Number(b.status === "not followed"));
}

/** What is wrong with the members whose rows are unknown, and which others were not compared. */
function describeUnknown(unknown: readonly UnknownNode[]): [wrong: string, rest: string] {
  const named = (some: readonly UnknownNode[]): string =>
    some.length > 5 ? `${some.length} members` : some.map(({ name }) => name).join(", ");
  const silent = unknown.filter(({ status }) => status === "not followed");
  const away = unknown.filter(({ status }) => status !== "not followed");
  const lack =
    away.length === 1 ? "is not reachable and may lack" : "are not reachable and may lack";
  return [
    away.length === 0 ? "" : `${named(away)} ${lack} these writes. `,
    silent.length === 0 ? "" : ` The rows of ${named(silent)} are not in this trace.`,
  ];
}

function summarise(
  { loaded, state }: Scene,
  nodes: readonly number[],
  apart: Int32Array,
  unknown: readonly UnknownNode[],
): string {
  const [wrong, rest] = describeUnknown(unknown);
  const told =
    loaded.trace.header.source === "live"
      ? ` Reported by ${loaded.told.map((n) => nodeName(loaded.trace, n)).join(", ")}; what ` +
        "was written before this trace began, or elsewhere, is not in it."
      : "";
  const others = loaded.told.length - nodes.length;
  const away =
    others === 0 ? "" : ` Not compared: ${others} that left, were removed or will join later.`;
  const most = apart.reduce((max, x) => Math.max(max, x), 0);
  const against =
    state.reference === "end" ? "the final state" : "the merge of everything written so far";
  const [only] = nodes.length === 1 ? nodes : [];
  const followed = only === undefined ? "Every followed node" : nodeName(loaded.trace, only);
  const every = others === 0 ? "Every node" : "Every member";
  const who = unknown.length === 0 ? every : followed;
  if (most === 0) return `${wrong}${who} holds ${against}.${rest}${away}${told}`;
  const worst = nodeName(loaded.trace, nodes[apart.indexOf(most)] as number);
  const equal = apart.filter((x) => x === 0).length;
  return `${wrong}${equal} of ${apart.length} nodes hold ${against}; ${worst} is furthest from it, with ${formatCount(most)} rows.${rest}${away}${told}`;
}
