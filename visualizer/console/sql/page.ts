/** The console's SQL page: an editor above the results of its last run. */
import { PatinaError } from "../../../runtime/client/client.ts";
import { LastWrite } from "../../../runtime/client/last-write.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { h, replace } from "../../ui/dom.ts";
import { exportButtons, type RowSource } from "../export.ts";
import { count, duration } from "../format.ts";
import { Grid, type GridRow } from "../grid.ts";
import { recall, remember } from "../memory.ts";
import type { Page } from "../route.ts";
import type { Session } from "../session.ts";
import { ValueField } from "../tables/value-field.ts";
import { asStored } from "../values.ts";
import { button, empty, messageOf, notice, openDialog, toast, toastMs } from "../widgets.ts";
import { Editor } from "./editor.ts";
import { Repeats } from "./repeats.ts";
import { isWrite, maxRows, type Outcome, type Result, runScript } from "./run.ts";
import { splitScript } from "./script.ts";
import { tableGroups } from "../tables/groups.ts";

const keptRuns = 20;
/** Of a script with more queries, the last are shown. */
const maxGrids = 5;

export class SqlPage implements Page {
  readonly root: HTMLElement;
  readonly #session: Session;
  readonly #editor: Editor;
  readonly #results = h("div", { class: "results" });
  readonly #run = button("Run", () => void this.#start(), { class: "button primary" }, "play");
  readonly #stop = button("Stop", () => this.#running?.abort(), { hidden: true }, "close");
  readonly #history = h("select", { "aria-label": "Earlier statements", hidden: true });
  readonly #last = new LastWrite();
  readonly #repeats = new Repeats();
  #runs: readonly string[] = [];
  #running: AbortController | null = null;
  #isShown = false;

  constructor(session: Session) {
    this.#session = session;
    const { tables, views } = tableGroups(session);
    const first = (tables[0] ?? views[0])?.name;
    const text =
      recall("sql") || (first === undefined ? "" : `SELECT * FROM ${quoteName(first)} LIMIT 100;`);
    this.#editor = new Editor(
      text,
      () => void this.#start(),
      (typed) => remember("sql", typed),
    );
    this.#history.addEventListener("change", () => {
      this.#editor.setText(this.#runs[this.#history.selectedIndex - 1] ?? "");
      this.#history.selectedIndex = 0;
    });
    const key = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘" : "Ctrl";
    const keys = h(
      "span",
      { class: "hint keys" },
      `${key}+Enter runs the selection, or everything. Ctrl+Space completes.`,
    );
    const bar = h("div", { class: "toolbar" }, this.#run, this.#stop, keys, this.#history);
    replace(
      this.#results,
      empty("Results appear here", "Statements that write run together, as one transaction."),
    );
    const title = h("h1", { class: "visually-hidden" }, "SQL");
    this.root = h(
      "div",
      { class: "sql-page" },
      title,
      h("div", { class: "card" }, this.#editor.root, bar),
      this.#results,
    );
  }

  update(): void {
    this.#editor.setTables(this.#session.node?.tables ?? []);
    if (!this.#isShown && matchMedia("(pointer: fine)").matches) this.#editor.focus();
    this.#isShown = true;
  }

  leave(): void {
    this.#isShown = false;
  }

  async #start(): Promise<void> {
    const { text, chosen } = this.#editor;
    const source = text.slice(chosen.from, chosen.to);
    const script = splitScript(source, chosen.from);
    if (this.#running !== null || script.length === 0) return;
    if (this.#repeats.isRepeat(source, performance.now()))
      return toast("It has run once. To run it again, wait a second.", "plain", toastMs.toNotice);
    const { signal } = (this.#running = new AbortController());
    this.#addToHistory(source);
    this.#editor.clearError();
    this.#stop.hidden = isWrite(script);
    this.#run.ariaBusy = this.#results.ariaBusy = "true";
    const {
      results,
      report = null,
      failure,
    } = await runScript(this.#session.client, this.#last, script, signal);
    const mayHaveRun = failure?.error instanceof PatinaError && failure.error.mayHaveRun;
    if (mayHaveRun || results.some(({ changed }) => changed !== null))
      this.#repeats.wrote(source, performance.now());
    if (report !== null) this.#session.refresh();
    this.#running = null;
    this.#stop.hidden = true;
    this.#run.ariaBusy = this.#results.ariaBusy = null;
    const problem =
      failure !== null &&
      (signal.aborted ? notice("warn", "Stopped.") : this.#failure(failure, text, isWrite(script)));
    const grids = results.filter(({ columns }) => columns.length > 0);
    const omitted =
      grids.length > maxGrids &&
      h("p", { class: "hint" }, `The last ${maxGrids} of ${grids.length} results:`);
    replace(
      this.#results,
      problem,
      report,
      committed(results),
      omitted,
      ...grids.slice(-maxGrids).map((result) => this.#grid(result)),
    );
  }

  #addToHistory(source: string): void {
    this.#runs = [source, ...this.#runs.filter((run) => run !== source)].slice(0, keptRuns);
    const labels = ["Recent", ...this.#runs.map((run) => run.slice(0, 80))];
    replace(this.#history, ...labels.map((label, i) => h("option", { hidden: i === 0 }, label)));
    this.#history.selectedIndex = 0;
    this.#history.hidden = false;
  }

  /** @param text the editor's text when the run began. The error's position refers to that text. */
  #failure(
    { error, place }: NonNullable<Outcome["failure"]>,
    text: string,
    writes: boolean,
  ): HTMLElement {
    const where =
      place !== null &&
      text === this.#editor.text &&
      h("strong", {}, `${this.#editor.showError(place)}: `);
    const box = notice(
      "bad",
      where,
      messageOf(error),
      writes && place !== null && h("p", {}, "Nothing was changed."),
    );
    box.role = "alert";
    return box;
  }

  #grid({ statement, columns, rows, isCut, seconds }: Result): HTMLElement {
    const open = ({ id, cells }: GridRow): void => {
      const fields = columns.map(
        (name, i) =>
          new ValueField({
            column: { name },
            cell: cells[i] ?? null,
            isEditable: false,
            load: null,
          }).root,
      );
      openDialog("drawer", `Row ${id}`, h("div", { class: "dialog-body" }, ...fields));
    };
    const grid = new Grid<GridRow>("Result", { activate: open, open });
    grid.setHeadings(columns.map((name) => h("th", { scope: "col" }, h("span", {}, name))));
    const shown = rows.slice(0, maxRows);
    grid.show(
      shown.map((row, i) => ({ id: String(i + 1), cells: row.map((value) => ({ value })) })),
    );
    const all = async (): Promise<RowSource> => {
      // Only the result of a read is ever truncated, so this never repeats a write.
      if (isCut)
        return await this.#session.client.query(this.#last.carry(statement.sql), [], asStored);
      return {
        columns,
        async *[Symbol.asyncIterator]() {
          yield* rows;
        },
      };
    };
    const size =
      isCut || rows.length > maxRows
        ? `The first ${count(shown.length, "row")}; an export has all`
        : count(rows.length, "row");
    const summary = h(
      "span",
      { role: "status" },
      size,
      h("span", { class: "hint" }, ` · ${duration(seconds)}`),
    );
    return h(
      "section",
      { class: "card result" },
      h("div", { class: "toolbar" }, summary, exportButtons("result", all)),
      grid.root,
    );
  }
}

function committed(results: readonly Result[]): HTMLElement | null {
  const writes = results.filter(({ changed }) => changed !== null);
  if (writes.length === 0) return null;
  const rows = writes.reduce((sum, { changed }) => sum + (changed ?? 0), 0);
  const by = writes.length > 1 ? ` by ${count(writes.length, "statement")}` : "";
  // The time tells this run from an earlier one with the same outcome.
  const time = new Date().toLocaleTimeString("sv");
  const box = notice("good", `Committed at ${time}: ${count(rows, "row")} changed${by}.`);
  box.role = "status";
  return box;
}
