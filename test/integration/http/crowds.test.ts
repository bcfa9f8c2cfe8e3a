/** Hundreds of clients that open live streams at once, beside others. Counted in answers, not in time. */
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { jsonType, overHttp1, posted, type Served, server } from "./served.ts";

const size = 300;
const write = posted("/v1/transactions", ["INSERT INTO kv VALUES ('a', 1)"]);
const keyed = (i: number): string => `SELECT v FROM kv WHERE k = 'key ${i}'`;
/** Too much to inspect on the thread that serves requests. */
const involved = (i: number): string => `SELECT ${"(SELECT max(v) FROM kv), ".repeat(7)}${i}`;

/** Each opens a stream, and calls back with the status of its answer. */
type Open = (sql: string, answered: (status: number) => void) => { destroy(): void };

function overConnections({ address }: Served): Open {
  const [host, port] = address.split(":") as [string, string];
  return (sql, answered) => {
    const body = JSON.stringify(sql);
    const socket = connect({ host, port: Number(port) }).on("error", () => {});
    socket.write(
      `POST /v1/subscriptions HTTP/1.1\r\nhost: ${host}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
    );
    socket.once("data", (head: Buffer) => answered(Number(head.toString("latin1", 9, 12))));
    onTestFinished(() => void socket.destroy());
    return socket;
  };
}

function overOneSession({ url }: Served): Open {
  const session = connectHttp2(url).on("error", () => {});
  onTestFinished(() => session.destroy());
  return (sql, answered) => {
    const stream = session.request({
      ":method": "POST",
      ":path": "/v1/subscriptions",
      ...jsonType,
    });
    stream.on("response", (headers) => answered(headers[":status"] ?? 0)).on("error", () => {});
    return stream.resume().end(JSON.stringify(sql));
  };
}

function crowdOf(open: Open, sqlOf = keyed) {
  const statuses: number[] = [];
  const clients = Array.from({ length: size }, (_, i) =>
    open(sqlOf(i), (status) => statuses.push(status)),
  );
  return { statuses, clients };
}

describe("a crowd of new subscribers", () => {
  const start = server({ maxConcurrent: 32 });
  const ways = [
    ["connections of their own", overConnections],
    ["one HTTP/2 connection", overOneSession],
  ] as const;

  test.each(ways)("LQ09: on %s is served, after those who came later", async (_, way) => {
    const served = await start();
    const { statuses } = crowdOf(way(served));
    await expect.poll(() => statuses.length, { interval: 1 }).toBeGreaterThan(0);
    const other = new Promise((done) => overConnections(served)("SELECT k FROM kv", done));
    expect((await overHttp1(served, write)).status).toBe(200);
    expect(await other).toBe(200);
    expect(statuses.length).toBeLessThan(size);
    await expect.poll(() => statuses).toEqual(Array(size).fill(200));
  });

  test("LQ09: does not get requests refused while its statements are inspected", async () => {
    const served = await start({ maxConcurrent: 8 });
    const { statuses } = crowdOf(overConnections(served), involved);
    do {
      const { status } = await overHttp1(served, posted("/v1/queries", "SELECT 1"));
      expect(status).toBe(200);
    } while (statuses.length < 20);
    expect(new Set(statuses)).toEqual(new Set([200]));
  });

  test.each(ways)("LQ09: on %s holds nothing once it has left unanswered", async (_, way) => {
    const served = await start({ maxStreams: size });
    const { statuses, clients } = crowdOf(way(served));
    await expect.poll(() => statuses.length, { interval: 1 }).toBeGreaterThan(0);
    for (const client of clients) client.destroy();
    const open = async () => {
      const { text } = await overHttp1(served, { path: "/metrics" });
      return [/^patina_http_streams\S* (\d+)/m.exec(text)?.[1], served.api.bodiesArriving];
    };
    await new Promise((done) => overConnections(served)(keyed(size), done));
    await expect.poll(open).toEqual(["1", 0]);
    expect(served.node.live.listeners).toBe(1);
  });

  test("LQ09: is refused a statement of more than a million characters", async () => {
    const long = ["SELECT k FROM kv WHERE v = ?", ["a".repeat(2 ** 20)]];
    const { status, text } = await overHttp1(await start(), posted("/v1/subscriptions", long));
    expect([status, text]).toEqual([400, expect.stringContaining("1000000 characters")]);
  });

  test.each([0, 1])(
    "LQ09: is refused when memory is short, and writes are not, with %i workers",
    async (workers) => {
      const served = await start({ workers });
      served.api.short("streams");
      const { statuses } = crowdOf(overOneSession(served));
      await expect.poll(() => statuses.length).toBe(size);
      expect(statuses.filter((status) => status === 503)).toHaveLength(size - 100);
      expect((await overHttp1(served, write)).status).toBe(200);
    },
  );
});
