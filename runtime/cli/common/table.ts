/** Pads cells into columns two spaces apart. It is apart from `format.ts` because measuring text loads a large library. */
import stringWidth from "string-width";
import { shownLine } from "../../engine/observe/terminal-escape.ts";

export type Align = "left" | "right";
type Cells = readonly string[];

/** Lines have no trailing spaces, and no cell spans two lines. */
export function formatTable(given: readonly Cells[], aligns: readonly Align[]): string[] {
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

/** Columns on a terminal. Measuring is slow, and pointless for a cell that fills several lines. */
function widthOf(cell: string): number {
  return cell.length > 500 || /^[ -~\u00ae-\u024f]*$/.test(cell) ? cell.length : stringWidth(cell);
}
