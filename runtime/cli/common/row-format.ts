/** Streams the rows of a query to the terminal. */
import type { Value } from "../../../core/crdt/value.ts";
import {
  literalText,
  type RowWriter,
  type TextFormat,
  textWriter,
} from "../../client/wire/row-writer.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { padded, widthsOf } from "./table.ts";
import type { Terminal } from "./terminal.ts";

export type RowFormat = "table" | TextFormat;
type Rows = readonly (readonly Value[])[];

/** @param header whether to print the column names first. */
export function rowWriter(
  format: RowFormat,
  columns: readonly string[],
  header: boolean,
  terminal: Terminal,
): RowWriter {
  if (format === "table") return tableWriter(columns, header, terminal);
  return textWriter(format, columns, (line) => terminal[printerOf(format)](line), { header });
}

/** Prints a whole result, with one write for each batch of rows. */
export async function printRows(
  format: RowFormat,
  columns: readonly string[],
  header: boolean,
  terminal: Terminal,
  batches: AsyncIterable<Rows> | Iterable<Rows>,
): Promise<void> {
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line);
  const writer = rowWriter(format, columns, header, { ...terminal, print, printExact: print });
  const flush = (): void => {
    if (lines.length > 0) terminal[printerOf(format)](lines.splice(0).join("\n"));
  };
  flush();
  for await (const rows of batches) {
    for (const row of rows) writer.row(row);
    flush();
  }
  writer.end();
  flush();
}

function printerOf(format: RowFormat): "print" | "printExact" {
  return format === "table" || format.endsWith("json") ? "print" : "printExact";
}

/** Column widths are measured over this many initial rows. A later, wider cell shifts only its own line. */
const rowsMeasured = 500;

/** @param narrow takes the rows instead if the table is wider than the terminal. */
export function tableWriter(
  columns: readonly string[],
  header: boolean,
  terminal: Terminal,
  narrow?: RowWriter,
): RowWriter {
  const held: (readonly Value[])[] = [];
  let print: RowWriter["row"] | null = null;
  const release = (): void => {
    if (print !== null) return;
    const names = header ? columns.map(shownLine) : [];
    const widths = widthsOf([names, ...held.map((row) => row.map(tableCell))]);
    const isWide = widths.reduce((sum, width) => sum + 2 + width, -2) > terminal.columns;
    if (narrow !== undefined && isWide) print = (row) => narrow.row(row);
    else {
      if (header) terminal.print(terminal.paint("bold", padded(names, widths).join("  ")));
      print = (row) =>
        terminal.print(dimNulls(padded(row.map(tableCell), widths), row, terminal).join("  "));
    }
    for (const row of held.splice(0)) print(row);
  };
  return {
    row(row) {
      if (print !== null) print(row);
      else if (held.push(row) === rowsMeasured) release();
    },
    end: release,
  };
}

/** Tells NULL from the text 'NULL'. */
export function dimNulls(
  cells: readonly string[],
  row: readonly Value[],
  { paint }: Terminal,
): string[] {
  return cells.map((cell, i) => (row[i] === null ? paint("dim", cell) : cell));
}

export function tableCell(value: Value): string {
  return typeof value === "string" ? shownLine(value) : literalText(value);
}
