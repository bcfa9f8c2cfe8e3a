/** The shell's output modes: the formats of `patina query`, and two of the sqlite3 shell. */
import stringWidth from "string-width";
import { type RowWriter } from "../../client/wire/row-writer.ts";
import { shownLine } from "../../observe/terminal-escape.ts";
import type { modes } from "../commands/sql.ts";
import { rowWriter, tableCell } from "../node/row-format.ts";
import type { Terminal } from "../terminal.ts";

export type Mode = (typeof modes)[number];

export function modeWriter(
  mode: Mode,
  columns: readonly string[],
  header: boolean,
  terminal: Terminal,
): RowWriter {
  if (mode !== "line" && mode !== "list") return rowWriter(mode, columns, header, terminal);
  const names = columns.map(shownLine);
  if (mode === "list") {
    if (header) terminal.print(names.join("|"));
    return { row: (row) => terminal.print(row.map(tableCell).join("|")), end() {} };
  }
  const width = Math.max(...names.map((name) => stringWidth(name)));
  const labels = names.map(
    (name) => " ".repeat(width - stringWidth(name)) + terminal.paint("bold", name),
  );
  let gap = "";
  return {
    row(row) {
      terminal.print(gap + row.map((value, i) => `${labels[i]} = ${tableCell(value)}`).join("\n"));
      gap = "\n";
    },
    end() {},
  };
}
