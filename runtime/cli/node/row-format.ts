/** Streams the rows of a query in the requested output format. */
import stringWidth from "string-width";
import type { Value } from "../../../core/crdt/value.ts";
import { csvText, sheetText } from "../../service/csv.ts";
import { valueText } from "../../service/value-text.ts";
import { shownLine } from "../../observe/terminal-escape.ts";
import type { Terminal } from "../terminal.ts";

const rowFormats = ["table", "csv", "spreadsheet", "json", "ndjson"] as const;
export type RowFormat = (typeof rowFormats)[number];

export interface RowWriter {
  row(row: readonly Value[]): void;
  end(): void;
}

/** @param header whether to print the column names first. JSON names them in each row anyway. */
export function rowWriter(
  format: RowFormat,
  columns: readonly string[],
  header: boolean,
  terminal: Terminal,
): RowWriter {
  switch (format) {
    case "table":
      return new TableWriter(columns, header, terminal);
    case "csv":
      if (header) terminal.printExact(columns.map(csvText).join(","));
      return { row: (row) => terminal.printExact(row.map(csvCell).join(",")), end() {} };
    case "spreadsheet":
      if (header) terminal.printExact(columns.map(sheetText).join(","));
      return { row: (row) => terminal.printExact(row.map(sheetCell).join(",")), end() {} };
    case "ndjson":
      return { row: (row) => terminal.print(objectText(columns, row)), end() {} };
    case "json":
      return jsonWriter(columns, terminal);
  }
}

function jsonWriter(columns: readonly string[], terminal: Terminal): RowWriter {
  let last: string | null = null;
  let begun = false;
  const put = (comma: string): void => {
    if (last !== null) terminal.print(`  ${last}${comma}`);
  };
  return {
    row(row) {
      if (!begun) terminal.print("[");
      begun = true;
      put(",");
      last = objectText(columns, row);
    },
    end() {
      if (!begun) {
        terminal.print("[]");
        return;
      }
      put("");
      terminal.print("]");
    },
  };
}

/**
 * Column widths are measured over this many initial rows. A later, wider cell shifts only its own
 * line.
 */
const rowsMeasured = 500;
const gap = "  ";

class TableWriter implements RowWriter {
  readonly #columns: readonly string[];
  readonly #header: boolean;
  readonly #terminal: Terminal;
  #held: string[][] | null = [];
  readonly #widths: number[];

  constructor(columns: readonly string[], header: boolean, terminal: Terminal) {
    this.#columns = columns.map(shownLine);
    this.#header = header;
    this.#terminal = terminal;
    this.#widths = this.#columns.map((name) => (header ? stringWidth(name) : 0));
  }

  row(row: readonly Value[]): void {
    const cells = row.map(tableCell);
    if (this.#held === null) {
      this.#print(cells);
      return;
    }
    this.#held.push(cells);
    if (this.#held.length >= rowsMeasured) this.#release();
  }

  end(): void {
    this.#release();
  }

  #release(): void {
    const held = this.#held;
    if (held === null) return;
    this.#held = null;
    for (const cells of held) {
      cells.forEach((cell, i) => {
        this.#widths[i] = Math.max(this.#widths[i] ?? 0, widthOf(cell));
      });
    }
    if (this.#header) this.#print(this.#columns, (text) => this.#terminal.paint("bold", text));
    for (const cells of held) this.#print(cells);
  }

  #print(cells: readonly string[], paint = (text: string): string => text): void {
    const last = cells.length - 1;
    const padded = cells.map((cell, i) =>
      i === last ? cell : cell.padEnd((this.#widths[i] ?? 0) + cell.length - widthOf(cell)),
    );
    this.#terminal.print(paint(padded.join(gap)));
  }
}

/** Columns on a terminal. Measuring is slow, and pointless for a cell that fills several lines. */
function widthOf(cell: string): number {
  return cell.length > 500 || /^[ -~\u00ae-\u024f]*$/.test(cell) ? cell.length : stringWidth(cell);
}

export function tableCell(value: Value): string {
  if (value === null) return "NULL";
  if (value instanceof Uint8Array) return blobText(value);
  if (typeof value === "string") return shownLine(value);
  return valueText(value);
}

/** Follows RFC 4180. NULL is an empty field, and an empty string is "". */
function csvCell(value: Value): string {
  if (value === null) return "";
  if (value instanceof Uint8Array) return blobText(value);
  return typeof value === "string" ? csvText(value) : valueText(value);
}

function sheetCell(value: Value): string {
  return typeof value === "string" ? sheetText(value) : csvCell(value);
}

function blobText(bytes: Uint8Array): string {
  return `x'${Buffer.from(bytes).toString("hex")}'`;
}

export function objectText(columns: readonly string[], row: readonly Value[]): string {
  const cells = row.map((value, i) => `${JSON.stringify(columns[i] ?? "")}:${valueText(value)}`);
  return `{${cells.join(",")}}`;
}

/** Keys for JSON objects. A repeated name gets a suffix, as in a SQLite subquery: `id`, `id:1`. */
export function uniqueNames(columns: readonly string[]): readonly string[] {
  const taken = new Set(columns);
  return columns.map((name, i) => {
    if (columns.indexOf(name) === i) return name;
    let n = 1;
    while (taken.has(`${name}:${n}`)) n++;
    taken.add(`${name}:${n}`);
    return `${name}:${n}`;
  });
}
