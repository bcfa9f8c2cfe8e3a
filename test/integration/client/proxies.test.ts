/** Nodes behind proxies and load balancers, and nodes that hang. */
import type { ServerResponse } from "node:http";
import { afterEach, describe, expect, test, vi } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { overHttp1, posted, server } from "../http/served.ts";
import { wires } from "../http/wire.ts";
import { clientOf, FaultyProxy } from "./faulty-proxy.ts";

describe("behind a proxy", () => {
  const start = server();

  test.each([false, true])("the path of an address is kept (in a page: %s)", async (isPage) => {
    const { address } = await start();
    const proxy = await FaultyProxy.open((path) =>
      path.startsWith("/a/db/") ? { address, path: path.slice(5) } : null,
    );
    for (const end of ["", "/"]) {
      const client = clientOf({ address: `${proxy.address}/a/db${end}` }, isPage);
      expect(client.url).toBe(`http://${proxy.address}/a/db`);
      await client.execute("REPLACE INTO kv VALUES ('a', 1)");
      expect(await client.query("SELECT v FROM kv").all()).toEqual([[1]]);
      const live = client.subscribe("SELECT v FROM kv")[Symbol.asyncIterator]();
      expect((await live.next()).value?.rows).toEqual([[1]]);
      expect((await client.updates("kv").next()).value).toEqual({ type: "begin" });
      expect((await client.watchMembers().next()).value).toBe("ready");
    }
    const { headers } = await fetch(`http://${proxy.address}/a/db/`, { redirect: "manual" });
    expect(headers.get("location")).toBe("ui/");
  });

  test("a path alone is an address only in a page, and no part of an address is dropped", () => {
    expect(clientOf({ address: "/db" }, true).url).toBe("https://app.example.org/db");
    for (const address of ["/db", "ws://node:8080", "node:8080/db?key=1", "node:8080/#db"]) {
      expect(() => clientOf({ address }), address).toThrow(/invalid address|must not have/);
    }
    expect(() => clientOf({ address: "8080", stallTimeout: Number.NaN })).toThrow(
      "stallTimeout must be",
    );
  });

  test.each(wires)("every stream asks not to be held back, over %s", async (_, open) => {
    const served = await start();
    const endless =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n";
    for (const asked of [
      { path: "/v1/members?watch=true" },
      { path: "/v1/trace" },
      { path: "/v1/updates/kv" },
      { method: "POST", path: "/v1/subscriptions", body: "SELECT k FROM kv" },
      { method: "POST", path: "/v1/queries", body: endless },
      { method: "POST", path: "/v1/streams", body: [{ open: 1, path: "/v1/updates/kv" }] },
    ]) {
      const { headers, leave } = await open(served, asked);
      expect(headers, asked.path).toMatchObject({
        "x-accel-buffering": "no",
        "cache-control": "no-store, no-transform",
      });
      leave();
    }
  });

  test("a watch of the members gets heartbeats, so that a proxy does not take it for idle", async () => {
    const [[, open]] = wires as [(typeof wires)[0]];
    const { next } = await open(await start(), { path: "/v1/members?watch=true&heartbeat=1" });
    expect([await next(), await next()]).toEqual([{ ready: true }, { alive: 0 }]);
  });

  test.each([
    [502, "<h1>Bad Gateway</h1>"],
    [502, '{"error":"no upstream","code":"bad_gateway"}'],
    [503, "null"],
    [504, '{"message":"upstream timed out"}'],
    [522, ""],
    [429, "slow down"],
    [500, "proxy says no"],
    [404, "<h1>Not Found</h1>"],
    [404, '{"message":"no route"}'],
  ])("a proxy's %i %s sends every request to the next node", async (status, body) => {
    const { address, node } = await start();
    const through: typeof fetch = async (url, init) =>
      (url as URL).host === "proxy" ? new Response(body, { status }) : await fetch(url, init);
    const client = () => clientOf({ address: ["proxy", address], fetch: through, retries: 0 });
    await client().execute("INSERT INTO kv VALUES ('a', 1)");
    expect(node.transactions).toBe(1);
    expect(await client().query("SELECT v FROM kv").all()).toEqual([[1]]);
    expect((await client().tableStats(["kv"])).total_row_count).toBe(1);
    expect(await client().undoSchema()).toEqual([]);
    expect((await client().watchMembers().next()).value).toBe("ready");
    expect((await client().updates("kv").next()).value).toEqual({ type: "begin" });
    const live = client().subscribe("SELECT v FROM kv")[Symbol.asyncIterator]();
    expect((await live.next()).value?.rows).toEqual([[1]]);
    const alone = clientOf({ address: "proxy", fetch: through, retries: 0 });
    await expect(alone.status()).rejects.toMatchObject({ code: "unreachable", status });
  });

  const html = { "content-type": "text/html" };
  test.each([
    [404, "no route", {}],
    [500, "", {}],
    [302, "", {}],
    [200, "<html>maintenance</html>", html],
    [200, "maintenance\n", {}],
    [200, '{"message":"maintenance"}\n', {}],
  ])(
    "a proxy's %i %j fails a read as unreachable, and ends no live query",
    async (status, body, headers) => {
      const { address } = await start();
      const proxy = await FaultyProxy.open(address);
      let refusals = 0;
      const through: typeof fetch = async (url, init) =>
        refusals-- > 0 ? new Response(body, { status, headers }) : await fetch(url, init);
      const client = clientOf({ address: proxy.address, fetch: through, retries: 0 });
      refusals = 1;
      const failed = { code: "unreachable", mayHaveRun: false, hint: expect.any(String) };
      await expect(client.query("SELECT 1").all()).rejects.toMatchObject(failed);
      const live = client.subscribe("SELECT v FROM kv")[Symbol.asyncIterator]();
      expect((await live.next()).value?.rows).toEqual([]);
      refusals = 3;
      for (const response of proxy.open.keys()) (response as ServerResponse).destroy();
      await vi.waitUntil(() => refusals < 0, { timeout: 60_000 });
      await client.execute("INSERT INTO kv VALUES ('a', 1)");
      expect((await live.next()).value?.rows).toEqual([[1]]);
    },
  );

  test.each([404, 200])(
    "a write whose answer a proxy replaces with %i goes to no other node",
    async (status) => {
      const [first, second] = [await start(), await start()];
      const replacing: typeof fetch = async (url, init) => {
        const response = await fetch(url, init);
        return init?.method === "POST"
          ? new Response("<html>", { status, headers: html })
          : response;
      };
      const client = clientOf({
        address: [first.address, second.address],
        fetch: replacing,
        retries: 0,
      });
      const message = expect.stringContaining(first.address);
      await expect(client.execute("DELETE FROM kv")).rejects.toMatchObject({
        mayHaveRun: true,
        message,
      });
      expect([first.node.transactions, second.node.transactions]).toEqual([1, 0]);
    },
  );

  test("a page's write goes to the next node when the first has stopped since the last write", async () => {
    const [first, second] = [await start(), await start()];
    // A browser gives no reason.
    const mute: typeof fetch = (...call) =>
      fetch(...call).catch(() => Promise.reject(new TypeError("Failed to fetch")));
    const client = clientOf({ address: [first.address, second.address], fetch: mute }, true);
    await client.execute("INSERT INTO kv VALUES ('a', 1)");
    await first.api.close(0);
    await client.execute("INSERT INTO kv VALUES ('b', 1)");
    expect([first.node.transactions, second.node.transactions]).toEqual([1, 1]);
  });

  test.each([
    ["after a failover", (request: number) => (request < 2 ? 0 : 1)],
    // `fetch` itself sends a request again after 421.
    ["that picks any", (request: number) => [0, 1, 1, 0][request] ?? 1],
  ])("a lost write does not run again on another node of a load balancer %s", async (_, pick) => {
    const nodes = [await start(), await start()];
    Object.assign(nodes[1]?.node ?? {}, { actorId: "b".repeat(32) });
    let requests = 0;
    const proxy = await FaultyProxy.open((path) => ({
      address: nodes[pick(requests++)]?.address ?? "",
      path,
    }));
    let isLost = false;
    const losing: typeof fetch = async (url, init) => {
      const response = await fetch(url, init);
      if (isLost || init?.method !== "POST" || !response.ok) return response;
      isLost = true;
      return new Response("", { status: 502 });
    };
    const client = clientOf({ address: proxy.address, fetch: losing });
    const write = client.execute("INSERT INTO kv VALUES ('a', 1)");
    await expect(write).rejects.toMatchObject({ code: "unreachable", mayHaveRun: true });
    expect(nodes.map(({ node }) => node.transactions)).toEqual([1, 0]);
    await client.execute("INSERT INTO kv VALUES ('b', 1)");
    expect(nodes.reduce((sum, { node }) => sum + node.transactions, 0)).toBe(2);
  });

  test("a write whose answer a proxy has lost gets it from the same node", async () => {
    const served = await start();
    const proxy = await FaultyProxy.open(served.address);
    const client = clientOf({
      address: proxy.address,
      token: proxy.tokenFor({ fault: "end", at: 20 }),
    });
    expect((await client.execute("INSERT INTO kv VALUES ('a', 1)")).version).toBe(1);
    const elsewhere = posted("/v1/transactions", ["DELETE FROM kv"], { "x-patina-actor": "b" });
    expect([(await overHttp1(served, elsewhere)).status, served.node.transactions]).toEqual([
      421, 2,
    ]);
  });
});

/** Nodes are played by a `fetch`, on a clock that the test turns. */
describe("waiting for a node", () => {
  afterEach(() => void vi.useRealTimers());

  const rows = '{"columns":["a"]}\n{"row":[1,[1]]}\n';
  const ready = `${rows}{"eoq":{"time":0,"change_id":1}}\n`;
  const never = new Promise<Response>(() => {});

  function streamOf(first: string, headers: Record<string, string> = {}) {
    let send = (_text: string): void => {};
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        send = (text) => controller.enqueue(Buffer.from(text));
      },
    });
    send(first);
    return {
      response: new Response(body, { headers: { "corro-query-id": "x", ...headers } }),
      send,
    };
  }

  /** @param first answers for the first node, except for probes. The second is well. */
  function play(first: (url: URL) => Response | Promise<Response>, answersProbes: boolean) {
    vi.useFakeTimers();
    const client = new PatinaClient({
      address: ["first", "second"],
      fetch: async (given, init) => {
        const url = given as URL;
        const isWell = url.host === "second";
        if (url.pathname === "/livez")
          return isWell || answersProbes ? new Response("{}") : await never;
        const response = isWell ? streamOf(ready).response : await first(url);
        const options = { signal: init?.signal as AbortSignal };
        return new Response(response.body?.pipeThrough(new TransformStream(), options), response);
      },
    });
    /** The node in use after so many more seconds. */
    const after = async (seconds: number): Promise<string> => {
      await vi.advanceTimersByTimeAsync(seconds * 1000);
      return client.url.replace("http://", "");
    };
    const follow = () => {
      const seen: unknown[] = [];
      const follower = client
        .subscribe("SELECT a FROM t")
        .follow(() => seen.push(follower.take()?.rows.flat()));
      return seen;
    };
    return { client, after, follow };
  }

  test.each([
    ["before its answer", () => never],
    ["amid its rows", () => streamOf(rows).response],
  ])("a query leaves a node that hangs %s after 10 s", async (_, first) => {
    const { client, after } = play(first, false);
    const all = client.query("SELECT a FROM t").objects().all();
    expect([await after(9), await after(2)]).toEqual(["first", "second"]);
    expect(await all).toEqual([{ a: 1 }]);
  });

  test("a query waits for a node that answers probes, until its timeout has passed", async () => {
    const { client, after } = play(() => never, true);
    void client.query("SELECT a FROM t", { timeout: 0 });
    expect(await after(1000)).toBe("first");
    const all = client.query("SELECT a FROM t", { timeout: 30 }).all();
    expect([await after(39), await after(3)]).toEqual(["first", "second"]);
    expect(await all).toEqual([[1]]);
  });

  test.each([
    ["has promised heartbeats", ready, { "x-patina-marks": "alive, applied" }],
    ["is behind a proxy that drops the promise", `${ready}{"applied":{}}\n`, {}],
  ])("a live query leaves a silent node that %s, but not a slow one", async (_, first, headers) => {
    const { response, send } = streamOf(first, headers);
    const { after, follow } = play(() => response, true);
    follow();
    for (const part of ['{"change":', '["insert",', "2,"]) {
      expect(await after(20)).toBe("first");
      send(part);
    }
    expect([await after(24), await after(2)]).toEqual(["first", "second"]);
  });

  test.each([true, false])("a node without heartbeats is left if it hangs: %s", async (hangs) => {
    const { after, follow } = play(() => streamOf(ready).response, !hangs);
    follow();
    expect(await after(300)).toBe(hangs ? "second" : "first");
  });

  test("silence is not taken for the end of a batch, even if a proxy drops the promise of marks", async () => {
    const half = '{"change":["insert",2,[2],2,1]}\n';
    const first = streamOf(`${ready}{"applied":{}}\n`);
    const { after, follow } = play(() => first.response, true);
    const seen = follow();
    await after(1);
    first.send(half);
    await after(5);
    expect(seen).toEqual([[1]]);
    first.send('{"change":["insert",3,[3],3,2]}\n{"applied":{}}\n');
    await after(1);
    expect(seen).toEqual([[1], [1, 2, 3]]);
  });
});
