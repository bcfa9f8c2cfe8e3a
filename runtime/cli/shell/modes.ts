/** The shell's output: the formats of `patina query`, and three of the sqlite3 shell. */
import { writeFileSync } from "node:fs";
import { widthOf } from "../common/table.ts";
import type { RowWriter } from "../../client/wire/row-writer.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import type { modes } from "./command.ts";
import { orUsageError } from "../common/exit-codes.ts";
import { dimNulls, rowWriter, tableCell, tableWriter } from "../common/row-format.ts";
import type { Terminal } from "../common/terminal.ts";
import type { Session } from "./session.ts";
import { ownerOnly } from "../../engine/store/file/private-files.ts";

export type Mode = (typeof modes)[number];
type Output = Pick<Session, "mode" | "headers" | "nullValue" | "mayTurn" | "terminal">;

export function modeWriter(
  { mode, headers, nullValue, mayTurn, terminal }: Output,
  columns: readonly string[],
): RowWriter {
  const names = columns.map(shownLine);
  let writer: RowWriter;
  if (mode === "table") {
    const turns = mayTurn && terminal.rows() !== null && columns.length > 1;
    writer = tableWriter(
      columns,
      headers,
      terminal,
      turns ? lineWriter(names, terminal) : undefined,
    );
  } else if (mode === "line") writer = lineWriter(names, terminal);
  else if (mode === "list" || mode === "markdown") {
    const print = (cells: readonly string[]): void =>
      terminal.print(
        mode === "list" ? cells.join("|") : `| ${cells.map(markdownText).join(" | ")} |`,
      );
    if (headers || mode === "markdown") print(names);
    if (mode === "markdown") print(names.map(() => "---"));
    writer = { row: (row) => print(row.map(tableCell)), end() {} };
  } else return rowWriter(mode, columns, headers, terminal);
  return { ...writer, row: (row) => writer.row(row.map((value) => value ?? nullValue)) };
}

/** An underscore within a word is no markup. */
function markdownText(text: string): string {
  return text.replace(/[\\|`*[<&~]|\b_|_\b/g, "\\$&");
}

function lineWriter(names: readonly string[], terminal: Terminal): RowWriter {
  const width = Math.max(...names.map((name) => widthOf(name)));
  const labels = names.map(
    (name) => " ".repeat(width - widthOf(name)) + terminal.paint("bold", name),
  );
  let gap = "";
  return {
    row(row) {
      const cells = dimNulls(row.map(tableCell), row, terminal);
      terminal.print(gap + cells.map((cell, i) => `${labels[i]} = ${cell}`).join("\n"));
      gap = "\n";
    },
    end() {},
  };
}

/** Empties the file, and prints data to it. Messages stay on the screen. @throws CliError */
export function printingTo(path: string, terminal: Terminal): Terminal {
  const write = (text: string, flag: "w" | "a"): void => {
    orUsageError(`cannot write ${path}`, () =>
      writeFileSync(path, text, { flag, mode: ownerOnly }),
    );
  };
  write("", "w");
  const print = (line: string): void => write(`${line}\n`, "a");
  return { ...terminal, print, printExact: print, paint: (_, text) => text, rows: () => null };
}
