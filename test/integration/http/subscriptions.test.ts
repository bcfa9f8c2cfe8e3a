/** Live queries as Corrosion's clients meet them: every line, header and end that they rely on. */
import { describe, expect, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { overHttp1, posted, type Served, server } from "./served.ts";
import { wires } from "./wire.ts";

const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const all = "SELECT k, v FROM kv ORDER BY k";

async function write(served: Served, ...statements: unknown[]): Promise<void> {
  expect((await overHttp1(served, posted("/v1/transactions", statements))).status).toBe(200);
}

describe.each(wires)("live queries over %s", (_name, open) => {
  const start = server();
  const subscribe = (served: Served, body: unknown = all, query = "") =>
    open(served, {
      method: "POST",
      path: `/v1/subscriptions${query}`,
      headers: { accept: "application/json" },
      body,
    });
  const byId = (served: Served, id: unknown, query = "") =>
    open(served, { path: `/v1/subscriptions/${String(id)}${query}` });

  test("send columns, rows, the end of the rows, and then each change", async () => {
    const served = await start();
    await write(served, "INSERT INTO kv VALUES ('a', 1), ('b', x'00ff')");
    const { status, headers, next } = await subscribe(served);
    expect(status).toBe(200);
    expect(headers["corro-query-id"]).toMatch(uuid);
    expect(headers["corro-query-hash"]).toMatch(/^[0-9a-f]{16}$/);
    expect(headers["content-type"]).toBeUndefined();
    expect(await next()).toEqual({ columns: ["k", "v"] });
    expect(await next()).toEqual({ row: [1, ["a", 1]] });
    expect(await next()).toEqual({ row: [2, ["b", [0, 255]]] });
    expect(await next()).toEqual({ eoq: { time: expect.any(Number), change_id: 0 } });
    await write(served, "INSERT INTO kv VALUES ('c', 2.0)");
    expect(await next()).toEqual({ change: ["insert", 3, ["c", 2], 1] });
    await write(served, "UPDATE kv SET v = NULL WHERE k = 'a'", "DELETE FROM kv WHERE k = 'b'");
    expect(await next()).toEqual({ change: ["delete", 2, ["b", [0, 255]], 2] });
    expect(await next()).toEqual({ change: ["update", 1, ["a", null], 3] });
  });

  test("send their headers before there is any data", async () => {
    const served = await start();
    const silent = await subscribe(served, all, "?skip_rows=true");
    expect(silent.headers["corro-query-id"]).toMatch(uuid);
    const updates = await open(served, { method: "POST", path: "/v1/updates/kv" });
    expect(updates.headers["corro-query-id"]).toMatch(uuid);
    expect(updates.headers["corro-query-hash"]).toBeUndefined();
    await write(served, "INSERT INTO kv VALUES ('a', 1)");
    expect(await silent.next()).toEqual({ change: ["insert", 1, ["a", 1], 1] });
    expect(await updates.next()).toEqual({ notify: ["update", ["a"]] });
  });

  test("are shared by clients with the same query, and resume after a change number", async () => {
    const served = await start();
    await write(served, "INSERT INTO kv VALUES ('a', 1)");
    const first = await subscribe(served);
    for (let i = 0; i < 3; i++) await first.next();
    await write(served, "INSERT INTO kv VALUES ('b', 2)");
    await write(served, "INSERT INTO kv VALUES ('c', 3)");
    expect(await first.next()).toEqual({ change: ["insert", 2, ["b", 2], 1] });
    expect(await first.next()).toEqual({ change: ["insert", 3, ["c", 3], 2] });
    const id = first.headers["corro-query-id"];
    const again = await byId(served, id, "?from=1");
    expect([again.status, again.headers["corro-query-id"]]).toEqual([200, id]);
    expect(await again.next()).toEqual({ change: ["insert", 3, ["c", 3], 2] });
    // 0 is what clients send who have nothing yet.
    for (const whole of [await byId(served, id, "?from=0"), await subscribe(served)]) {
      expect(whole.headers["corro-query-id"]).toBe(id);
      expect(await whole.next()).toEqual({ columns: ["k", "v"] });
      for (const row of [1, 2, 3])
        expect(await whole.next()).toEqual({ row: [row, expect.any(Array)] });
      expect(await whole.next()).toMatchObject({ eoq: { change_id: 2 } });
    }
    await write(served, "DELETE FROM kv WHERE k = 'a'");
    for (const { next } of [first, again]) {
      expect(await next()).toEqual({ change: ["delete", 1, ["a", 1], 3] });
    }
  });

  test("are aborted, not ended, when the node stops, because only then do clients reconnect", async () => {
    const served = await start();
    const streams = [
      await subscribe(served),
      await open(served, { method: "POST", path: "/v1/updates/kv" }),
    ];
    for (let i = 0; i < 2; i++) await streams[0]?.next();
    await served.api.close(0);
    for (const { next, over } of streams) {
      expect(await over()).toBe("broken");
      expect(await next()).toBeNull();
    }
  });

  test("give the reason for an abort to clients that ask for full errors", async () => {
    const served = await start();
    const { next, over } = await subscribe(served, all, "?errors=full");
    for (let i = 0; i < 2; i++) await next();
    await served.api.close(0);
    expect(await next()).toEqual({ error: expect.any(String), code: "shutting_down" });
    expect(await over()).toBe("broken");
  });

  test("send an error as one line with one key, and add code and hint on request", async () => {
    const served = await start();
    const id = "01234567-89ab-cdef-0123-456789abcdef";
    const asked = [
      [await byId(served, id), 404, `could not find subscription with id ${id}`],
      [await subscribe(served, "SELECT nope FROM kv"), 400, "no such column: nope"],
      [
        await subscribe(served, "DELETE FROM kv"),
        400,
        "statement is not readonly (send it to /v1/transactions)",
      ],
      [
        await open(served, { method: "POST", path: "/v1/updates/nope" }),
        400,
        "table not found in schema: nope",
      ],
    ] as const;
    for (const [{ status, next, over }, wanted, error] of asked) {
      expect([status, await next()]).toEqual([wanted, { error }]);
      expect([await next(), await over()]).toEqual([null, "ended"]);
    }
    const full = await subscribe(served, "DELETE FROM kv", "?errors=full");
    expect(await full.next()).toEqual({
      error: "statement is not readonly",
      code: "not_readonly",
      hint: expect.any(String),
    });
  });

  test("cannot resume from a change of another subscription, or from one that is no longer kept", async () => {
    const served = await start();
    const strange = await subscribe(served, all, "?from=5");
    expect([strange.status, await strange.next()]).toEqual([
      400,
      {
        error: expect.stringContaining(
          "a `from` query param was supplied, but no existing subscription found",
        ),
      },
    ]);
    expect((await subscribe(served, all, "?from=x")).status).toBe(400);
    expect((await subscribe(served, all, "?skip_rows=maybe")).status).toBe(400);
  });

  test("send extra fields only to clients that ask for them", async () => {
    const served = await start();
    await write(served, "INSERT INTO kv VALUES ('b', 1)");
    const { next } = await subscribe(served, all, "?positions=true&heartbeat=1");
    for (let i = 0; i < 3; i++) await next();
    await write(served, "INSERT INTO kv VALUES ('a', 1)");
    expect(await next()).toEqual({ change: ["insert", 2, ["a", 1], 1, 0] });
    expect(await next()).toEqual({ alive: 1 });
    const versions = await subscribe(served, all, "?versions=true");
    for (let i = 0; i < 4; i++) await versions.next();
    expect(await versions.next()).toEqual({ applied: { [served.node.actorId]: 2 } });
    await write(served, "INSERT INTO kv VALUES ('c', 1)");
    expect(await versions.next()).toEqual({ change: ["insert", 3, ["c", 1], 1] });
    expect(await versions.next()).toEqual({ applied: { [served.node.actorId]: 3 } });
    const updates = await open(served, {
      method: "POST",
      path: "/v1/updates/kv?ids=true&inserts=true",
    });
    await write(served, "DELETE FROM kv WHERE k = 'a'");
    expect(await updates.next()).toMatchObject({
      notify: [expect.any(String), ["a"], expect.any(Number)],
    });
  });

  test("end with an error when the client loses the right to read", async () => {
    const secret = createToken();
    const token = { name: "team", hash: secret.hash, read: ["kv"], write: [], admin: false };
    const served = await start({ tokens: [token] });
    const headers = { authorization: `Bearer ${secret.token}` };
    const stream = await open(served, {
      method: "POST",
      path: "/v1/subscriptions",
      headers,
      body: all,
    });
    for (let i = 0; i < 2; i++) await stream.next();
    served.reloadTokens([{ ...token, read: [] }]);
    expect(await stream.next()).toMatchObject({
      error: expect.stringContaining("may not read kv"),
    });
    expect(await stream.over()).toBe("ended");
  });

  const metric = async (served: Served, name: string): Promise<number> => {
    const { text } = await overHttp1(served, { path: "/metrics" });
    const line = text.split("\n").find((one) => one.startsWith(`${name} `));
    return Number(line?.split(" ").at(-1));
  };
  const queuedBytes = (served: Served) => metric(served, "patina_http_stream_queued_bytes");

  test("wait for a client that stops reading, and take no memory for it", async () => {
    const served = await start();
    const rows = Array.from({ length: 100 }, (_, i) => `(${i}, hex(zeroblob(5000)))`);
    await write(served, `INSERT INTO kv VALUES ${rows.join(", ")}`);
    const slow = await subscribe(served, "SELECT k, v FROM kv");
    slow.pause();
    const other = await subscribe(served, "SELECT k, v FROM kv");
    for (let i = 0; i < 102; i++) await other.next();
    // 40 MB, of which the system's own buffers hold some.
    for (let run = 1; run <= 40; run++) {
      await write(served, `UPDATE kv SET v = ${run} || hex(zeroblob(5000))`);
      for (let i = 0; i < 100; i++) await other.next();
    }
    expect(await queuedBytes(served)).toBeLessThan(2_500_000);
    slow.resume();
    for (let i = 0; i < 102; i++) await slow.next();
    for (let change = 1; change <= 4000; change++) {
      const told = (await slow.next()) as { change: [string, number, [string, string], number] };
      if (told.change[3] !== change) expect(told.change[3]).toBe(change);
    }
  });

  test("are aborted if the client reads nothing for a long time", async () => {
    const served = await start({}, undefined, { stalledMs: 200 });
    await write(served, "INSERT INTO kv VALUES ('a', hex(zeroblob(10000000)))");
    const stream = await subscribe(served);
    stream.pause();
    await expect.poll(() => metric(served, "patina_http_streams")).toBe(0);
    stream.resume();
    expect(await stream.over()).toBe("broken");
  });

  test("are aborted if the client stops reading after a long time without changes", async () => {
    const served = await start({}, undefined, { stalledMs: 200 });
    const stream = await subscribe(served);
    await stream.next();
    await new Promise((resolve) => setTimeout(resolve, 300));
    stream.pause();
    await write(served, "INSERT INTO kv VALUES ('a', hex(zeroblob(5000000)))");
    await expect.poll(() => metric(served, "patina_http_streams")).toBe(0);
  });

  test("count as requests that are answered once their headers are sent", async () => {
    const served = await start();
    const counted = 'patina_http_requests_total{endpoint="/v1/subscriptions",status="200"}';
    const stream = await subscribe(served);
    await stream.next();
    expect(await metric(served, counted)).toBe(1);
    stream.leave();
    await expect.poll(() => metric(served, "patina_http_streams")).toBe(0);
    expect(await metric(served, counted)).toBe(1);
  });

  test("past the limit are refused, and a client that leaves makes room", async () => {
    const served = await start({ maxStreams: 2 });
    const [first] = [await subscribe(served), await subscribe(served)];
    const refused = await subscribe(served);
    expect([refused.status, await refused.next()]).toEqual([
      503,
      { error: expect.stringContaining("live streams in progress: the limit is 2") },
    ]);
    first.leave();
    let status = 503;
    while (status === 503) ({ status } = await subscribe(served));
    expect(status).toBe(200);
  });
});

describe("live queries over HTTP/1.1", () => {
  const start = server();

  test("leave no connection behind when the node stops, though a client reads nothing", async () => {
    const secret = createToken();
    const token = { name: "team", hash: secret.hash, read: ["kv"], write: ["kv"], admin: false };
    const served = await start({ tokens: [token] });
    const headers = { authorization: `Bearer ${secret.token}` };
    const rows = ["INSERT INTO kv VALUES ('a', hex(zeroblob(10000000)))"];
    await overHttp1(served, posted("/v1/transactions", rows, headers));
    const [[, open]] = wires as [(typeof wires)[0]];
    const path = "/v1/subscriptions";
    const stream = await open(served, { method: "POST", path, headers, body: all });
    stream.pause();
    served.reloadTokens([{ ...token, read: [] }]);
    const before = process.getActiveResourcesInfo().filter((one) => one === "TCPSocketWrap").length;
    await served.api.close(0);
    const after = () =>
      process.getActiveResourcesInfo().filter((one) => one === "TCPSocketWrap").length;
    await expect.poll(after).toBeLessThan(before);
    stream.resume();
    expect(await stream.over()).toBe("broken");
  });

  test("send every change to each of many clients once, in order", async () => {
    const served = await start();
    const [[, open]] = wires as [(typeof wires)[0]];
    const streams = await Promise.all(
      Array.from({ length: 300 }, () =>
        open(served, { method: "POST", path: "/v1/subscriptions", body: all }),
      ),
    );
    // Nobody waits for anybody.
    const writing = (async () => {
      for (let i = 0; i < 30; i++) await write(served, `INSERT INTO kv VALUES (${100 + i}, 1)`);
    })();
    await Promise.all(
      streams.map(async ({ next }) => {
        const heard: string[] = [];
        while (heard.length < 30) {
          const line = (await next()) as {
            row?: [number, [string]];
            change?: [string, number, [string]];
          };
          const cells = line.row?.[1] ?? line.change?.[2];
          if (cells !== undefined) heard.push(cells[0]);
        }
        expect(heard).toEqual(Array.from({ length: 30 }, (_, i) => `${100 + i}`));
      }),
    );
    await writing;
  });

  test("chunks hold whole lines", async () => {
    const served = await start();
    const [, open] = wires[0] as (typeof wires)[0];
    const rows =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) INSERT INTO kv SELECT i, 'text ' || i FROM n";
    await write(served, rows);
    const { next, pieces } = await open(served, {
      method: "POST",
      path: "/v1/subscriptions",
      body: all,
    });
    while (!Object.hasOwn((await next()) as object, "eoq"));
    await write(served, "UPDATE kv SET v = v || '!'");
    for (let i = 0; i < 5000; i++) await next();
    expect(pieces.length).toBeGreaterThan(10);
    for (const piece of pieces) expect(piece.endsWith("\n")).toBe(true);
  });
});
