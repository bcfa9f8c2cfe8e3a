/** Rights are held at the moment of the answer, for what waits or goes on while tokens and views change. */
import { connect } from "node:net";
import { describe, expect, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import type { TokenConfig } from "../../../runtime/engine/config/node-config.ts";
import { Lines, open, until } from "./open-stream.ts";
import { type Answer, lines, overHttp1, posted, type Served, server } from "./served.ts";
import { smallActor } from "./small-node.ts";

const tables = [
  "CREATE TABLE a (id INTEGER PRIMARY KEY, v)",
  "CREATE TABLE b (id INTEGER PRIMARY KEY, v)",
];
const board = (table: string) => `CREATE VIEW board AS SELECT id, v FROM ${table}`;

const secret = createToken();
const team = (read: readonly string[]): TokenConfig => {
  return { name: "team", hash: secret.hash, read, write: [], admin: false };
};
const other: TokenConfig = { ...team(["*"]), name: "other", hash: createToken().hash };
const authorization = `Bearer ${secret.token}`;
const endless = JSON.stringify(
  "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT x, (SELECT max(v) FROM a) FROM c",
);

describe("rights of waiting and running requests", () => {
  const start = server({ tokens: [other, team(["*"])] }, [...tables, board("a")]);

  const narrowed: readonly (readonly [string, readonly TokenConfig[], string])[] = [
    ["narrowed", [other, team(["b"])], "forbidden"],
    ["revoked", [other], "unauthorized"],
  ];

  test.each(narrowed)("a trace ends when its token is %s", async (_how, tokens, code) => {
    const served = await start();
    const trace = new Lines(await open(served, "GET", "/v1/trace", undefined, authorization));
    expect(await trace.next()).toMatchObject({ trace: 1 });
    served.reloadTokens(tokens);
    expect(await trace.next()).toMatchObject({ k: "error", error: expect.any(String), code });
    expect(await trace.next()).toBeNull();
    await until(() => !served.node.trace.active);
  });

  test.each(narrowed)("a query that sends rows ends when its token is %s", async (how, tokens) => {
    const served = await start();
    const rows = await open(served, "POST", "/v1/queries?timeout=0", endless, authorization);
    // Its reader waits for the client, which has taken nothing yet.
    await until(() => served.node.rowsRead > 10_000);
    served.reloadTokens(tokens);
    await until(() => served.node.openQueries === 0);
    let text = "";
    for await (const part of rows.setEncoding("utf8")) text += part as string;
    const said = how === "revoked" ? "the token was revoked" : "the token team may not read a";
    expect(JSON.parse(text.trimEnd().split("\n").at(-1) ?? "")).toEqual({ error: said });
  });

  test.each(narrowed)(
    "one that waits for its first row is refused when its token is %s",
    async (_how, tokens, code) => {
      const served = await start();
      let waits = false;
      served.node.beforeBatch = () => {
        waits = true;
        return new Promise(() => {});
      };
      const answer = overHttp1(served, posted("/v1/queries", "SELECT * FROM a", { authorization }));
      await until(() => waits);
      served.reloadTokens(tokens);
      expect(lines(await answer)).toMatchObject([{ code }]);
    },
  );

  /** Waits for the next version of the node. */
  function later(served: Served, sql: string): Promise<Answer> {
    const headers = { authorization, "x-patina-min-version": `${smallActor}:1` };
    return overHttp1(served, posted("/v1/queries?timeout=60", sql, headers));
  }

  test.each(narrowed)(
    "one that waits for a version is refused when its token is %s",
    async (_how, tokens, code) => {
      const served = await start();
      const answer = later(served, "SELECT * FROM a");
      await until(() => served.node.openWaits === 1);
      served.reloadTokens(tokens);
      expect(lines(await answer)).toMatchObject([{ code }]);
    },
  );

  test("a view that reads another table by then needs the right to that one", async () => {
    const served = await start({ tokens: [other, team(["a"])] });
    const answer = later(served, "SELECT * FROM board");
    await until(() => served.node.openWaits === 1);
    served.node.migrate([...tables, board("b")]);
    expect(lines(await answer)).toMatchObject([{ code: "forbidden" }]);
  });

  test("a view that changed before the API knew of it needs the right to its new table", async () => {
    const served = await start({ tokens: [other, { ...team(["a"]), write: ["a"] }] });
    const requests = [
      ["/v1/queries", "SELECT * FROM board"],
      ["/v1/transactions", ["INSERT INTO a (v) SELECT v FROM board"]],
    ] as const;
    for (const [path, body] of requests) {
      const ask = (): Promise<Answer> => overHttp1(served, posted(path, body, { authorization }));
      served.node.migrate([...tables, board("a")]);
      expect((await ask()).status, path).toBe(200);
      served.node.store.migrate(Date.now(), [...tables, board("b")]);
      const refused = await ask();
      expect([refused.status, refused.text], path).toEqual([
        403,
        expect.stringContaining("read b"),
      ]);
    }
  });

  test("a schema that keeps changing is reported as schema_changed", async () => {
    const served = await start({ tokens: [] });
    let changes = 0;
    const change = async (): Promise<void> => {
      served.node.store.migrate(Date.now(), [...tables, board(++changes % 2 === 0 ? "a" : "b")]);
    };
    served.node.beforeTransact = change;
    const body = ["INSERT INTO a VALUES (1, 1)"];
    const answer = await overHttp1(served, posted("/v1/transactions", body));
    expect([answer.status, answer.headers["retry-after"]]).toEqual([503, "1"]);
    expect(JSON.parse(answer.text)).toMatchObject({ code: "schema_changed" });
    expect(changes).toBe(10);
  });

  test("a reload that revokes none of its rights lets a request continue", async () => {
    const served = await start();
    const trace = new Lines(await open(served, "GET", "/v1/trace", undefined, authorization));
    await trace.next();
    const answer = later(served, "SELECT 7 FROM a");
    await until(() => served.node.openWaits === 1);
    served.reloadTokens([team(["*"])]);
    served.node.migrate([...tables, board("b")]);
    await served.node.transact({
      statements: [{ sql: "INSERT INTO a VALUES (1, 1)", parameters: [] }],
      timeoutMs: null,
      idempotencyKey: null,
    });
    expect(lines(await answer)[1]).toEqual({ row: [1, [7]] });
    expect(served.node.trace.active).toBe(true);
    trace.stop();
  });

  test.each(["/v1/transactions", "/v1/transactions?timeout=1", "/v1/backup"])(
    "a token that is revoked while the body comes gets nothing done at %s",
    async (path) => {
      const boss = { ...team([]), admin: true };
      const served = await start({ tokens: [other, boss] });
      const body = path === "/v1/backup" ? '{"path":"/copy"}' : '["INSERT INTO a VALUES (1, 1)"]';
      const socket = connect(Number(served.address.split(":")[1]), "127.0.0.1");
      socket.write(
        `POST ${path} HTTP/1.1\r\nhost: 127.0.0.1\r\nauthorization: ${authorization}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\nconnection: close\r\n\r\n${body.slice(0, 5)}`,
      );
      await expect.poll(() => served.api.bodiesArriving, { interval: 5 }).toBe(1);
      served.reloadTokens([other]);
      socket.write(body.slice(5));
      let told = "";
      for await (const part of socket) told += String(part);
      expect(told).toMatch(/^HTTP\/1\.1 401 [^]*"unauthorized"/);
      expect([served.node.transactions, served.node.backups]).toEqual([0, []]);
    },
  );
});
