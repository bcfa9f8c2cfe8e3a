/** The error of a write quotes no value that the token may not read. */
import { describe, expect, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { overHttp1, posted, server } from "./served.ts";

const rights = {
  writer: { read: ["pub"], write: ["*"], admin: false },
  reader: { read: ["pub", "wo"], write: ["*"], admin: false },
  all: { read: ["*"], write: ["*"], admin: false },
};
const secrets = new Map<string, string>();
const tokens = Object.entries(rights).map(([name, held]) => {
  const { token, hash } = createToken();
  secrets.set(name, token);
  return { name, hash, ...held };
});

const path = "json_extract(doc, '$.' || field)";
const wo = (more = ""): string =>
  `CREATE TABLE wo (id INTEGER PRIMARY KEY NOT NULL, field TEXT, doc TEXT${more})`;
const pub = "CREATE TABLE pub (id INTEGER PRIMARY KEY NOT NULL, v TEXT)";
const update = `UPDATE wo SET doc = '{"a":[]}'`;
const insert = "INSERT INTO pub VALUES (1, 'v')";
const onInsert = (body: string): string =>
  `CREATE TRIGGER g AFTER INSERT ON pub BEGIN ${body}; END`;
const search = "CREATE VIRTUAL TABLE search USING fts5(v)";
const feeds = (value: string): string => onInsert(`INSERT INTO search (v) SELECT ${value} FROM wo`);

describe.each([
  ["a generated column", [wo(`, val AS (${path})`)], update, "bad JSON path", "reader"],
  ["a CHECK", [wo(`, CHECK (${path} IS NULL)`)], update, "bad JSON path", "reader"],
  ["an index", [wo(), `CREATE INDEX i ON wo (${path})`], update, "bad JSON path", "reader"],
  [
    "a trigger's write",
    [wo(`, val AS (${path})`), onInsert(update)],
    insert,
    "bad JSON path",
    "reader",
  ],
  [
    "a trigger that needs no rights",
    [wo(), search, feeds(`json_extract('{}', field)`)],
    insert,
    "bad JSON path",
    "all",
  ],
  ["its RAISE", [wo(), search, feeds("RAISE(ABORT, field)")], insert, "a trigger refused", "all"],
  [
    "a RAISE of a literal",
    [wo(), search, feeds("RAISE(ABORT, 'isn''t open')")],
    insert,
    "isn't open",
    null,
  ],
  [
    "a failed constraint",
    [wo(", CHECK (doc = '{}')")],
    update,
    "CHECK constraint failed: doc",
    null,
  ],
])("the error of %s", (_, schema, sql, told, entitled) => {
  const start = server({ tokens }, [pub, ...schema]);

  test("has a stored value only for a token that may read it", async () => {
    const served = await start();
    const run = async (name: string, statement: string): Promise<string> => {
      const headers = { authorization: `Bearer ${secrets.get(name)}` };
      return (await overHttp1(served, posted("/v1/transactions", [statement], headers))).text;
    };
    await run("all", "INSERT INTO wo (id, field, doc) VALUES (1, 'a[SECRET', '{}')");
    const answer = await run("writer", sql);
    expect(answer).toContain(told);
    expect(answer).not.toContain("SECRET");
    if (entitled !== null) expect(await run(entitled, sql)).toContain("SECRET");
  });
});
