/** Pads cells into columns two spaces apart. */
import { createRequire } from "node:module";
import { shownLine } from "../../engine/observe/terminal-escape.ts";

export type Align = "left" | "right";
type Cells = readonly string[];

/** Lines have no trailing spaces, and no cell spans two lines. A column without an alignment is flush left. */
export function formatTable(given: readonly Cells[], aligns: readonly Align[] = []): string[] {
  const rows = given.map((row) => row.map(shownLine));
  const widths = widthsOf(rows);
  return rows.map((row) => padded(row, widths, aligns).join("  ").trimEnd());
}

export function widthsOf(rows: readonly Cells[]): number[] {
  const widths: number[] = [];
  for (const row of rows)
    row.forEach((cell, i) => (widths[i] = Math.max(widths[i] ?? 0, widthOf(cell))));
  return widths;
}

export function padded(
  cells: Cells,
  widths: readonly number[],
  aligns: readonly Align[] = [],
): string[] {
  return cells.map((cell, i) => {
    const length = (widths[i] ?? 0) + cell.length - widthOf(cell);
    if (aligns[i] === "right") return cell.padStart(length);
    return i === cells.length - 1 ? cell : cell.padEnd(length);
  });
}

/** Loaded on first use: its Unicode tables take longer to set up than most commands take to run. */
let library: typeof import("string-width") | undefined;

/** Columns on a terminal. Measuring is slow, and pointless for a cell that fills several lines. */
export function widthOf(cell: string): number {
  if (cell.length > 500 || /^[ -~\u00ae-\u024f]*$/.test(cell)) return cell.length;
  library ??= createRequire(import.meta.url)("string-width") as typeof import("string-width");
  return library.default(cell);
}
