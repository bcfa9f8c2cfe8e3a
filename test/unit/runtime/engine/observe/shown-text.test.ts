/** What somebody else has put into rows and names stays text on a terminal, and in a spreadsheet. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Value } from "../../../../../core/crdt/value.ts";
import { type RowFormat, rowWriter } from "../../../../../runtime/cli/common/row-format.ts";
import { formatTable } from "../../../../../runtime/cli/common/table.ts";
import type { Terminal } from "../../../../../runtime/cli/common/terminal.ts";
import { startLog } from "../../../../../runtime/engine/observe/logger.ts";
import {
  shownLine,
  escapeForTerminal,
} from "../../../../../runtime/engine/observe/terminal-escape.ts";

/** Category C of Unicode but for what writing itself needs: joiners, soft hyphens, private use. */
const moves = /[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/u;
const odd = fc.string({
  unit: fc.oneof(
    fc.integer({ min: 0, max: 0xa0 }).map((code) => String.fromCharCode(code)),
    fc.integer({ min: 0x2000, max: 0x2070 }).map((code) => String.fromCharCode(code)),
    fc.constantFrom("ä", "😀", "\u061c", "\ufeff", '"', "\\"),
  ),
});

function written(format: RowFormat, columns: readonly string[], row: readonly Value[]): string {
  const lines: string[] = [];
  const print = (text: string): void => void lines.push(text);
  const terminal = { print, printExact: print, paint: (_, text) => text } as Partial<Terminal>;
  const writer = rowWriter(format, columns, true, terminal as Terminal);
  writer.row(row);
  writer.end();
  return lines.join("\n");
}

describe("text for a terminal", () => {
  test("has no control characters", () => {
    fc.assert(
      fc.property(odd, (text) => {
        expect(shownLine(text)).not.toMatch(moves);
        expect(escapeForTerminal(text).replace(/[\n\t]/g, "")).not.toMatch(moves);
      }),
    );
  });

  test("a text of JSON means the same", () => {
    fc.assert(
      fc.property(odd, (text) => {
        expect(JSON.parse(escapeForTerminal(JSON.stringify({ text })))).toEqual({ text });
      }),
    );
  });

  test("a table has a line for each row, whatever is in it", () => {
    fc.assert(
      fc.property(odd, odd, (name, value) => {
        const lines = written("table", [name, "b"], [value, 1]).split("\n");
        expect(lines).toHaveLength(2);
        for (const line of [...lines, ...formatTable([[name, value]], ["left", "right"])]) {
          expect(line).not.toMatch(moves);
        }
      }),
    );
  });

  test("a log has a line for each entry, whatever is in it", () => {
    for (const format of ["text", "json"] as const) {
      const lines: string[] = [];
      const destination = { write: (line: string) => void lines.push(line) };
      const name = "n\n\u001b[2J";
      const { log } = startLog({ format, level: "info", name, destination });
      log.info({ peer: "p\u009b2J\u202e" }, "from\u001b]0;x\u0007 a peer\n");
      expect(lines).toHaveLength(1);
      expect(lines[0]?.slice(0, -1)).not.toMatch(moves);
    }
  });
});

test.each(["json", "ndjson"] as const)("%s keeps columns of the same name", (format) => {
  expect([JSON.parse(written(format, ["id", "id"], [1, 70]))].flat()).toEqual([
    { id: 1, "id:1": 70 },
  ]);
});

test("a table allows for wide characters", () => {
  expect(
    formatTable(
      [
        ["日本", "x"],
        ["a", "y"],
      ],
      [],
    ),
  ).toEqual(["日本  x", "a     y"]);
});

describe("CSV", () => {
  const texts = ["=1+1", "+1", "-1+cmd|' /C calc'!A0", "@SUM(A1)", "\t=1", " =1", "\r\n=1", "＝1"];

  test.each(texts)("for spreadsheets keeps %j as text", (text) => {
    const cell = written("spreadsheet", ["a"], [text]).slice("a\n".length);
    expect(cell.replace(/^"/, "")).toMatch(/^'/);
  });

  test("for spreadsheets quotes all text, and nothing else", () => {
    const row: readonly Value[] = [-1, "a=b", "", null, { real: -2 }, "x, y"];
    expect(written("spreadsheet", ["=a"], row)).toBe(`'=a\n-1,"a=b","",,-2.0,"x, y"`);
  });

  test("for programs is exact", () => {
    expect(written("csv", ["a", "b"], ["=1+1", "\u001b[2J"])).toBe("a,b\n=1+1,\u001b[2J");
  });
});
