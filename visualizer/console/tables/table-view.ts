/** The console's view of one table: a live page of its rows, with search, filters, order and editing. */
import { storageClassOf, type Value } from "../../../core/crdt/value.ts";
import { pause } from "../../../runtime/client/repeat.ts";
import { h, replace, setText } from "../../ui/dom.ts";
import { exportButtons } from "../export.ts";
import { follow, isPassing, type Rows, type Statement } from "../follow.ts";
import { count } from "../format.ts";
import { Grid } from "../grid.ts";
import { historyPanel } from "../history/panel.ts";
import { linkTo } from "../route.ts";
import type { Column, Session, Table } from "../session.ts";
import { asStored, textOf, typedValue } from "../values.ts";
import {
  badge,
  button,
  empty,
  failure,
  iconButton,
  messageOf,
  notice,
  openDialog,
  symbol,
  toast,
} from "../widgets.ts";
import { openAside } from "./aside-dialog.ts";
import { openDefinition } from "./definition-dialog.ts";
import {
  allRows,
  countQuery,
  exportQuery,
  firstPage,
  pageQuery,
  pageSize,
  type Position,
  refusalOf,
  rowOf,
  type Selection,
  type TableRow,
  wholeBytes,
} from "./page-query.ts";
import { parentFilters, type Reference, referenceOf } from "./references.ts";
import { type PageFacts, rangeText, reconciled, RowCounter, unknown } from "./row-count.ts";
import { openRow } from "./row-dialog.ts";
import { RowStore } from "./row-store.ts";
import { askForFilter, fieldsOf, filterChip, reviewField, selectionOf } from "./selection.ts";

const typingMs = 250;
/** How long the cursor rests on a cell before the node is asked who wrote it. */
const restMs = 200;

const fail = (error: unknown): void => toast(messageOf(error), "bad");

export class TableView {
  readonly root: HTMLElement;
  readonly #session: Session;
  readonly #table: Table;
  readonly #store: RowStore;
  readonly #grid: Grid<TableRow>;
  readonly #search = h("input", {
    type: "search",
    placeholder: "Search",
    "aria-label": "Search",
    spellcheck: "false",
    autocapitalize: "off",
  });
  readonly #chips = h("div", { class: "chips" });
  readonly #total = h("span", { class: "hint total" });
  readonly #range = h("span", { class: "hint range" });
  readonly #counter: RowCounter;
  readonly #asideText = h("span");
  readonly #aside: HTMLElement;
  readonly #message = h("div", { class: "grid-message" });
  readonly #about = h("p", { class: "about-cell hint", "aria-live": "polite" });
  readonly #headings: readonly HTMLElement[];
  readonly #pager = {
    first: iconButton("first", "First page", () => this.#go(firstPage)),
    previous: iconButton("previous", "Previous page", () => void this.#turn(true).catch(fail)),
    next: iconButton("next", "Next page", () => void this.#turn(false).catch(fail)),
    last: iconButton("last", "Last page", () => this.#go({ ...firstPage, backward: true })),
  };
  #selection: Selection;
  #position = firstPage;
  #rows: readonly TableRow[] = [];
  /** Null until the rows of the current position have arrived. */
  #page: PageFacts | null = null;
  #reading = new AbortController();
  #describing = new AbortController();
  #typing = 0;

  constructor(session: Session, table: Table, fields: URLSearchParams) {
    this.#session = session;
    this.#table = table;
    this.#selection = selectionOf(table, fields);
    this.#store = new RowStore(session.client, table, () => this.#written());
    this.#counter = new RowCounter(session.client, () => this.#drawCounts());
    const references = table.columns.map(({ name }) => referenceOf(table, name));
    this.#grid = new Grid<TableRow>(`Rows of ${table.name}`, {
      activate: (row, column) => this.#edit(row, column),
      open: (row) => this.#open(row),
      moved: (row, column) => void this.#describe(row, column),
      target: (column) => references[column]?.table,
      follow: (row, column) => void this.#follow(row, references[column]).catch(fail),
      remove: (row) => void (table.writable && this.#store.remove(row).catch(fail)),
    });
    this.#headings = table.columns.map((column) => this.#heading(column));
    this.#grid.setHeadings(this.#headings);
    this.#grid.root.append(this.#message);
    this.#aside = notice(
      "warn",
      this.#asideText,
      button("Review", () => openAside(session, table)),
    );
    this.#search.addEventListener("input", () => {
      clearTimeout(this.#typing);
      this.#typing = window.setTimeout(
        () => this.#select({ search: this.#search.value }),
        typingMs,
      );
    });
    this.#pager.last.hidden = table.kind === "view";
    const pager = h(
      "nav",
      { class: "pager", "aria-label": "Pages of rows" },
      this.#range,
      ...Object.values(this.#pager),
    );
    this.root = h(
      "section",
      { class: "table-view" },
      ...this.#top(),
      this.#aside,
      this.#grid.root,
      h("footer", {}, this.#about, pager),
    );
    this.#apply();
  }

  #top(): HTMLElement[] {
    const { name, kind, writable } = this.#table;
    const addFilter = (): void =>
      askForFilter(this.#table, (filter) =>
        this.#select({ filters: [...this.#selection.filters, filter] }),
      );
    const showHistory = (): void => {
      const panel = historyPanel((before) => this.#store.history(null, before), "table");
      openDialog("drawer", `History of ${name}`, panel);
    };
    const all = async () =>
      await this.#session.client.query(exportQuery(this.#table, this.#selection), asStored);
    return [
      h(
        "header",
        {},
        h("h1", {}, name),
        kind !== "replicated" && badge(kind),
        !writable && badge("read-only"),
        this.#total,
        kind === "replicated" && button("History", showHistory),
        button("Definition", () => openDefinition(this.#session, this.#table)),
        writable &&
          button("New row", () => openRow(this.#store, null), { class: "button primary" }, "plus"),
      ),
      h(
        "div",
        { class: "toolbar" },
        h("div", { class: "search" }, symbol("search"), this.#search),
        button("Filter", addFilter, {}, "filter"),
        this.#chips,
        exportButtons(name, all),
      ),
    ];
  }

  update({ aside }: Table, fields: URLSearchParams): void {
    this.#aside.hidden = aside === 0;
    setText(this.#asideText, `${count(aside, "row stands", "rows stand")} aside after a conflict.`);
    this.#adopt(selectionOf(this.#table, fields));
    if (!fields.has(reviewField)) return;
    history.replaceState(null, "", this.#linkWith({}));
    if (aside > 0) openAside(this.#session, this.#table);
  }

  #adopt(selection: Selection): void {
    if (JSON.stringify(selection) === JSON.stringify(this.#selection)) return;
    this.#selection = selection;
    this.#apply();
  }

  close(): void {
    clearTimeout(this.#typing);
    this.#grid.abandonEdit();
    this.#counter.stop();
    for (const work of [this.#reading, this.#describing]) work.abort();
  }

  #linkWith(change: Partial<Selection>): string {
    return linkTo("tables", this.#table.name, fieldsOf({ ...this.#selection, ...change }));
  }

  #select(change: Partial<Selection>): void {
    if (change.search === undefined) return location.assign(this.#linkWith(change));
    // Typing in the search field should not add an entry to the browser's history for each key.
    history.replaceState(null, "", this.#linkWith(change));
    this.#adopt({ ...this.#selection, ...change });
  }

  #apply(): void {
    const { search, filters, sort, descending } = this.#selection;
    if (document.activeElement !== this.#search) this.#search.value = search;
    const without = (i: number) => () => this.#select({ filters: filters.toSpliced(i, 1) });
    replace(this.#chips, ...filters.map((filter, i) => filterChip(filter, without(i))));
    for (const [i, heading] of this.#headings.entries()) {
      const isSorted = this.#table.columns[i]?.name === sort;
      heading.ariaSort = isSorted ? (descending ? "descending" : "ascending") : null;
    }
    this.#counter.counts = unknown;
    setText(this.#total, "");
    this.#go(firstPage);
  }

  #heading({ name, type, key }: Column): HTMLElement {
    const onclick = (): void => {
      const { sort, descending } = this.#selection;
      if (sort !== name) this.#select({ sort: name, descending: false });
      else this.#select({ sort: descending ? null : name, descending: !descending });
    };
    const parts = [key > 0 && symbol("key"), name, h("small", {}, type), symbol("up")];
    return h(
      "th",
      { scope: "col" },
      h("button", { type: "button", title: `Sort by ${name}`, onclick }, ...parts),
    );
  }

  /** @param isSamePage the page is read again after a write. */
  #go(position: Position, isSamePage = false): void {
    this.#reading.abort();
    this.#reading = new AbortController();
    this.#position = position;
    this.#grid.root.ariaBusy = String(!isSamePage);
    let isShown = isSamePage;
    this.#page = null;
    this.#counter.stop();
    if (!isSamePage) {
      this.#grid.abandonEdit();
      this.#counter.counts = { ...this.#counter.counts, before: null };
      setText(this.#range, "");
      this.#describing.abort();
      const keys = this.#table.writable ? "Enter or a double click edits a cell. " : "";
      replace(this.#about, h("span", { class: "keys" }, `${keys}Space opens the row.`));
    }
    // The filters come from the address, so they may be invalid.
    const refusal = refusalOf(this.#table, this.#selection.filters);
    if (refusal !== null) return this.#showFailure(refusal);
    void follow(this.#session.client, pageQuery(this.#table, this.#selection, position), {
      signal: this.#reading.signal,
      rows: (rows) => {
        if (!isShown) this.#grid.root.scrollTop = 0;
        this.#show(rows, isShown);
        isShown = true;
      },
      failed: (error) => {
        if (!isShown || !isPassing(error)) this.#showFailure(error);
      },
    });
  }

  #showFailure(error: unknown): void {
    this.#grid.root.ariaBusy = "false";
    this.#rows = [];
    this.#page = null;
    this.#grid.show([]);
    this.#drawCounts();
    for (const control of Object.values(this.#pager)) control.disabled = true;
    replace(this.#message, failure(error));
  }

  #show(found: Rows, isUpdate: boolean): void {
    const { backward, after, offset } = this.#position;
    const hasMore = found.length > pageSize;
    const hasSkipped = after !== null || offset > 0;
    // Going back has reached the start, or the page's rows were deleted.
    if (backward ? !hasMore : hasSkipped && found.length === 0)
      return this.#go({ ...firstPage, backward: !backward && offset === 0 });
    const rows = found.slice(0, pageSize).map((values, i) => rowOf(this.#table, values, i));
    this.#rows = backward ? rows.reverse() : rows;
    this.#grid.show(this.#rows, isUpdate);
    this.#grid.root.ariaBusy = "false";
    const { first, previous, next, last } = this.#pager;
    const isFirst = (first.disabled = previous.disabled = !(backward || hasSkipped));
    const isLast = (next.disabled = last.disabled = !(backward ? hasSkipped : hasMore));
    this.#count({ rows: rows.length, isFirst, isLast });
    const { search, filters } = this.#selection;
    const nothing =
      search === "" && filters.length === 0
        ? empty("No rows yet", "They appear here as soon as they are written.")
        : empty("No matching rows", "Change the search or remove a filter.");
    replace(this.#message, rows.length === 0 && nothing);
  }

  async #turn(backward: boolean): Promise<void> {
    const edge = this.#rows.at(backward ? 0 : -1);
    if (edge === undefined || this.#grid.root.ariaBusy === "true") return;
    if (edge.key.length === 0) {
      const offset = Math.max(0, this.#position.offset + (backward ? -pageSize : pageSize));
      return this.#go({ ...firstPage, offset });
    }
    const { signal } = this.#reading;
    const after = await this.#placeOf(edge);
    if (!signal.aborted) this.#go({ backward, after, offset: 0 });
  }

  /** The row's place in the order, as `Position.after`. */
  async #placeOf(row: TableRow): Promise<Value[]> {
    const { sort } = this.#selection;
    const cell = row.cells[this.#table.columns.findIndex(({ name }) => name === sort)];
    if (sort === null || cell === undefined) return [...row.key];
    return [cell.size === undefined ? cell.value : await this.#store.value(row, sort), ...row.key];
  }

  /** Counts at once for a new page, or if the page contradicts the last count. */
  #count(page: PageFacts): void {
    const { counts } = this.#counter;
    const isOutdated = counts.total !== null && reconciled(counts, page).total === null;
    const isDue = this.#page === null || isOutdated;
    this.#page = page;
    if (isOutdated) this.#counter.counts = unknown;
    if (isDue) void this.#counter.start(() => this.#countQuery());
    this.#drawCounts();
  }

  async #countQuery(): Promise<Statement> {
    const [top] = this.#rows;
    const isByKey = this.#page?.isFirst === false && top !== undefined && top.key.length > 0;
    const after = isByKey ? await this.#placeOf(top) : null;
    return countQuery(this.#table, this.#selection, { ...this.#position, after });
  }

  #drawCounts(): void {
    const page = this.#page;
    const counts = page === null ? unknown : reconciled(this.#counter.counts, page);
    setText(this.#total, counts.total === null ? "" : count(counts.total, "row"));
    setText(this.#range, page === null ? "" : rangeText(counts, page));
  }

  #written(): void {
    if (!this.#reading.signal.aborted) this.#go(this.#position, true);
  }

  #open(row: TableRow, column?: number): void {
    this.#whole(row).then((whole) => openRow(this.#store, whole, column), fail);
  }

  async #follow(row: TableRow, reference: Reference | undefined): Promise<void> {
    if (reference === undefined) return;
    const parent = this.#session.node?.tables.find(({ name }) => name === reference.table);
    const filters = parentFilters(this.#table, await this.#store.whole(row), reference, parent);
    if (filters === null) return toast("A foreign key with a NULL refers to no row.", "warn");
    const fields = fieldsOf({ ...allRows, filters });
    location.assign(linkTo("tables", reference.table, fields));
  }

  /** A row of a view has no key, so it is found again by its position. */
  async #whole(row: TableRow): Promise<TableRow> {
    if (row.key.length > 0 || row.cells.every(({ size }) => size === undefined))
      return await this.#store.whole(row);
    const position = { ...firstPage, offset: this.#position.offset + Number(row.id) };
    const statement = pageQuery(this.#table, this.#selection, position, {
      rows: 1,
      bytes: wholeBytes,
    });
    const [values] = await this.#session.client.query(statement, { exact: true }).all();
    return values === undefined ? row : rowOf(this.#table, values);
  }

  /** Edits in place what fits on a line, and the rest in the row's form. */
  #edit(row: TableRow, i: number): void {
    const { name, type, generated } = this.#table.columns[i] as Column;
    const { value = null, size } = row.cells[i] ?? {};
    const isBlob = value instanceof Uint8Array || (value === null && /BLOB/i.test(type));
    const text = textOf(value);
    if (!this.#table.writable || generated || isBlob || size !== undefined || /[\r\n]/.test(text))
      return this.#open(row, i);
    this.#grid.edit(name, text, async (typed) => {
      await this.#store.update(row, new Map([[name, typedValue(typed, type, value)]]));
    });
  }

  async #describe(row: TableRow, i: number): Promise<void> {
    this.#describing.abort();
    const { signal } = (this.#describing = new AbortController());
    const { name, key, generated } = this.#table.columns[i] as Column;
    const origin = h("span");
    const type = storageClassOf(row.cells[i]?.value ?? null).toUpperCase();
    replace(this.#about, h("strong", {}, name), badge(type), origin);
    await pause(restMs, signal);
    if (signal.aborted || this.#table.kind !== "replicated") return;
    const otherwise =
      key > 0 ? "Part of the primary key" : generated ? "Generated" : "The default; never written";
    const text = await this.#store
      .origins(row)
      .then((origins) => origins.get(name) ?? otherwise, messageOf);
    setText(origin, text);
  }
}
