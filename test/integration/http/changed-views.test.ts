/** A view that reads another table after a schema change shows nobody rows that they may not read. */
import { describe, expect, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { Lines, open } from "./open-stream.ts";
import { type Served, server } from "./served.ts";

const schemaWith = (table: string): string[] => [
  "CREATE TABLE published (id INTEGER PRIMARY KEY, v)",
  "CREATE TABLE drafts (id INTEGER PRIMARY KEY, v)",
  `CREATE VIEW posts AS SELECT id, v FROM ${table}`,
];
const [editor, web] = [createToken(), createToken()];
const tokens = [
  { name: "editor", hash: editor.hash, read: ["published", "drafts"], write: [], admin: false },
  { name: "web", hash: web.hash, read: ["published"], write: [], admin: false },
];
const rows = [
  "INSERT INTO published VALUES (1, 'open')",
  "INSERT INTO drafts VALUES (2, 'secret')",
];

async function follow(served: Served, { token }: typeof web, rest = "") {
  const body = rest.startsWith("/") ? undefined : '"SELECT v FROM posts"';
  const method = body === undefined ? "GET" : "POST";
  const response = await open(served, method, `/v1/subscriptions${rest}`, body, `Bearer ${token}`);
  const lines = new Lines(response);
  /** The text up to the first line with this word, or to the end of the stream. */
  const until = async (word: string): Promise<string> => {
    let text = "";
    while (!text.includes(word)) {
      const line = await lines.next().catch(() => null);
      if (line === null) break;
      text += JSON.stringify(line);
    }
    return text;
  };
  return { status: response.statusCode, id: String(response.headers["corro-query-id"]), until };
}

describe("LQ10: a view that has read a table which a token may not read", () => {
  const start = server({ tokens }, schemaWith("drafts"));

  test("keeps its past changes from that token, and from no other", async () => {
    const served = await start();
    const first = await follow(served, editor);
    served.node.store.commitSql(1, rows);
    await first.until("secret");
    served.node.migrate(schemaWith("published"));
    await first.until("open");
    expect((await follow(served, web, "?from=1")).status).toBe(400);
    expect((await follow(served, web, `/${first.id}?from=1`)).status).toBe(404);
    const resumed = await follow(served, editor, `/${first.id}?from=1`);
    expect(await resumed.until("open")).toContain("open");
    const fresh = await follow(served, web);
    expect(fresh.id).not.toBe(first.id);
    expect(await fresh.until("eoq")).toMatch(/^(?!.*secret).*open/);
  });
});

describe("LQ10: a view that comes to read such a table before the API knows of it", () => {
  const start = server({ tokens }, schemaWith("published"));

  test.each([0, 1])("ends that token's stream before any row, with %i workers", async (workers) => {
    const served = await start({ workers });
    const [allowed, refused] = [await follow(served, editor), await follow(served, web)];
    await Promise.all([allowed.until("eoq"), refused.until("eoq")]);
    served.node.store.migrate(1, schemaWith("drafts"));
    served.node.store.commitSql(2, rows);
    expect(await allowed.until("secret")).toContain("secret");
    expect(await refused.until("secret")).toMatch(/^{"error":"the token web may not read drafts/);
  });

  test("sends a new subscriber no first rows", async () => {
    const served = await start();
    served.node.store.commitSql(1, rows);
    served.node.store.migrate(2, schemaWith("drafts"));
    const refused = await follow(served, web);
    expect(await refused.until("eoq")).toMatch(/^{"error":"the token web may not read drafts/);
  });
});
