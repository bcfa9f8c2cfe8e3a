/** A saved schema file changes in the cluster only what was edited in it. */
import { expect, test } from "vitest";
import { mergeSchema } from "../../../../../runtime/cli/project/schema-merge.ts";

const table = (name: string, columns = ""): string =>
  `CREATE TABLE ${name} ( id INTEGER PRIMARY KEY${columns} )`;
const was = (name: string, former: string): string => `${name} /* patina: was ${former} */`;
const index = (on: string): string => `CREATE INDEX i ON ${on} (id)`;

test.each<[title: string, base: string[], file: string[], cluster: string[], merged: string[]]>([
  ["keeps an imported table", [], [table("a")], [table("b")], [table("a"), table("b")]],
  [
    "keeps a column that the shell added",
    [table("a")],
    [table("a", ", x")],
    [table("a", ", y")],
    [table("a", ", x, y")],
  ],
  [
    "drops what was removed from the file",
    [table("a"), table("b", ", x")],
    [table("b")],
    [table("a"), table("b", ", x"), index("a")],
    [table("b")],
  ],
  [
    "does not bring back what the shell dropped",
    [table("a"), table("b", ", x")],
    [table("a"), table("b", ", x, y")],
    [table("b")],
    [table("b", ", y")],
  ],
  [
    "edits a table that the shell renamed",
    [table("a", ", x")],
    [table("a", ", x TEXT")],
    [table(was("b", "a"), `, ${was("y", "x")}`)],
    [table("b", ", y TEXT")],
  ],
  [
    "renames a table with the shell's index",
    [table("a")],
    [table(was("b", "a"))],
    [table("a"), index("a")],
    [table(was("b", "a")), index("b")],
  ],
  [
    "ignores an old rename when the name is reused",
    [table(was("b", "a"))],
    [table(was("b", "a"))],
    [table(was("b", "a")), table(was("a", "a~2"))],
    [table("b"), table("a")],
  ],
  [
    "takes over an imported table",
    [],
    [table("a")],
    ['CREATE TABLE a (id INTEGER, x, PRIMARY KEY ("id"))'],
    [table("a", ", x")],
  ],
])("%s", (_title, base, file, cluster, merged) => {
  const { files } = mergeSchema(base.join(";"), { name: "s.sql", text: file.join(";") }, cluster);
  expect(files.map(({ text }) => text.replace(/\s+/g, " "))).toEqual(merged);
});

test("a syntax error names its line", () => {
  const text = "\nCREATE TABLE a (id INTEGER PRIMARY KEY,\n, x);";
  expect(() => mergeSchema("", { name: "s.sql", text }, [])).toThrow(
    's.sql:3: near ",": syntax error',
  );
});
