/** A page's streams share one connection: `/v1/streams`, and the client's side of it. */
import { describe, expect, onTestFinished, test } from "vitest";
import type { PatinaClient } from "../../../runtime/client/client.ts";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { kv, overHttp1, posted, type Served, server } from "../http/served.ts";
import { wires } from "../http/wire.ts";
import { clientOf, FaultyProxy } from "./faulty-proxy.ts";

const listeners = async ({ node }: Served): Promise<number> =>
  (await node.live.list()).reduce((sum, one) => sum + one.listeners, 0);

/** Follows a query; `seen` has its last rows, or the code of its error. */
function follow(client: PatinaClient, sql: string, parameters: readonly string[] = []) {
  const watched = { seen: null as unknown, cuts: 0, stop: () => follower.stop() };
  const follower = client
    .subscribe(sql, parameters, {
      onConnection: ({ connected }) => (watched.cuts += Number(!connected)),
    })
    .follow(() => {
      const error = follower.end?.error as { readonly code: string } | null | undefined;
      watched.seen = error?.code ?? follower.take()?.rows.flat() ?? watched.seen;
    });
  return watched;
}

describe.each([
  ["a WebSocket", false, 1],
  ["responses, where a proxy passes no WebSocket", true, 2],
])("the streams of a page over %s", (_, noSockets, most) => {
  const start = server({}, [kv, "CREATE TABLE secret (id INTEGER PRIMARY KEY)"]);

  test("300 live queries share a connection, and come and go without disturbing each other", async () => {
    const served = await start();
    const proxy = await FaultyProxy.open(served.address);
    const client = clientOf({ address: proxy.address, token: proxy.tokenFor({ noSockets }) }, true);
    const streams = () => [...proxy.open.values()].filter((path) => path !== "/livez").length;
    const count = (i: number) => follow(client, "SELECT count(*), ? FROM kv", [`${i % 20}`]);
    const all = Array.from({ length: 300 }, (_one, i) => count(i));
    const reach = (rows: number) =>
      expect
        .poll(() => all.map(({ seen }) => seen))
        .toEqual(all.map((_one, i) => [rows, `${i % 20}`]));
    await reach(0);
    expect(streams()).toBe(1);
    for (let i = 300; i < 304; i++) {
      all.push(count(i));
      await reach(0);
    }
    const wrong = follow(client, "SELECT nope FROM kv");
    await expect.poll(() => wrong.seen).toBe("sql");
    const updates = client.updates("kv");
    await updates.next();
    await client.execute("INSERT INTO kv VALUES ('a', 1)");
    await reach(1);
    expect((await updates.next()).value).toEqual({ type: "insert", key: ["a"] });
    await expect.poll(streams).toBe(most);
    for (const one of all.splice(2)) one.stop();
    await expect.poll(() => listeners(served)).toBeLessThan(noSockets ? 7 : 3);
    await client.execute("DELETE FROM kv");
    await reach(0);
    expect(all.map(({ cuts }) => cuts)).toEqual([0, 0]);
    client.close();
    await expect.poll(streams).toBe(0);
    await expect.poll(() => listeners(served)).toBe(0);
  });

  const pageOf = ({ address }: Served, token?: string) =>
    clientOf(
      { address, ...(noSockets ? { fetch } : {}), ...(token === undefined ? {} : { token }) },
      true,
    );

  test("long rows and long statements arrive whole", async () => {
    const client = pageOf(await start());
    const long = "€😀".repeat(30_000);
    await client.execute("INSERT INTO kv VALUES ('a', ?)", [long]);
    const both = [
      follow(client, "SELECT v FROM kv"),
      follow(client, "SELECT k FROM kv WHERE v = ?", [long]),
    ];
    await expect.poll(() => both.map(({ seen }) => seen)).toEqual([[long], ["a"]]);
  });

  test("each has the rights of the token, for as long as it runs", async () => {
    const { token, hash } = createToken();
    const rights = { name: "page", hash, read: ["kv", "secret"], write: [], admin: false };
    const served = await start({ tokens: [rights] });
    const client = pageOf(served, token);
    const all = [follow(client, "SELECT k FROM kv"), follow(client, "SELECT id FROM secret")];
    const seen = () => all.map((one) => one.seen);
    await expect.poll(seen).toEqual([[], []]);
    served.reloadTokens([{ ...rights, read: ["kv"] }]);
    all.push(
      follow(client, "SELECT count(*) FROM secret"),
      follow(pageOf(served), "SELECT k FROM kv"),
    );
    await expect.poll(seen).toEqual([[], "forbidden", "forbidden", "unauthorized"]);
    await expect(client.updates("secret").next()).rejects.toMatchObject({ status: 403 });
    served.reloadTokens([{ ...rights, hash: createToken().hash }]);
    await expect.poll(() => all[0]?.seen).toBe("unauthorized");
  });

  test("each counts against api.max_streams, and all move on when the node stops", async () => {
    const [first, second] = [await start({ maxStreams: 2 }), await start()];
    const address = [first.address, second.address];
    const how = noSockets ? { fetch } : {};
    const client = clientOf({ address, ...how }, true);
    const all = [follow(client, "SELECT k FROM kv"), follow(client, "SELECT v FROM kv")];
    await expect.poll(() => listeners(first)).toBe(2);
    const third = clientOf({ address: first.address, retries: 0, ...how }, true).updates("kv");
    await expect(third.next()).rejects.toMatchObject({ code: "overloaded" });
    await clientOf({ address: second.address }).execute("INSERT INTO kv VALUES ('a', 1)");
    await first.api.close(0);
    await expect.poll(() => all.map(({ seen }) => seen)).toEqual([["a"], [1]]);
  });

  test("get connections of their own where the route is missing", async () => {
    const { address } = await start();
    const proxy = await FaultyProxy.open((path) =>
      path.startsWith("/v1/streams") ? null : { address, path },
    );
    const client = clientOf({ address: proxy.address, token: proxy.tokenFor({ noSockets }) }, true);
    const all = [
      follow(client, "SELECT k FROM kv WHERE k = ?", ["a"]),
      follow(client, "SELECT nope FROM kv"),
    ];
    await client.execute("INSERT INTO kv VALUES ('a', 1)");
    await expect.poll(() => all.map(({ seen }) => seen)).toEqual([["a"], "sql"]);
  });
});

describe("/v1/streams", () => {
  const start = server();

  test.each(wires)(
    "says whose lines follow, and refuses a wrong request alone, over %s",
    async (_, open) => {
      const served = await start();
      const { next } = await open(served, {
        method: "POST",
        path: "/v1/streams?heartbeat=1",
        body: [
          { open: 1, path: "/v1/status" },
          { open: 2, path: "/v1/subscriptions", body: "[" },
          { open: 3, path: "/v1/subscriptions?from=x", body: '"SELECT k FROM kv"' },
          { open: 4, path: "/v1/updates/%6Bv" },
        ],
      });
      const heard: unknown[] = [];
      const more = async (lines: number): Promise<unknown[]> => {
        while (heard.length < lines) {
          const line = (await next()) as { readonly stream?: number };
          if (line.stream !== 0) heard.push(line);
        }
        return heard.splice(0);
      };
      expect(await more(4)).toMatchObject([
        { stream: 1, status: 400, code: "bad_parameter" },
        { stream: 2, status: 400, code: "bad_json" },
        { stream: 3, status: 400, code: "bad_parameter" },
        { stream: 4, subscription: expect.any(String) },
      ]);
      await overHttp1(served, posted("/v1/transactions", ["INSERT INTO kv VALUES ('a', 1)"]));
      expect(await more(2)).toEqual([{ stream: 4 }, { notify: ["update", ["a"]] }]);
      expect(await next()).toEqual({ stream: 0 });
    },
  );

  test.each([0, 1])("gives a client that paused every change, with %i workers", async (workers) => {
    const served = await start({ workers });
    const [[, open]] = wires as [(typeof wires)[0]];
    const asked = { path: "/v1/subscriptions", body: '"SELECT v FROM kv"' };
    const body = [1, 2].map((number) => ({ open: number, ...asked }));
    const { next, pause, resume } = await open(served, {
      method: "POST",
      path: "/v1/streams",
      body,
    });
    const counts = new Map<number, number>();
    let stream = 0;
    const read = async (kind: string, lines: number): Promise<void> => {
      for (counts.clear(); counts.get(1) !== lines || counts.get(2) !== lines; ) {
        const line = (await next()) as { readonly stream?: number };
        stream = line.stream ?? stream;
        if (kind in line) counts.set(stream, (counts.get(stream) ?? 0) + 1);
      }
    };
    await read("eoq", 1);
    pause();
    for (let i = 0; i < 40; i++) {
      await overHttp1(
        served,
        posted("/v1/transactions", [`INSERT INTO kv VALUES (${i}, hex(zeroblob(60000)))`]),
      );
    }
    resume();
    await read("change", 40);
    expect([...counts.values()]).toEqual([40, 40]);
  });

  test("ends a connection that sends nonsense, reuses a number, or has no stream", async () => {
    const codeOf = async ({ address }: Served, ...messages: string[]): Promise<unknown> => {
      const socket = new WebSocket(`ws://${address}/v1/streams`);
      onTestFinished(() => socket.close());
      let last = "";
      socket.addEventListener("open", () => messages.forEach((message) => socket.send(message)));
      socket.addEventListener("message", ({ data }) => (last = data as string));
      await new Promise((resolve) => socket.addEventListener("close", resolve));
      return (JSON.parse(last) as { readonly code: string }).code;
    };
    const served = await start();
    const opening = '{"open":1,"path":"/v1/updates/kv"}';
    expect(await codeOf(served, "{")).toBe("bad_json");
    expect(await codeOf(served, '{"open":0}')).toBe("bad_shape");
    expect(await codeOf(served, opening, opening)).toBe("bad_parameter");
    expect(await codeOf(await start({}, undefined, { stalledMs: 500 }))).toBe("request_timeout");
    expect((await overHttp1(served, { path: "/v1/streams" })).status).toBe(400);
    expect((await overHttp1(served, posted("/v1/streams", []))).status).toBe(422);
  });

  test("is refused to pages of other origins", async () => {
    const served = await start();
    const origin = "https://other.example.org";
    const upgrade = {
      origin,
      connection: "Upgrade",
      upgrade: "websocket",
      "sec-websocket-version": "13",
      "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
    };
    expect((await overHttp1(served, { path: "/v1/streams", headers: upgrade })).status).toBe(403);
    const asked = posted("/v1/streams", [{ open: 1, path: "/v1/updates/kv" }], { origin });
    expect((await overHttp1(served, asked)).status).toBe(403);
  });
});
