/** Crowds that read the first rows of a query: together, at any pace, or not at all. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { inThread } from "../../../../../../support/live-in-thread.ts";
import { LiveProcess } from "../../../../../../../runtime/engine/live/host/live-process.ts";
import type { LiveEvent } from "../../../../../../../runtime/engine/service/live.ts";
import { createRng } from "../../../../../../../sim/kernel/rng.ts";
import { deep } from "../../../../../../depth.ts";
import { SmallNode } from "../../../../../../integration/http/small-node.ts";
import { Subscriber } from "../../../../../../search/live/subscriber.ts";

const mib = 2 ** 20;
const soon = { interval: 5 };
const start = { from: null, skipRows: false, ordered: true, versions: false };
const never = (): Promise<void> => new Promise(() => {});

/** The result has 1,000 rows of 500 bytes. */
function started(oneBytes = 64 * mib) {
  const node = new SmallNode(["CREATE TABLE t (id INTEGER PRIMARY KEY, n INT)"]);
  const live = new LiveProcess({
    node,
    path: node.path,
    logPath: null,
    keepMs: 60_000,
    logBytes: 1e9,
    room: { allBytes: 1024 * mib, oneBytes },
    start: inThread(),
  });
  onTestFinished(async () => {
    await live.close();
    node.close();
  });
  const write = (sql: string): void => void node.store.commitSql(Date.now(), [sql]);
  write(
    "INSERT INTO t WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 1000) SELECT x, 0 FROM c",
  );
  /** Every page that was delivered, once however many clients got it. */
  const pages = new Set<Extract<LiveEvent, { type: "rows" }>>();
  const changes = new Set<LiveEvent>();
  const follow = async (pace: Subscriber["pace"] = () => {}, more = "") => {
    const sql = `SELECT printf('%500d', id), n FROM t ${more} ORDER BY id`;
    const statement = { sql, parameters: [] };
    const request = { statement, reads: ["t"], schemaVersion: 0, prompt: true, ordered: true };
    const client = new Subscriber(true);
    const take = client.take.bind(client);
    client.take = (event) => {
      if (event.type === "rows") pages.add(event);
      if (event.type === "changes") changes.add(event);
      return take(event);
    };
    client.pace = () => (client.rows.length > 0 ? pace() : undefined);
    const following = await live.subscribe(request, start, client);
    return Object.assign(client, { stop: () => following.stop() });
  };
  const sentBytes = (): number => [...pages].reduce((sum, { rows }) => sum + 500 * rows.length, 0);
  return { write, follow, sentBytes, changes };
}

test("LQ09: clients that come together share their pages", async () => {
  const { follow, sentBytes } = started();
  const crowd = await Promise.all(Array.from({ length: 300 }, () => follow()));
  await expect.poll(() => crowd.every(({ change }) => change === 0), soon).toBe(true);
  for (const { rows, problem } of crowd) expect([rows.length, problem]).toEqual([1000, null]);
  expect(sentBytes()).toBeLessThan(30 * 500_000);
});

test("LQ09: clients that do not read do not delay the rest of their group", async () => {
  const { follow } = started();
  const [reading] = await Promise.all([follow(), follow(never), follow(), follow(never)]);
  await expect.poll(() => reading.rows.length, soon).toBe(1000);
});

test("LQ09: clients that fall behind together share the changes that they have missed", async () => {
  const { write, follow, changes } = started();
  const crowd = await Promise.all(Array.from({ length: 200 }, () => follow()));
  const reading = await follow();
  await expect.poll(() => [...crowd, reading].every(({ change }) => change === 0), soon).toBe(true);
  const { promise, resolve } = Promise.withResolvers<void>();
  for (const client of crowd) client.pace = () => promise;
  for (const n of [1, 2, 3]) {
    write(`UPDATE t SET n = ${n} WHERE id = 1`);
    await expect.poll(() => reading.change, soon).toBe(n);
  }
  resolve();
  await expect.poll(() => crowd.every(({ change }) => change === 3), soon).toBe(true);
  expect(changes.size).toBeLessThan(10);
});

test("LQ09: the pages for a crowd of different queries are smaller", async () => {
  const { follow, sentBytes } = started();
  const one = (i: number) => follow(never, `WHERE id BETWEEN ${i} AND ${i + 140}`);
  const crowd = await Promise.all(Array.from({ length: 300 }, (_, i) => one(i)));
  await expect.poll(() => crowd.every(({ rows }) => rows.length > 0), soon).toBe(true);
  expect(sentBytes()).toBeLessThan(12e6);
});

test("LQ09: clients that do not read are ended when their old rows take too much memory", async () => {
  const { write, follow } = started(4 * mib);
  const reading = await follow();
  const stalled: Subscriber[] = [];
  for (let n = 1; n <= 5; n++) {
    const client = await follow(never);
    stalled.push(client);
    await expect.poll(() => client.rows.length, soon).toBeGreaterThan(0);
    write(`UPDATE t SET n = ${n}`);
    await expect.poll(() => reading.change, soon).toBe(1000 * n);
  }
  const late = await follow();
  await expect.poll(() => late.rows.length, soon).toBe(1000);
  const codes = stalled.map(({ ended }) => ended?.code);
  expect(codes.slice(0, 3)).toEqual(Array(3).fill("slow_consumer"));
  expect([codes[4], reading.ended, late.ended]).toEqual([undefined, null, null]);
});

test.each(Array.from({ length: deep(5) }, (_, seed) => seed))(
  "LQ01: clients that come, dawdle and leave amid writes all get the same rows: seed %i",
  async (seed) => {
    const rng = createRng(`first rows ${seed}`);
    const { write, follow } = started();
    const first = await follow();
    const clients = [];
    for (let step = 0; step < 80; step++) {
      const id = rng.below(1100);
      const odds = 1 + rng.below(20);
      const pace = () => (rng.below(odds) === 0 ? sleep(rng.below(40)) : undefined);
      for (let n = rng.below(3); n > 0; n--) clients.push(await follow(pace));
      if (rng.below(6) === 0) clients.splice(rng.below(clients.length + 1), 1)[0]?.stop();
      if (rng.below(3) === 0) write(`DELETE FROM t WHERE id = ${id}`);
      else write(`INSERT OR REPLACE INTO t VALUES (${id}, ${step})`);
      await sleep(rng.below(4));
    }
    write("INSERT INTO t VALUES (5000, -1)");
    const all = [first, ...clients];
    const isDone = ({ rows }: Subscriber) => rows.at(-1)?.cells.endsWith(",-1]") === true;
    await expect.poll(() => all.every(isDone), soon).toBe(true);
    const textOf = ({ rows }: Subscriber) => rows.map(({ row, cells }) => row + cells).join();
    for (const client of clients) {
      expect(client.problem).toBeNull();
      expect(textOf(client) === textOf(first)).toBe(true);
    }
  },
);
