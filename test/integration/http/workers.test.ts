/** Several processes that answer the clients of one node: what holds for the node holds for all of them together. */
import { Agent, get, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { type Answer, json, lines, overHttp1, posted, type Served, server } from "./served.ts";
import { Lines, open } from "./open-stream.ts";
import { smallActor } from "./small-node.ts";

const insert = (key: string) =>
  posted("/v1/transactions", [["INSERT INTO kv VALUES (?, 1)", [key]]]);

function metric(text: string, name: string): number {
  const line = text.split("\n").find((one) => one.startsWith(`${name} `));
  return Number(line?.slice(name.length + 1));
}

describe("two workers", () => {
  const start = server({ workers: 2 });
  /** Each connection goes to the worker that has fewest: two after another meet both. */
  const twice = async (ask: () => Promise<Answer>): Promise<Answer[]> => [await ask(), await ask()];

  test("share the node's limits on requests and streams", async () => {
    const served = await start({ maxConcurrent: 3, maxStreams: 2 });
    const { node } = served;
    const held = Promise.withResolvers<void>();
    let begun = 0;
    node.beforeTransact = () => {
      begun++;
      return held.promise;
    };
    const writes: Promise<Answer>[] = [];
    for (let i = 1; i <= 3; i++) {
      writes.push(overHttp1(served, insert(`${i}`)));
      await expect.poll(() => begun).toBe(i);
    }
    for (const { status, text } of await twice(() => overHttp1(served, insert("late")))) {
      expect([status, text]).toEqual([
        503,
        expect.stringContaining("requests in progress: the limit is 3"),
      ]);
    }
    held.resolve();
    for (const { status } of await Promise.all(writes)) expect(status).toBe(200);

    const body = '"SELECT k FROM kv ORDER BY k"';
    const streams = [];
    for (let i = 0; i < 2; i++) {
      const stream = new Lines(await open(served, "POST", "/v1/subscriptions", body));
      expect(await stream.next()).toEqual({ columns: ["k"] });
      streams.push(stream);
    }
    for (let i = 0; i < 2; i++) {
      const { statusCode } = await open(served, "POST", "/v1/subscriptions", body);
      expect(statusCode).toBe(503);
    }
    for (const stream of streams) stream.stop();
  });

  test("count an incomplete body against the shared limit, until it stalls", async () => {
    const served = await start({ maxConcurrent: 2 });
    const [host, port] = served.address.split(":") as [string, string];
    const halves = [connect(Number(port), host), connect(Number(port), host)];
    const head = [
      "POST /v1/queries HTTP/1.1",
      `host: ${served.address}`,
      "content-type: application/json",
      "content-length: 60000",
    ];
    for (const half of halves) half.on("error", () => {}).write(`${head.join("\r\n")}\r\n\r\n`);
    const coming = setInterval(() => {
      for (const half of halves) half.write(" ");
    }, 20);
    const ask = async (): Promise<number> =>
      (await overHttp1(served, posted("/v1/queries", "SELECT 1"))).status;
    await expect.poll(ask).toBe(503);
    expect([await ask(), await ask()]).toEqual([503, 503]);
    clearInterval(coming);
    await expect.poll(ask).toBe(200);
    for (const half of halves) half.destroy();
  });

  test("read each other's writes, wait for versions, and notify all subscribers", async () => {
    const served = await start();
    const streams: Lines[] = [];
    for (let i = 0; i < 4; i++) {
      const response = await open(served, "POST", "/v1/subscriptions", '"SELECT k FROM kv"');
      const stream = new Lines(response);
      while (!Object.hasOwn((await stream.next()) as object, "eoq"));
      streams.push(stream);
    }
    for (let i = 1; i <= 20; i++) {
      expect(json(await overHttp1(served, insert(`k${i}`)))["version"]).toBe(i);
      const count = await overHttp1(served, posted("/v1/queries", "SELECT count(*) FROM kv"));
      expect(lines(count)[1]).toEqual({ row: [1, [i]] });
    }
    for (const stream of streams) {
      for (let i = 1; i <= 20; i++) {
        expect(await stream.next()).toEqual({ change: ["insert", i, [`k${i}`], i] });
      }
      stream.stop();
    }
    const later = twice(() =>
      overHttp1(
        served,
        posted("/v1/queries?timeout=60", "SELECT k FROM kv WHERE k = 'k21'", {
          "x-patina-min-version": `${smallActor}:21`,
        }),
      ),
    );
    await expect.poll(() => served.node.openWaits > 0).toBe(true);
    await overHttp1(served, insert("k21"));
    for (const answer of await later) expect(lines(answer)[1]).toEqual({ row: [1, ["k21"]] });
  });

  test("refuse a revoked token as soon as the reload has settled", async () => {
    const secret = createToken();
    const other = createToken();
    const token = { name: "a", hash: secret.hash, read: ["*"], write: ["*"], admin: false };
    const served = await start({ tokens: [token] });
    const { api } = served;
    const ask = () =>
      overHttp1(
        served,
        posted("/v1/queries", "SELECT 1", { authorization: `Bearer ${secret.token}` }),
      );
    for (const { status } of await twice(ask)) expect(status).toBe(200);
    const tokens = [{ ...token, name: "b", hash: other.hash }];
    served.reloadTokens(tokens);
    await api.settled();
    for (const { status } of await twice(ask)) expect(status).toBe(401);
  });

  test("one that dies loses only its own connections, is replaced, and its metrics are kept", async () => {
    const served = await start();
    const { workers } = served.api;
    if (workers === null) throw new Error("it was started with workers");
    const clients = Array.from({ length: 6 }, () => new Agent({ keepAlive: true, maxSockets: 1 }));
    const kept = new Map<Agent, IncomingMessage["socket"]>();
    for (const agent of clients) {
      const socket = await held(served, agent);
      kept.set(agent, socket);
      socket.on("close", () => kept.delete(agent));
    }
    const name = 'patina_http_requests_total{endpoint="/readyz",status="200"}';
    const metrics = async () => metric((await overHttp1(served, { path: "/metrics" })).text, name);
    expect(await metrics()).toBe(6);
    const [victim = 0, other] = workers.pids;
    process.kill(victim, "SIGKILL");
    await expect.poll(() => workers.pids).not.toContain(victim);
    await expect.poll(() => workers.up).toBe(2);
    expect(workers.pids).toContain(other);
    await expect.poll(() => kept.size).toBe(3);
    // To give the new worker its share, the other may close a connection, but only after an answer.
    for (const [agent, socket] of Array.from(kept)) expect(await held(served, agent)).toBe(socket);
    expect(await metrics()).toBe(9);
    for (const { status } of await twice(() => overHttp1(served, insert(`${Math.random()}`)))) {
      expect(status).toBe(200);
    }
    for (const agent of clients) agent.destroy();
  });
});

describe("automatic workers", () => {
  const start = server({ workers: "auto" });

  test("start while the main thread is busy, and take over existing connections", async () => {
    const served = await start();
    const { workers } = served.api;
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const before = await held(served, agent);
    expect([await held(served, agent), workers?.up]).toEqual([before, 0]);
    // A thread that always runs; on a busy machine a test cannot have a core for itself.
    const use = vi.spyOn(process, "threadCpuUsage").mockImplementation((since) => {
      return { user: performance.now() * 1000 - (since?.user ?? 0), system: 0 };
    });
    onTestFinished(() => use.mockRestore());
    await expect.poll(() => workers?.up).toBe(2);
    // This answer is the last on the old connection; nothing else is seen of it.
    await held(served, agent);
    const after = await held(served, agent);
    expect(after).not.toBe(before);
    expect(await held(served, agent)).toBe(after);
    agent.destroy();
  });
});

/** Asks on a connection that stays open. @returns that connection. */
async function held({ url }: Served, agent: Agent): Promise<IncomingMessage["socket"]> {
  return await new Promise((resolve, reject) => {
    get(`${url}/readyz`, { agent }, (response) => {
      const { socket } = response;
      response.resume().on("end", () => resolve(socket));
    }).on("error", reject);
  });
}
