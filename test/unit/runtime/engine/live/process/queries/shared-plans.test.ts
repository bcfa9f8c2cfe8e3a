/** Queries that differ only in their values share their plans. */
import { expect, onTestFinished, test, vi } from "vitest";
import { QueryRunner } from "../../../../../../../runtime/engine/live/process/scheduling/query-runner.ts";
import { catalogCase } from "../../../../../../search/live/keyed-cases.ts";
import { KeyedWorld } from "../../../../../../search/live/keyed-world.ts";

const upTo = (count: number): string =>
  `WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ${count - 1})`;

function opened(schema: readonly string[]): KeyedWorld {
  const world = new KeyedWorld(schema, 1);
  onTestFinished(() => {
    world.close();
    vi.restoreAllMocks();
  });
  return world;
}

const routes = "SELECT node, id FROM catalog_health WHERE state <> 'critical' AND service =";

/** How many statements are planned while an overlay comes and goes, and the statistics change. */
async function plansFor(services: number): Promise<number> {
  const world = opened(catalogCase.schema);
  world.write([
    "INSERT INTO catalog_nodes (name) VALUES ('a')",
    `${upTo(40)} INSERT INTO catalog_instances (node, id, service) SELECT 'a', 's' || i, 's' || i FROM n`,
  ]);
  for (let i = 0; i < services; i++) {
    await world.follow(`${routes} ?`, [`s${i}`]);
    await world.follow(`${routes} 's${i}'`);
    await world.follow(`${routes} ? ORDER BY id LIMIT 1`, [`s${i}`]);
  }
  await world.check();
  const plans = vi.spyOn(QueryRunner.prototype, "programOf").mockClear();
  const failed = { node: "a", id: "c", instance: "", type: "", status: "critical" };
  const table = { name: "catalog_checks", keyColumns: ["node", "id"], hidden: [], rows: [failed] };
  world.overlay({ tables: [table], views: catalogCase.views });
  await world.check();
  world.overlay(null);
  await world.check();
  world.store.engine.db.exec("CREATE TABLE patina_other (x); ANALYZE");
  world.write(["UPDATE catalog_nodes SET address = 'x'"]);
  await world.check();
  return plans.mock.calls.length;
}

test("LQ12: an overlay and new statistics cost as many plans for ten times the queries", async () => {
  const few = await plansFor(3);
  expect(few).toBeGreaterThan(0);
  expect(await plansFor(30)).toBe(few);
});

const jobs = [
  "CREATE TABLE jobs (id INTEGER PRIMARY KEY, state TEXT, due INT)",
  "CREATE INDEX open_jobs ON jobs (due) WHERE state = 'open'",
];

test.each([
  ["'open'", []],
  ["?", ["open"]],
])(
  "LQ12: a query for state = %s keeps the partial index that its value allows",
  async (value, values) => {
    const world = opened(jobs);
    world.write([`${upTo(1000)} INSERT INTO jobs SELECT i, iif(i < 5, 'open', 'done'), i FROM n`]);
    const begins = vi.spyOn(QueryRunner.prototype, "begin");
    await world.follow(`SELECT sum(due) FROM jobs WHERE state = ${value}`, values);
    expect(await world.check()).toMatchObject([{ runs: "shared" }]);
    expect((begins.mock.contexts[0] as QueryRunner).visits).toBeLessThan(100);
  },
);

test("LQ01: literals mean the same in a shared plan", async () => {
  const world = opened(jobs);
  for (const sql of [
    "SELECT id FROM jobs WHERE due = 5 / 2",
    "SELECT id FROM jobs WHERE due = '2' OR state = 2",
    "SELECT id FROM jobs WHERE state='it''s'AND due>=2",
    "SELECT id FROM jobs WHERE due = 'jobs'.id",
    "SELECT state = 'a', count(*) FROM jobs GROUP BY state = 'a', due",
    "SELECT * FROM (SELECT id, state = 'a' FROM jobs)",
    `SELECT "state = 'a'" FROM (SELECT state = 'a' FROM jobs)`,
    "SELECT id FROM jobs WHERE state = 'A' COLLATE NOCASE",
    "SELECT id FROM jobs WHERE state = 'b' COLLATE NOCASE",
  ])
    await world.follow(sql);
  world.write(["INSERT INTO jobs VALUES (1, 'a', 1), (2, 'it''s', 2), (3, '2', 3), (4, 'B', 2)"]);
  const infos = await world.check();
  expect(infos.filter(({ rows }) => rows === 0)).toEqual([]);
});
