/** Live queries that outgrow their share of memory, beside a small one that must not notice. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { LiveRoom } from "../../../../../../runtime/engine/config/memory.ts";
import { LiveEngine } from "../../../../../../runtime/engine/live/process/live-engine.ts";
import { LiveProcess } from "../../../../../../runtime/engine/live/host/live-process.ts";
import { bytesOfRows } from "../../../../../../runtime/client/wire/row-bytes.ts";
import { RunMemory } from "../../../../../../runtime/engine/live/process/results/run-memory.ts";
import type { ServiceError } from "../../../../../../runtime/engine/service/node-service.ts";
import { createRng } from "../../../../../../sim/kernel/rng.ts";
import { SmallNode } from "../../../../../integration/http/small-node.ts";
import { Subscriber } from "../../../../../search/live/subscriber.ts";

const kib = 1024;
const room: LiveRoom = { allBytes: 1100 * kib, oneBytes: 400 * kib };
const start = { from: null, skipRows: false, ordered: false, versions: false };
const pid = 7;

/** Counts turns of the event loop instead of time, so that every run takes the same steps. */
async function until(isDone: () => boolean): Promise<void> {
  for (let turns = 0; turns < 10_000 && !isDone(); turns++) await nextTurn();
  expect(isDone()).toBe(true);
}

/**
 * Rows of `t` have 10 KiB each. The clocks move only by `wait`: the engine orders its runs by what they cost, and that
 * order decides which query has to end.
 */
class World {
  readonly node = new SmallNode([
    "CREATE TABLE t (id INTEGER PRIMARY KEY, s TEXT)",
    "CREATE TABLE k (id INTEGER PRIMARY KEY)",
  ]);
  readonly logged: object[] = [];
  engine: LiveEngine | null = null;
  live = this.start(room);
  #lastKey = 0;

  constructor() {
    vi.useFakeTimers({ toFake: ["Date", "performance"] });
    onTestFinished(() => {
      vi.useRealTimers();
      this.live.abandon();
      this.node.close();
    });
  }

  start(given: LiveRoom): LiveProcess {
    const { node } = this;
    const live = new LiveProcess({
      node,
      path: node.path,
      logPath: `${node.path}-other`,
      keepMs: 600_000,
      logBytes: 1e9,
      room: given,
      log: (_level, _message, fields = {}) => void this.logged.push(fields),
      start: (answer, ended) => ({
        pid,
        send: (command) => {
          if (command.type !== "open") this.engine?.take(command);
          else {
            const tell: typeof answer = (told) => queueMicrotask(() => answer(told));
            this.engine = new LiveEngine(command.options, 0, tell);
          }
        },
        kill: () => {
          this.engine?.abandon();
          this.engine = null;
          queueMicrotask(ended);
        },
        workedMs: () => null,
      }),
    });
    live.restore();
    return live;
  }

  wait(): void {
    vi.advanceTimersByTime(1000);
  }

  write(sql: string): void {
    this.node.store.commitSql(Date.now(), [sql]);
  }

  fill(rows: number, length = 10 * kib): void {
    const ids = `WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ${rows})`;
    this.write(`${ids} INSERT OR REPLACE INTO t SELECT x, hex(zeroblob(${length / 2})) FROM c`);
  }

  async follow(sql: string, table = "t") {
    this.wait();
    const client = new Subscriber(false);
    const statement = { sql, parameters: [] };
    const request = { statement, reads: [table], schemaVersion: 0, prompt: true, ordered: false };
    const following = await this.live.subscribe(request, start, client);
    await until(() => (client.change ?? client.ended) !== null);
    return { id: following.id, stop: () => following.stop(), client };
  }

  /** Checks that a follower of `k` still gets its changes. */
  async reaches({ client }: { readonly client: Subscriber }): Promise<void> {
    this.write(`INSERT INTO k VALUES (${++this.#lastKey})`);
    await until(() => client.ended !== null || client.rows.length === this.#lastKey);
    expect(client.ended ?? client.problem).toBeNull();
  }

  async ids(): Promise<string[]> {
    return (await this.live.list()).map(({ id }) => id);
  }
}

const page = (from: number, rows: number): string =>
  `SELECT * FROM t WHERE id > ${from} AND id <= ${from + rows}`;

test.each(["SELECT * FROM t", "SELECT DISTINCT * FROM t"])(
  "LQ05: a query that outgrows its limit ends alone, is logged, and is refused from then on: %s",
  async (sql) => {
    const world = new World();
    const small = await world.follow("SELECT * FROM k", "k");
    const big = await world.follow(sql);
    for (let id = 1; id <= 45; id++) {
      world.write(`INSERT INTO t VALUES (${id}, hex(zeroblob(${5 * kib})))`);
      if (id % 5 === 0) await world.reaches(small);
    }
    await until(() => big.client.ended !== null);
    expect(big.client.ended).toMatchObject({ code: "refused" });
    expect(world.logged).toEqual([expect.objectContaining({ subscription: big.id, sql })]);
    await expect(world.follow(sql)).rejects.toMatchObject({ code: "refused" });
    expect(await world.ids()).toEqual([small.id]);
  },
);

test("LQ05: a query whose keys and sort values outgrow the limit goes on without them", async () => {
  const world = new World();
  const { client } = await world.follow("SELECT id FROM t ORDER BY s");
  world.fill(45);
  await until(() => client.rows.length === 45);
  expect(await world.live.list()).toMatchObject([
    { asks: "all", obstacle: expect.stringContaining("limits.memory") },
  ]);
});

test("LQ05: subscriptions without clients make room, oldest first; a full node refuses a new one", async () => {
  const world = new World();
  world.fill(60);
  const left = [await world.follow(page(0, 20)), await world.follow(page(1, 20))];
  for (const { stop } of left) {
    stop();
    world.wait();
  }
  const kept = [];
  for (const from of [2, 3, 4]) kept.push((await world.follow(page(from, 20))).id);
  expect(await world.ids()).toEqual([left[1]?.id, ...kept]);
  kept.push((await world.follow(page(5, 20))).id);
  await expect(world.follow(page(6, 19))).rejects.toMatchObject({ code: "overloaded" });
  expect(await world.ids()).toEqual(kept);
});

test("LQ05: a crowd of small subscriptions is refused before it ends a larger one, which can still grow", async () => {
  const world = new World();
  world.fill(30);
  const big = await world.follow("SELECT * FROM t");
  const small = (i: number) => world.follow(`SELECT * FROM k WHERE id = ${i}`, "k");
  const crowd = await Promise.allSettled(Array.from({ length: 60 }, (_, i) => small(i)));
  const refused = crowd.filter((one) => one.status === "rejected");
  expect(refused.length).toBeGreaterThan(20);
  for (const { reason } of refused) expect(reason).toMatchObject({ code: "overloaded" });
  world.fill(33);
  await until(() => big.client.ended !== null || big.client.rows.length === 33);
  expect(big.client.ended).toBeNull();
});

test("LQ05: large subscriptions do not keep small ones from half of the share", async () => {
  const world = new World();
  world.fill(40);
  const big = [];
  for (const from of [0, 1, 2]) big.push(await world.follow(page(from, 29)));
  for (let i = 0; i < 20; i++) await world.follow(`SELECT * FROM k WHERE id = ${i}`, "k");
  expect(big.filter(({ client }) => client.ended === null)).toHaveLength(1);
});

test("LQ05: near the node's limit, all but a few subscriptions without clients are dropped", async () => {
  const world = new World();
  world.fill(20);
  const followed = await world.follow(page(0, 20));
  (await world.follow(page(1, 20))).stop();
  const small = await world.follow("SELECT * FROM k", "k");
  small.stop();
  world.engine?.giveBack();
  expect(await world.ids()).toEqual([followed.id, small.id]);
});

test("LQ05: near the node's limit, only the first runs of large results are stopped", () => {
  const memory = new RunMemory(100 * kib * kib);
  memory.refuseNew();
  memory.add(memory.begin(), 2 * kib * kib);
  memory.add(memory.begin(true), 100 * kib);
  expect(() => memory.add(memory.begin(true), 2 * kib * kib)).toThrow(
    "refusing large live queries",
  );
});

test("LQ05: after a kill for memory, the largest and those without clients are not restored", async () => {
  const world = new World();
  world.fill(30);
  const small = await world.follow("SELECT * FROM k", "k");
  const medium = await world.follow(page(0, 5));
  const big = await world.follow(page(0, 30));
  (await world.follow(page(1, 5))).stop();
  expect(world.live.endTooLarge(pid + 1)).toBe(false);
  expect(world.live.endTooLarge(pid)).toBe(true);
  await world.reaches(small);
  expect(big.client.ended?.message).toContain("limits.memory");
  expect(await world.ids()).toEqual([small.id, medium.id]);
});

test("LQ05: what was logged under a higher limit is not restored under a lower one", async () => {
  const world = new World();
  world.fill(30);
  const ids = [];
  for (const rows of [30, 12, 5]) ids.push((await world.follow(page(0, rows))).id);
  await world.live.close();
  world.live = world.start({ ...room, oneBytes: 100 * kib });
  expect(await world.ids()).toEqual(ids.slice(2));
});

test("LQ05: whatever grows, comes, goes or is killed, the rows fit and a small query goes on", async () => {
  const rng = createRng("live memory");
  const world = new World();
  const small = await world.follow("SELECT * FROM k", "k");
  let all: Awaited<ReturnType<World["follow"]>>[] = [];
  const ends: ServiceError[] = [];
  for (let step = 1; step <= 100; step++) {
    const kind = rng.below(10);
    if (step % 30 === 0) world.live.endTooLarge(pid);
    else if (kind < 5) {
      const sql = page(rng.below(20), rng.below(40)) + (rng.below(2) === 0 ? "" : " GROUP BY id");
      await world.follow(sql).then(
        (one) => all.push(one),
        (why: ServiceError) => ends.push(why),
      );
    } else if (kind < 8) world.fill(1 + rng.below(60), (1 + rng.below(16)) * kib);
    else if (kind < 9) world.write(`DELETE FROM t WHERE id > ${rng.below(60)}`);
    else all.splice(rng.below(all.length + 1), 1)[0]?.stop();
    await world.reaches(small);
    ends.push(...all.flatMap(({ client }) => client.ended ?? []));
    all = all.filter(({ client }) => client.ended === null);
    const sizes = [
      ...new Map(all.map(({ id, client }) => [id, bytesOfRows(client.rows)])).values(),
    ];
    expect(Math.max(0, ...sizes)).toBeLessThanOrEqual(room.oneBytes);
    expect(sizes.reduce((a, b) => a + b, 0)).toBeLessThanOrEqual(room.allBytes);
    for (const { client } of all) expect(client.problem).toBeNull();
  }
  expect(new Set(ends.map(({ code }) => code))).toEqual(new Set(["refused", "overloaded"]));
  for (const { hint } of ends) expect(hint).toContain("limits.memory");
});

test("LQ05: of runs that are too large together, the furthest and the small ones continue", () => {
  const memory = new RunMemory(1000);
  const [first, second, small] = [memory.begin(), memory.begin(), memory.begin()];
  memory.add(first, 600);
  memory.add(second, 400);
  memory.add(small, 10);
  memory.add(first, 300);
  expect(() => memory.add(second, 1)).toThrow(expect.objectContaining({ code: "overloaded" }));
  memory.end(second);
  expect(() => memory.add(first, 101)).toThrow(expect.objectContaining({ code: "refused" }));
});
