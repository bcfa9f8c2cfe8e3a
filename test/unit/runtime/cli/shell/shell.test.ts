/** The parts of the shell that need no node. */
import { readFileSync, statSync } from "node:fs";
import { Readable } from "node:stream";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { complete } from "../../../../../runtime/cli/shell/completion.ts";
import { errorAt } from "../../../../../runtime/cli/shell/error-place.ts";
import { History } from "../../../../../runtime/cli/shell/history.ts";
import { linesOf } from "../../../../../runtime/cli/shell/input-lines.ts";
import { SchemaDraft } from "../../../../../runtime/base/sqlite/schema-draft.ts";
import { StatementReader } from "../../../../../runtime/cli/shell/statements.ts";
import { processTerminal } from "../../../../../runtime/cli/common/terminal.ts";
import { temporaryFolder } from "../../../../support/patina-process.ts";

describe("statements", () => {
  const trigger =
    "CREATE TRIGGER t AFTER INSERT ON a BEGIN\n SELECT CASE WHEN 1 THEN 2 END;\n SELECT 'END;';\nend";
  test.each([
    ["SELECT 1; SELECT 2;;\nSELECT 3", ["SELECT 1", "SELECT 2", "SELECT 3"]],
    [
      "SELECT 'a;\n.quit\n''b', \"c;\", [d;], `e;`;",
      ["SELECT 'a;\n.quit\n''b', \"c;\", [d;], `e;`"],
    ],
    ["-- it's; here\n/* a;\n.b */\n.tables\nSELECT 1 -- ;\n;", [".tables", "SELECT 1 -- ;"]],
    [`${trigger}; BEGIN; END;`, [trigger, "BEGIN", "END"]],
    ["-- patina: local\nCREATE TABLE a (b);", ["-- patina: local\nCREATE TABLE a (b)"]],
    ["SELECT\n.5; -- done", ["SELECT\n.5"]],
  ])("%j", (text, wanted) => {
    const reader = new StatementReader("f");
    const found = [...text.split("\n").flatMap((line) => reader.take(line)), ...reader.end()];
    expect(found.map((one) => one.text.trim())).toEqual(wanted);
  });

  test("lines keep their carriage returns, in UTF-8 split anywhere and in UTF-16", async () => {
    const text = "\ufeffä\r\n日本\rx\nend";
    const read = (...chunks: Buffer[]) => Array.fromAsync(linesOf(Readable.from(chunks), "f"));
    const wanted = ["ä\r", "日本\rx", "end"];
    expect(await read(...[...Buffer.from(text)].map((byte) => Buffer.of(byte)))).toEqual(wanted);
    expect(await read(Buffer.from(text, "utf16le"))).toEqual(wanted);
    await expect(read(Buffer.from("a\nä\n", "latin1"))).rejects.toThrow("not UTF-8 (line 2)");
    expect(await read(Buffer.from("-- a\rb"))).toEqual(["-- a", "b"]);
  });

  test("the lines before an invalid one are read", async () => {
    const lines = linesOf(Readable.from([Buffer.from("a\nä\n", "latin1")]), "f");
    expect((await lines.next()).value).toBe("a");
    await expect(lines.next()).rejects.toThrow("line 2");
  });
});

test.each([
  ["SELECT 1, 2,\n 3,, 4, 5", 'near ",": syntax error', "f:11", "3,, 4, 5\n    ^"],
  [
    "SELECT '日本', b, a.b",
    "no such column: a.b",
    "f:10",
    `SELECT '日本', b, a.b\n${" ".repeat(20)}^`,
  ],
  ["SELECT (1", "incomplete input", "f:10", `SELECT (1\n${" ".repeat(11)}^`],
  ["SELECT\n'a", `unrecognized token: "'a"`, "f:11", "'a\n  ^"],
  ["DELETE FROM a", "FOREIGN KEY constraint failed", "f:10", "DELETE FROM a"],
])("an error in %j points at its place", (text, message, place, shown) => {
  const error = errorAt({ text, source: "f", line: 10, at: 0 }, 1, message);
  expect(error.message).toBe(`${place}: ${message}\n  ${shown}`);
});

const schema = [
  'CREATE TABLE people /* patina: was users */ (id INTEGER PRIMARY KEY, mail TEXT, "first name" TEXT)',
  "CREATE TABLE orders (id INTEGER PRIMARY KEY, made TEXT)",
  "CREATE INDEX by_mail ON people (mail)",
  "CREATE VIEW trouble AS SELECT * FROM patina_conflicts",
];

test.each([
  ["sel", "", ["select"]],
  ["SELECT * FROM P", "", ["people"]],
  ["SELECT mai", "", ["mail"]],
  ["SELECT o.m", " FROM people p JOIN orders AS o", ["made"]],
  ['SELECT * FROM people\nWHERE "fi', "", ['"first name"']],
  ["SELECT 'peo", "", []],
  [".ti", "", [".timer"]],
  [".mode j", "", ["json"]],
])("%j is completed", (before, after, wanted) => {
  expect(complete(before, after, new SchemaDraft(schema))[0]).toEqual(wanted);
});

describe("a draft of the schema", () => {
  const drafted = (...statements: string[]): string => {
    const draft = new SchemaDraft(schema);
    for (const sql of statements) draft.run(sql);
    return draft
      .files()
      .map(({ text }) => text)
      .join(";\n");
  };

  test("names each renamed table and column as the cluster knows it now", () => {
    const text = drafted(
      "ALTER TABLE people RENAME TO a",
      "alter table main.A rename to b",
      "ALTER TABLE b RENAME mail TO post",
    );
    expect(text).toContain(
      '"b" /* patina: was people */ (id INTEGER PRIMARY KEY, post /* patina: was mail */',
    );
    expect(text).toContain('ON "b" (post)');
  });

  test("drops a table with its indexes, and keeps a final patina comment", () => {
    const text = drafted("DROP TABLE people", "ALTER TABLE orders ADD n INTEGER -- patina: max\n");
    expect(text).not.toMatch(/people|by_mail/);
    expect(text).toContain("n INTEGER /* patina: max */)");
  });

  test("leaves the schema alone for IF EXISTS and IF NOT EXISTS", () => {
    expect(drafted("DROP TABLE IF EXISTS a", "CREATE TABLE IF NOT EXISTS orders (a)")).toBe(
      drafted(),
    );
  });

  test.each([
    [["CREATE TABLE Orders (a)"], "already exists"],
    [["CREATE TABLE a AS SELECT * FROM orders"], "INSERT … SELECT"],
    [["DROP TABLE patina_conflicts"], "belongs to Patina"],
    [["DROP TABLE orders", "CREATE TABLE orders (id INTEGER PRIMARY KEY)"], "COMMIT before"],
    [["ALTER TABLE orders DROP made", "ALTER TABLE orders ADD made"], "COMMIT before"],
  ])("refuses %j", (statements, why) => {
    expect(() => drafted(...statements)).toThrow(why);
  });
});

test("the history is private, and holds a statement of several lines as one entry", () => {
  const folder = temporaryFolder();
  onTestFinished(() => {
    folder.remove();
    vi.unstubAllEnvs();
  });
  vi.stubEnv("PATINA_HISTORY", folder.path("history"));
  const terminal = processTerminal({ quiet: true });
  new History(terminal).add("SELECT '--', 'a\nb' -- why\n  FROM a;");
  expect(new History(terminal).entries).toEqual([
    "SELECT '--', ('a' || char(10) || 'b') /* why */ FROM a;",
  ]);
  expect(readFileSync(folder.path("history"), "utf8")).toContain("FROM a;\n");
  expect(statSync(folder.path("history")).mode & 0o077).toBe(0);
});
