/** What re-runs by key may cost, counted in visited rows. The engine's CPU time is made of that count too. */
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultLimits } from "../../../../../../../runtime/engine/live/process/limits.ts";
import { SubscribedQuery } from "../../../../../../../runtime/engine/live/process/queries/live-query.ts";
import { QueryRunner } from "../../../../../../../runtime/engine/live/process/scheduling/query-runner.ts";
import { KeyedWorld } from "../../../../../../search/live/keyed-world.ts";

const work = vi.hoisted(() => ({ visits: (): number => 0, msOfVisit: 0 }));

vi.mock(import("../../../../../../../runtime/base/process/clock.ts"), async (original) => ({
  ...(await original()),
  beginWork: () => {
    const before = work.visits();
    return () => (work.visits() - before) * work.msOfVisit;
  },
}));

const schema = [
  "CREATE TABLE apps (id INTEGER PRIMARY KEY, name TEXT)",
  "CREATE TABLE machines (id INTEGER PRIMARY KEY, app INT, owner INT, up INT)",
  "CREATE INDEX by_app ON machines (app)",
  "CREATE VIEW running AS SELECT app, count(*) AS n FROM machines WHERE up GROUP BY app",
];
const apps = 20;
const sizes = [2500, 25_000];
const perApp = "SELECT app, sum(up) FROM machines GROUP BY app";

const upTo = (count: number): string =>
  `WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ${count - 1})`;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Follows the query. Its first runs show how many rows a full run visits. */
async function followed(sql: string, machines: number, readers = 0, msOfVisit = 0.001) {
  const begins = vi.spyOn(QueryRunner.prototype, "begin");
  const visits = (): number => (begins.mock.contexts[0] as QueryRunner | undefined)?.visits ?? 0;
  Object.assign(work, { visits, msOfVisit });
  const world = new KeyedWorld(schema, readers, { ...defaultLimits, keysOfTurn: 1 });
  onTestFinished(() => {
    world.close();
    vi.restoreAllMocks();
  });
  world.write([
    `${upTo(apps)} INSERT INTO apps SELECT i, 'app' || i FROM n`,
    `${upTo(machines)} INSERT INTO machines SELECT i, i % ${apps}, i % ${apps}, 1 FROM n`,
  ]);
  const runs = vi.spyOn(SubscribedQuery.prototype, "runNow");
  const client = await world.follow(sql);
  await world.check();
  const atFirst = visits();
  const full = atFirst / runs.mock.calls.length;
  runs.mockClear();
  return { world, client, runs, full, visited: () => visits() - atFirst };
}

test.each(sizes)("LQ12: keys that each read all %i rows give way to a full run", async (size) => {
  const sql = "SELECT name, n FROM apps LEFT JOIN running ON app = id";
  const { world, full, visited } = await followed(sql, size);
  world.write([`UPDATE machines SET up = 0 WHERE id < ${apps}`]);
  const [info] = await world.check();
  expect(visited()).toBeLessThan(2.5 * full);
  expect(info?.obstacle).toContain("a key that reads too many rows");
});

test.each(sizes)(
  "LQ12: results keep coming while writes outrun the keys of %i rows",
  async (size) => {
    const { world, client, full, visited } = await followed(perApp, size);
    let [change, visitedBefore] = [client.change, 0];
    for (let i = 0; i < 60; i++) {
      world.write([`UPDATE machines SET up = up + 1 WHERE id < 4`]);
      await turn();
      if (client.change !== change) [change, visitedBefore] = [client.change, visited()];
      expect(visited() - visitedBefore).toBeLessThan(2.5 * full);
    }
    expect(change).toBeGreaterThan(0);
    await world.check();
  },
);

test.each(sizes)(
  "LQ11: small writes among %i rows are re-run by key again after a large one",
  async (size) => {
    const { world, full, visited } = await followed(perApp, size);
    world.write([`UPDATE machines SET up = 2 WHERE id < ${apps}`]);
    await world.check();
    const before = visited();
    for (let id = 0; id < 2 * apps; id++) {
      world.write([`UPDATE machines SET up = 0 WHERE id = ${id}`]);
      await world.check();
    }
    expect(visited() - before).toBeLessThan(2.5 * full);
  },
);

test.each(sizes)(
  "LQ12: a small query does not search %i rows for its keys after each write",
  async (size) => {
    const sql = "SELECT name FROM machines m LEFT JOIN apps a ON a.id = owner WHERE m.id = 1";
    const { world, visited } = await followed(sql, size);
    const writes = 50;
    for (let i = 0; i < writes; i++) {
      world.write([`UPDATE apps SET name = 'name${i}' WHERE id = 1`]);
      await world.check();
    }
    const ofFullRun = defaultLimits.leastFullRunMs / work.msOfVisit;
    expect(visited()).toBeLessThan(size + 2 * writes * ofFullRun);
  },
);

test.each([
  ["pauses", 0.05, 30],
  ["does not pause", 0.0005, 100],
])("LQ12: a query %s if each of its keys takes %f ms a row", async (_, msOfVisit, most) => {
  const { world, runs } = await followed(perApp, 2000, 1, msOfVisit);
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
  for (let i = 0; i < 100; i++) {
    world.write(["UPDATE machines SET up = up + 1 WHERE id = 0"]);
    for (let turns = 0; turns < 3; turns++) await turn();
  }
  expect(runs.mock.calls.length).toBeLessThanOrEqual(most);
  expect(runs.mock.calls.length).toBeGreaterThan(most / 2);
  clock.mockRestore();
  await world.check();
});
