/** The client library, and the commands that use it, against a node's API. */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { hashToken, createToken } from "../../../runtime/engine/rights/token.ts";
import { type Parameter, PatinaClient, type Sql } from "../../../runtime/client/client.ts";
import { PatinaError } from "../../../runtime/client/connection.ts";
import { main } from "../../support/patina-process.ts";
import { server } from "./served.ts";

async function rejected(work: Promise<unknown>): Promise<PatinaError> {
  const error: unknown = await work.then(
    () => null,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(PatinaError);
  return error as PatinaError;
}

describe("the client", () => {
  const start = server();

  test("writes and reads values of every class exactly", async () => {
    const { address } = await start();
    const client = new PatinaClient({ address });
    const values = [
      null,
      1,
      -1,
      2n ** 63n - 1n,
      1.5,
      { real: 1 },
      "text",
      "",
      new Uint8Array([0, 255]),
    ];
    const done = await client.transact(
      values.map((value, i) => ["INSERT INTO kv VALUES (?, ?)", [`${i}`, value]] as const),
    );
    expect(done).toMatchObject({ version: 1, results: values.map(() => ({ rows_affected: 1 })) });
    await client.transact([["INSERT INTO kv VALUES (:k, :v)", { ":k": "flag", ":v": true }]]);
    const rows = await client.query("SELECT v FROM kv ORDER BY rowid", { exact: true });
    expect(rows.columns).toEqual(["v"]);
    expect(await rows.all()).toEqual([...values, 1].map((value) => [value]));
    expect(rows.seconds).toBeGreaterThanOrEqual(0);
    client.close();
  });

  test("reads what a transaction answers exactly", async () => {
    const { address } = await start();
    const client = new PatinaClient({ address });
    const insert =
      "INSERT INTO kv VALUES ('k', ?), ('l', ?), ('m', x'00ff') RETURNING k, v AS \"the \"\"v\"";
    const statements = [
      [insert, [2n ** 62n, 1.0]],
      "UPDATE kv SET v = 1",
      "SELECT '\"rows\":['",
    ] as const;
    const { results } = await client.transact(statements, { exact: true });
    const rows = [
      ["k", 2n ** 62n],
      ["l", 1],
      ["m", new Uint8Array([0, 255])],
    ];
    expect(results[0]).toMatchObject({ rows_affected: 3, columns: ["k", 'the "v'], rows });
    expect(results[1]).toEqual({ rows_affected: 3, time: 0 });
    expect(results[2]).toMatchObject({ rows_affected: 0, rows: [['"rows":[']] });
    const real = "DELETE FROM kv WHERE k = 'l' RETURNING 2.0";
    expect((await client.transact([real])).results[0]?.rows).toEqual([[2]]);
    expect((await client.transact([real])).results[0]).toMatchObject({
      columns: ["2.0"],
      rows: [],
    });
    client.close();
  });

  test("reads reals as numbers, and stores dates, documents and buffers as what SQLite has for them", async () => {
    const { address } = await start();
    const client = new PatinaClient({ address });
    const stored: readonly (readonly [Parameter, string, unknown])[] = [
      [4, "integer", 4],
      [{ real: 4 }, "real", 4],
      [2 ** 60, "integer", 2n ** 60n],
      [2 ** 70, "real", 2 ** 70],
      [Infinity, "real", Infinity],
      [new Date(0), "text", "1970-01-01T00:00:00.000Z"],
      [[1, 2], "text", "[1,2]"],
      [{ a: 1.5 }, "text", '{"a":1.5}'],
      [new URL("http://a/") as unknown as Parameter, "text", "http://a/"],
      [new Uint8Array([1, 2]).buffer, "blob", new Uint8Array([1, 2])],
      [new Uint16Array([258]), "blob", new Uint8Array([2, 1])],
    ];
    for (const [i, [value, type, read]] of stored.entries()) {
      await client.transact([["INSERT INTO kv VALUES (?, ?)", [`${i}`, value]]]);
      const sql = ["SELECT typeof(v), v FROM kv WHERE k = ?", [`${i}`]] as const;
      expect(await (await client.query(sql)).all()).toEqual([[type, read]]);
    }
    client.close();
  });

  test("refuses parameters that SQLite has no value for, and says which", async () => {
    const client = new PatinaClient({ address: "127.0.0.1:1" });
    const circle: Record<string, unknown> = {};
    circle["self"] = circle;
    const odd = [
      undefined,
      NaN,
      new Map([[1, 2]]),
      new Date(NaN),
      2n ** 64n,
      () => 1,
      circle,
      { tags: new Set(["a"]) },
      [{ by: new Map([[1, 2]]) }],
      { bytes: new Uint8Array(1) },
      [1, Infinity],
      { at: new Date(NaN) },
      Symbol("x"),
    ];
    for (const value of odd) {
      const error = await rejected(client.query(["SELECT ?, ?", [1, value as Parameter]]));
      expect([error.code, error.message]).toEqual([
        "bad_parameter",
        expect.stringMatching(/^parameter 2 /),
      ]);
      expect(error.hint).not.toBeNull();
    }
  });

  test("takes a statement in each form that the API takes, and explains any other", async () => {
    const { address, node } = await start();
    const client = new PatinaClient({ address });
    const forms: readonly Sql[] = [
      "SELECT 7",
      ["SELECT ?", [7]],
      ["SELECT :n", { ":n": 7 }],
      { query: "SELECT 7" },
      { query: "SELECT ?", params: [7] },
      { query: "SELECT :n", named_params: { ":n": 7 } },
    ];
    for (const form of forms) expect(await (await client.query(form)).all()).toEqual([[7]]);
    const { results } = await client.transact(forms);
    expect(results.map(({ rows }) => rows)).toEqual(forms.map(() => [[7]]));
    const before = node.transactions;
    for (const other of [["SELECT 7"], ["SELECT ?", 7], ["SELECT ?, ?", 7, 7], [], {}, null, 7]) {
      const error = await rejected(client.query(other as unknown as Sql));
      expect([error.code, error.message]).toEqual([
        "bad_shape",
        expect.stringContaining('a statement must be "sql", ["sql", [params]]'),
      ]);
      expect((await rejected(client.transact([other as unknown as Sql]))).code).toBe("bad_shape");
    }
    const text = "SELECT 7" as unknown as readonly Sql[];
    expect((await rejected(client.transact(text))).message).toContain("a list of statements");
    expect(node.transactions).toBe(before);
    client.close();
  });

  test("a bare port means this machine, and a number is not a host", () => {
    const url = (address: string) => new PatinaClient({ address }).url;
    expect(
      ["8081", ":8081", "[::1]:8081", "node-1:8081", "https://10.0.0.1:8081"].map(url),
    ).toEqual([
      "http://127.0.0.1:8081",
      "http://127.0.0.1:8081",
      "http://[::1]:8081",
      "http://node-1:8081",
      "https://10.0.0.1:8081",
    ]);
    for (const address of ["http://8081", "808100", "99999", "10.1:8080", "0x7f000001:8080", ""]) {
      expect(() => url(address)).toThrow("expected host:port, such as 127.0.0.1:8080");
    }
  });

  test("releases a query that is not read to its end", async () => {
    const { address, node } = await start();
    const client = new PatinaClient({ address });
    const rows = await client.query(
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n",
      { timeout: 0 },
    );
    for await (const [i] of rows) if (i === 100) break;
    await expect.poll(() => node.openQueries).toBe(0);
    client.close();
  });

  test("reports the node's errors before and between the rows", async () => {
    const { address } = await start();
    const client = new PatinaClient({ address });
    const bad = await rejected(client.query("SELEC"));
    expect([bad.code, bad.status, bad.sqlite]).toEqual(["sql", 400, "SQLITE_ERROR"]);
    const ddl = await rejected(client.transact(["CREATE TABLE t (a)"]));
    expect([ddl.code, ddl.hint]).toEqual(["refused", expect.stringContaining("schema files")]);
    const unfit = await rejected(client.transact(["SELECT 1", "SELECT 2", "SELEC"]));
    expect([bad.statement, ddl.statement, unfit.statement]).toEqual([null, 0, 2]);
    const rows = await client.query(
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300) SELECT CASE WHEN i < 250 THEN i ELSE json('x') END FROM n",
    );
    expect((await rejected(rows.all())).code).toBe("sql");
    client.close();
  });

  test("sends a transaction again when the answer is lost, and it runs once", async () => {
    const { address, node } = await start();
    const [host, port] = address.split(":") as [string, string];
    let lost = 0;
    // Cuts the connection after the node has done its work, twice.
    const proxy = createServer((request, response) => {
      if (request.url === "/livez") return void response.end("{}");
      const body: Buffer[] = [];
      request.on("data", (part: Buffer) => body.push(part));
      request.on("end", () => {
        void fetch(`http://${host}:${port}${request.url ?? ""}`, {
          method: "POST",
          headers: {
            "content-type": "application/json",
            "idempotency-key": String(request.headers["idempotency-key"]),
          },
          body: Buffer.concat(body),
        })
          .then((answer) => answer.text())
          .then((text) => {
            if (lost++ < 2) request.socket.destroy();
            else response.end(text);
          });
      });
    });
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    const bound = proxy.address() as { port: number };
    const client = new PatinaClient({ address: `127.0.0.1:${bound.port}` });
    const { version } = await client.transact(["INSERT INTO kv VALUES ('a', 1)"]);
    expect([version, lost, node.transactions]).toEqual([1, 3, 3]);
    expect(
      await (await client.query("SELECT count(*) FROM kv")).all().catch(() => "gone"),
    ).toBeDefined();
    client.close();
    proxy.close();
    proxy.closeAllConnections();
  });

  test("a transaction that is never sent again has no key", async () => {
    const { address, node } = await start();
    const keys: (string | null)[] = [];
    const run = node.transact.bind(node);
    node.transact = (request) => {
      keys.push(request.idempotencyKey);
      return run(request);
    };
    const write = async (retries: number, idempotencyKey?: string): Promise<void> => {
      const client = new PatinaClient({ address, retries });
      await client
        .transact(
          ["INSERT INTO kv VALUES (NULL, 1)"],
          idempotencyKey === undefined ? {} : { idempotencyKey },
        )
        .catch(() => {});
      client.close();
    };
    await write(0);
    await write(0, "mine");
    await write(1);
    expect(keys).toEqual([null, ":mine", expect.stringMatching(/^:[0-9a-f-]{36}$/)]);
  });
  test("says so when no node is there, after its retries", async () => {
    const client = new PatinaClient({ address: "127.0.0.1:1", retries: 1 });
    const error = await rejected(client.status());
    expect([error.code, error.status]).toEqual(["unreachable", 0]);
    expect(() => new PatinaClient({ address: "http://" })).toThrow(PatinaError);
  });
});

interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

describe("the command line", () => {
  const { token, hash } = createToken();
  const tokens = [{ name: "boss", hash, read: ["*"], write: ["kv"], admin: false }];
  const start = server({ tokens });
  let folder = "";
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "patina-cli-"));
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  function patina(args: readonly string[], env: Record<string, string> = {}): Promise<Ran> {
    return new Promise((resolve) => {
      const options = { cwd: folder, env: { ...process.env, NO_COLOR: "1", ...env } };
      execFile(process.execPath, [main, ...args], options, (error, out, err) => {
        resolve({ code: error === null ? 0 : (error.code as number), out, err });
      });
    });
  }

  test("exec and query, in each format", async () => {
    const { address } = await start();
    const env = { PATINA_API_ADDR: address, PATINA_TOKEN: token };
    const exec = (...args: string[]) => patina(["exec", ...args], env);
    const query = async (...args: string[]) => {
      const { code, out } = await patina(["query", ...args], env);
      return code === 0 ? out : `exit ${code}`;
    };
    expect(await exec("INSERT INTO kv VALUES (?, ?)", "a", "1.0")).toMatchObject({
      code: 0,
      out: "1 row affected, version 1\n",
    });
    expect(await exec("INSERT INTO kv VALUES ('r', 2.0), ('s', NULL) RETURNING k, v")).toEqual({
      code: 0,
      out: "r  2.0\ns  NULL\n",
      err: "2 rows affected, version 2\n",
    });
    const deleted = await exec("--json", "DELETE FROM kv WHERE k > 'q' RETURNING v");
    expect(deleted.out).toMatch(
      /^\{"results":\[\{"rows_affected":2,"columns":\["v"\],"rows":\[\[2\.0\],\[null\]\],"time":[^}]*\}\],"time":[^}]*"version":3,[^}]*\}\n$/,
    );
    const { out } = await exec(
      "--json",
      "INSERT INTO kv VALUES (?, ?), (?, NULL)",
      'b,"c"',
      "x'00ff'",
      "d",
    );
    expect(JSON.parse(out)).toMatchObject({ results: [{ rows_affected: 2 }], version: 4 });
    const sql = "SELECT k, v FROM kv ORDER BY k";
    expect(await query(sql)).toBe("a      1.0\nb,\"c\"  x'00ff'\nd      NULL\n");
    expect(await query("--columns", "--format", "csv", sql)).toBe(
      'k,v\na,1.0\n"b,""c""",x\'00ff\'\nd,\n',
    );
    expect(await query("--format", "ndjson", sql)).toBe(
      '{"k":"a","v":1.0}\n{"k":"b,\\"c\\"","v":[0,255]}\n{"k":"d","v":null}\n',
    );
    expect(JSON.parse(await query("--format", "json", sql))).toHaveLength(3);
    expect(await query("--json", "SELECT 9e999, -9e999")).toContain('"rows":[[1e999,-1e999]]');
    expect(await query("--json", "SELECT ?", "9223372036854775807")).toMatch(
      /^\{"columns":\["\?"\],"rows":\[\[9223372036854775807\]\],"time":/,
    );
  });

  test("a write that is not decided says so", async () => {
    const { address, node } = await start();
    node.peersWanted = 2;
    const env = { PATINA_API_ADDR: address, PATINA_TOKEN: token };
    const write = () =>
      patina(["exec", "--wait", "decided", "INSERT INTO kv VALUES ('a', 1)"], env);
    node.peersApplied = 1;
    expect(await write()).toEqual({
      code: 8,
      err: expect.stringContaining("patina members forget"),
      out: "1 row affected, version 1, on 1 of 2 peers: not decided yet\n",
    });
  });

  test("a wait that fails says what is unconfirmed, also if nothing changed", async () => {
    const { address, node } = await start();
    [node.peersWanted, node.peersApplied] = [2, 0];
    const env = { PATINA_API_ADDR: address, PATINA_TOKEN: token };
    const sql = "INSERT OR IGNORE INTO kv VALUES ('a', 1)";
    for (const state of [
      "the write is committed",
      "the statement changed nothing, but the earlier",
    ])
      expect(await patina(["exec", "--wait", "all", sql], env)).toEqual({
        code: 8,
        err: expect.stringContaining(`the wait failed: ${state}`),
        out: expect.stringContaining("on 0 of 2 peers: not confirmed\n"),
      });
  });

  test("exit codes show the cause of a failure", async () => {
    const { address } = await start();
    const code = async (...args: string[]) => (await patina(args)).code;
    const at = ["--api-addr", address];
    const file = join(folder, "token");
    writeFileSync(file, `${token}\n`);
    expect(await code("status", ...at, "--token-file", file)).toBe(0);
    expect(await code("status", ...at)).toBe(5);
    expect(await code("query", ...at, "--token", "wrong", "SELECT 1")).toBe(5);
    expect(await code("exec", ...at, "--token", token, "CREATE TABLE t (a)")).toBe(1);
    expect(await code("exec", ...at, "--token", token, "DELETE FROM patina_log")).toBe(1);
    expect(await code("query", ...at, "--token", token, "SELECT * FROM patina_log")).toBe(5);
    expect(await code("status", "--api-addr", "127.0.0.1:1")).toBe(4);
    expect(await code("query", ...at, "--format", "xml", "SELECT 1")).toBe(2);
    expect(await code("status", ...at, "--token-file", join(folder, "none"))).toBe(2);
    expect(
      await code("exec", ...at, "--token", token, "--wait", "3", "INSERT INTO kv VALUES (1, 1)"),
    ).toBe(8);
    expect(await code("status", "-c", join(folder, "none.toml"))).toBe(3);
  });

  test("members, status and sync-state, as text and as JSON", async () => {
    const { address, node } = await start();
    const env = { PATINA_API_ADDR: address, PATINA_TOKEN: token };
    node.memberList = [
      {
        name: "ann",
        actorId: "a".repeat(32),
        addr: "10.0.0.1:1",
        state: "suspect",
        incarnation: 2,
        epoch: 1_780_000_000_000,
        region: "",
        rttMs: 1.25,
      },
    ];
    expect((await patina(["members"], env)).out).toMatch(
      /^NAME +ADDR[^]*ann +10\.0\.0\.1:1 +suspect +2 +- +1\.3 ms/,
    );
    expect(JSON.parse((await patina(["members", "--json"], env)).out)).toMatchObject({
      members: [{ name: "ann", state: "suspect" }],
    });
    node.statusChanges = { counters: { transport_connections: 3, transport_tcp_connections: 1 } };
    const { out } = await patina(["status"], env);
    expect(out).toContain("small (ready)");
    expect(out).toMatch(/^connections +3, 1 of them over TCP$/m);
    expect(JSON.parse((await patina(["status", "--json"], env)).out)).toMatchObject({ gaps: 0 });
    expect(JSON.parse((await patina(["sync-state", "--json"], env)).out)).toMatchObject({
      heads: { [node.actorId]: 0 },
      gaps: 0,
    });
  });

  test("subs lists what is followed, as text and as JSON", async () => {
    expect(
      (await patina(["subs"], { PATINA_API_ADDR: (await start()).address, PATINA_TOKEN: token }))
        .code,
    ).toBe(5);
    const served = await start({
      tokens: [{ name: "admin", hash, read: [], write: [], admin: true }],
    });
    const env = { PATINA_API_ADDR: served.address, PATINA_TOKEN: token };
    expect(await patina(["subs"], env)).toMatchObject({ out: "", code: 0 });
    const client = new PatinaClient({ address: served.address, token });
    const rows = client.subscribe("SELECT k\nFROM kv")[Symbol.asyncIterator]();
    await rows.next();
    const { out } = await patina(["subs"], env);
    expect(out).toMatch(
      /^CLIENTS +LAG +COST +ROWS +RUNS +ID +SQL\n +1 +0 ms +\S+ ms\/s +0 +by keys +\S{36} +SELECT k FROM kv\n$/,
    );
    const { subscriptions } = JSON.parse((await patina(["subs", "--json"], env)).out) as {
      subscriptions: unknown;
    };
    expect(subscriptions).toMatchObject([{ sql: "SELECT k\nFROM kv", listeners: 1, change_id: 0 }]);
    client.close();
  });

  test("a token is made without a node, listed, and revoked in its file", async () => {
    const made = await patina([
      "token",
      "create",
      "deployer",
      "--read",
      "*",
      "--write",
      "kv,services",
      "--json",
    ]);
    const told = JSON.parse(made.out) as { token: string; hash: string };
    expect(told).toMatchObject({
      name: "deployer",
      read: ["*"],
      write: ["kv", "services"],
      admin: false,
    });
    expect(hashToken(told.token)).toBe(told.hash);
    const plain = await patina(["token", "create", "boss", "--admin"]);
    expect(plain.out).toMatch(/^patina_[\w-]{43}\n$/);
    expect(plain.err).not.toContain(plain.out.trim());
    const file = join(folder, "patina.toml");
    writeFileSync(file, `[api]\naddr = "127.0.0.1:8080"\n\n${made.err}\n${plain.err}`);
    expect((await patina(["token", "list"])).out).toMatch(
      /deployer +\* +kv,services +no\nboss +- +- +yes\n/,
    );
    const { out } = await patina(["token", "list", "--json", "-c", file]);
    expect(JSON.parse(out)).toMatchObject({
      tokens: [{ name: "deployer", hash: told.hash }, { name: "boss" }],
    });
    expect((await patina(["token", "revoke", "nobody", "-c", file])).code).toBe(6);
    expect((await patina(["token", "revoke", "deployer", "-c", file])).code).toBe(0);
    expect(readFileSync(file, "utf8")).not.toContain("deployer");
    expect((await patina(["token", "list"])).out).toMatch(/^NAME[^\n]*\nboss/);
  });
});
