/** The console's grid of rows, with one tab stop. Arrow keys move in it, and rows that change are updated in place. */
import { storageClassOf, type Value, valuesEqual } from "../../core/crdt/value.ts";
import { type Child, h, replace } from "../ui/dom.ts";
import { bytes } from "./format.ts";
import { textOf } from "./values.ts";
import { iconButton, messageOf, toast } from "./widgets.ts";

export interface Cell {
  readonly value: Value;
  /** The size in bytes of the whole value, if `value` is only its start. */
  readonly size?: number;
}

export interface GridRow {
  readonly id: string;
  readonly cells: readonly Cell[];
}

export interface GridActions<Row> {
  /** Enter, F2 or a double click on a cell. */
  activate(row: Row, column: number): void;
  /** Space, or the button at the start of a row. */
  open(row: Row): void;
  /** The table that the column refers to. Its cells get a button that calls `follow`, as Ctrl+Enter does. */
  target?(column: number): string | undefined;
  follow?(row: Row, column: number): void;
  remove?(row: Row): void;
  /** Called when another cell becomes current, or the current cell's value changes. */
  moved?(row: Row, column: number): void;
}

const shownCharacters = 200;
const shownBytes = 8;
const pageRows = 15;

export class Grid<Row extends GridRow> {
  readonly root: HTMLElement;
  readonly #head = h("tr");
  readonly #body = h("tbody");
  readonly #actions: GridActions<Row>;
  #rows: readonly Row[] = [];
  #current: HTMLTableCellElement | null = null;
  /** Rows must not move while a cell is edited, so this holds the `show` to run afterwards. Null when no cell is edited. */
  #deferred: (() => void) | null = null;
  #abandon: (() => void) | null = null;

  constructor(label: string, actions: GridActions<Row>) {
    this.#actions = actions;
    const table = h(
      "table",
      { role: "grid", "aria-label": label },
      h("thead", {}, this.#head),
      this.#body,
    );
    this.root = h("div", { class: "grid", tabindex: -1 }, table);
    this.#body.addEventListener("keydown", (event) => this.#onKey(event));
    this.#body.addEventListener("focusin", ({ target }) => {
      if (isValueCell(target)) this.#moveTo(target);
    });
    this.#body.addEventListener("dblclick", ({ target }) => {
      if (isValueCell(target)) actions.activate(this.#rowOf(target), target.cellIndex - 1);
    });
  }

  setHeadings(headings: readonly Child[]): void {
    const first = h("th", { scope: "col" }, h("span", { class: "visually-hidden" }, "Row"));
    replace(this.#head, first, ...headings);
  }

  /** @param marksChanges whether to highlight the values that differ from those shown. */
  show(rows: readonly Row[], marksChanges = false): void {
    if (this.#deferred !== null) {
      this.#deferred = () => this.show(rows, marksChanges);
      return;
    }
    const lines = this.#body.rows;
    const old = new Map(this.#rows.map((row, i) => [row.id, { row, line: lines[i] }]));
    const hadFocus = this.#body.contains(document.activeElement);
    const [y, x] = this.#current === null ? [0, 1] : placeOf(this.#current);
    const kept = new Set(rows.map(({ id }) => id));
    for (const [id, { line }] of old) if (!kept.has(id)) line?.remove();
    this.#rows = rows;
    let isCurrentChanged = false;
    for (const [i, row] of rows.entries()) {
      const before = old.get(row.id);
      const line = before?.line ?? this.#newLine(row);
      if (lines[i] !== line) this.#body.insertBefore(line, lines[i] ?? null);
      for (const [k, cell] of row.cells.entries()) {
        const was = before?.row.cells[k];
        if (was !== undefined && was.size === cell.size && valuesEqual(was.value, cell.value))
          continue;
        const element = line.cells[k + 1] as HTMLTableCellElement;
        fill(element, cell);
        if (cell.value !== null) this.#addLink(element, k);
        if (marksChanges) flash(element);
        isCurrentChanged ||= element === this.#current;
      }
    }
    const current = this.#current?.isConnected === true ? this.#current : this.#cellAt(y, x);
    if (current !== this.#current) this.#setCurrent(current);
    if (hadFocus) current?.focus({ preventScroll: true });
    if (current !== null && isCurrentChanged) this.#moveTo(current);
  }

  /** Edits the current cell in place. Only Enter saves. @param save rejects with the reason if the text cannot be stored. */
  edit(label: string, text: string, save: (text: string) => Promise<void>): void {
    const cell = this.#current;
    if (cell === null || this.#deferred !== null) return;
    this.#deferred = () => {};
    const input = h("input", { "aria-label": label, spellcheck: "false", enterkeyhint: "done" });
    input.value = text;
    let isOpen = true;
    const finish = (): void => {
      isOpen = false;
      this.#abandon = null;
      if (document.activeElement === input) cell.focus();
      input.remove();
      const showNewest = this.#deferred;
      this.#deferred = null;
      showNewest?.();
    };
    const commit = async (): Promise<void> => {
      if (!isOpen || input.readOnly) return;
      input.readOnly = true;
      try {
        if (input.value !== text) await save(input.value);
        finish();
      } catch (error) {
        input.readOnly = false;
        input.ariaInvalid = "true";
        toast(messageOf(error), "bad");
        // What was typed stays only while the user is still here to correct it.
        if (document.activeElement !== input) finish();
      }
    };
    const abandon = (this.#abandon = () => {
      if (!isOpen || input.readOnly) return;
      if (input.value !== text)
        toast(
          `Not saved in ${label}: "${previewOf({ value: input.value })}". Press Enter to save a cell.`,
          "warn",
        );
      finish();
    });
    // The user may go to another window to copy a value.
    input.addEventListener("blur", () => document.hasFocus() && abandon());
    input.addEventListener("keydown", ({ key, isComposing }) => {
      if (key === "Enter" && !isComposing) void commit();
      else if (key === "Escape" && !input.readOnly) finish();
    });
    cell.append(input);
    input.focus();
    input.select();
  }

  /** Ends an edit without saving it. */
  abandonEdit(): void {
    this.#abandon?.();
  }

  #newLine(row: Row): HTMLTableRowElement {
    const open = (): void => this.#actions.open(this.#rowOf(first));
    const first = h("td", {}, iconButton("expand", "Open the row", open, { tabindex: -1 }));
    return h("tr", {}, first, ...row.cells.map(() => h("td", { tabindex: -1 })));
  }

  #addLink(cell: HTMLTableCellElement, column: number): void {
    const target = this.#actions.target?.(column);
    const follow = (): void => this.#actions.follow?.(this.#rowOf(cell), column);
    if (target !== undefined)
      cell.append(
        iconButton("link", `Go to the row in ${target}`, follow, {
          tabindex: -1,
          class: "icon-button link",
        }),
      );
  }

  #rowOf(cell: HTMLTableCellElement): Row {
    return this.#rows[placeOf(cell)[0]] as Row;
  }

  /** The nearest cell with a value; null if there are no rows. */
  #cellAt(y: number, x: number): HTMLTableCellElement | null {
    const line = this.#body.rows[Math.max(0, Math.min(y, this.#rows.length - 1))];
    return line?.cells[Math.max(1, Math.min(x, line.cells.length - 1))] ?? null;
  }

  #setCurrent(cell: HTMLTableCellElement | null): void {
    if (this.#current !== null) this.#current.tabIndex = -1;
    this.#current = cell;
    if (cell !== null) cell.tabIndex = 0;
  }

  #moveTo(cell: HTMLTableCellElement): void {
    this.#setCurrent(cell);
    this.#actions.moved?.(this.#rowOf(cell), cell.cellIndex - 1);
  }

  #onKey(event: KeyboardEvent): void {
    const { target, key, ctrlKey, metaKey, altKey } = event;
    if (!isValueCell(target) || altKey) return;
    const [y, x] = placeOf(target);
    const far = ctrlKey || metaKey ? Infinity : 0;
    const moves: Readonly<Record<string, readonly [number, number]>> = {
      ArrowUp: [y - 1, x],
      ArrowDown: [y + 1, x],
      ArrowLeft: [y, x - 1],
      ArrowRight: [y, x + 1],
      PageUp: [y - pageRows, x],
      PageDown: [y + pageRows, x],
      Home: [y - far, 1],
      End: [y + far, Infinity],
    };
    const to = moves[key];
    if (to !== undefined) this.#cellAt(...to)?.focus();
    else if (key === "Enter" && far > 0) this.#actions.follow?.(this.#rowOf(target), x - 1);
    else if (key === "Enter" || key === "F2") this.#actions.activate(this.#rowOf(target), x - 1);
    else if (key === " ") this.#actions.open(this.#rowOf(target));
    else if (key === "Delete") this.#actions.remove?.(this.#rowOf(target));
    else return;
    event.preventDefault();
  }
}

function isValueCell(target: EventTarget | null): target is HTMLTableCellElement {
  return target instanceof HTMLTableCellElement && target.cellIndex > 0;
}

function placeOf(cell: HTMLTableCellElement): [row: number, column: number] {
  return [(cell.parentElement as HTMLTableRowElement).sectionRowIndex, cell.cellIndex];
}

function fill(element: HTMLElement, cell: Cell): void {
  element.className = storageClassOf(cell.value);
  element.textContent = previewOf(cell);
}

/** A value on one short line. */
export function previewOf({ value, size }: Cell): string {
  if (value === null) return "NULL";
  if (value instanceof Uint8Array) {
    const start = textOf(value.subarray(0, shownBytes)) + (value.length > shownBytes ? "…" : "");
    return `x'${start}' · ${bytes(size ?? value.length)}`;
  }
  const text = textOf(value);
  const isCut = size !== undefined || text.length > shownCharacters;
  return text.slice(0, shownCharacters).replace(/\r\n|[\r\n]/g, " ↵ ") + (isCut ? "…" : "");
}

function flash(element: HTMLElement): void {
  if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
  element.animate([{ backgroundColor: "var(--differs-wash)", offset: 0 }], 1500);
}
