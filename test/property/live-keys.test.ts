/** Live queries that are followed by key through views, outer joins, subqueries and groups. */
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultLimits } from "../../runtime/engine/live/process/limits.ts";
import { SubscribedQuery } from "../../runtime/engine/live/process/queries/live-query.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { Draw } from "../../sim/random-schema/draw.ts";
import { deep } from "../depth.ts";
import { catalogCase, exploreKeys, shopCase } from "../search/live/keyed-cases.ts";
import { KeyedWorld } from "../search/live/keyed-world.ts";
import { lowLimits } from "../search/live/live-world.ts";

const cases = [
  ["the catalog", catalogCase],
  ["a shop", shopCase],
] as const;

function opened(...options: ConstructorParameters<typeof KeyedWorld>): KeyedWorld {
  const world = new KeyedWorld(...options);
  onTestFinished(() => world.close());
  return world;
}

test.each(cases)(
  "LQ01, LQ11: clients of %s have what a new run gives, amid writes, merges, purges and overlays",
  async (name, chosen) => {
    for (let n = 0; n < deep(2); n++) {
      const world = new KeyedWorld(chosen.schema, 0, n % 2 === 0 ? defaultLimits : lowLimits);
      try {
        await exploreKeys(world, chosen, new Draw(createRng(`${name} ${n}`)), 100);
      } catch (error) {
        expect.fail(`${(error as Error).message}\n\n${world.story.join("\n")}`);
      } finally {
        world.close();
      }
    }
  },
);

test.each(cases)(
  "LQ11: the queries of %s are followed by key, or say why not",
  async (_, chosen) => {
    const world = opened(chosen.schema, 1);
    for (const sql of [...chosen.byKey, ...Object.keys(chosen.inFull)]) await world.follow(sql);
    const infos = new Map((await world.check()).map((info) => [info.sql, info]));
    for (const sql of chosen.byKey)
      expect.soft(infos.get(sql), sql).toMatchObject({ asks: "keys", obstacle: null });
    for (const [sql, part] of Object.entries(chosen.inFull))
      expect.soft(infos.get(sql)?.obstacle, sql).toContain(part);
  },
);

/** 20 hosts with 100 instances each. `web` has half of them, and each other service has ten. No run is chosen by its time. */
function fleet(): KeyedWorld {
  const world = opened(catalogCase.schema, 1, { ...defaultLimits, leastFullRunMs: Infinity });
  const upTo = (count: number): string =>
    `WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ${count - 1})`;
  world.write([
    `${upTo(20)} INSERT INTO catalog_nodes (name, member) SELECT 'h' || i, 'm' || i FROM n`,
    "INSERT INTO catalog_members SELECT member, name, 'alive' FROM catalog_nodes",
    `${upTo(2000)} INSERT INTO catalog_instances (node, id, service)
      SELECT 'h' || (i % 20), 'i' || i, iif(i < 1000, 's' || (i / 10), 'web') FROM n`,
    `INSERT INTO catalog_checks (node, id, instance, status)
      SELECT node, 'c' || id, id, 'passing' FROM catalog_instances`,
  ]);
  return world;
}

/** @returns a function that gives the runs since its last call: each query's service, and how it ran. */
function recordRuns(): () => string[] {
  const runs: string[] = [];
  const record = ({ request, asksAll }: SubscribedQuery): void => {
    const [service = "all"] = request.statement.parameters as readonly string[];
    runs.push(`${service} ${asksAll ? "in full" : "by key"}`);
  };
  const { mayRunInline } = Object.getOwnPropertyDescriptors(SubscribedQuery.prototype);
  const spy = vi.spyOn(SubscribedQuery.prototype, "mayRunInline");
  spy.mockImplementation(function (this: SubscribedQuery) {
    const isInline = mayRunInline.value?.call(this) === true;
    record(this);
    if (!isInline) runs.push("in a reader");
    return isInline;
  });
  onTestFinished(() => spy.mockRestore());
  return () => [...new Set(runs.splice(0))].sort();
}

const routes = "SELECT node, id FROM catalog_health WHERE state <> 'critical'";
const fail = (id: string): string =>
  `UPDATE catalog_checks SET status = 'critical' WHERE id = 'c${id}'`;

test("LQ11: a write wakes only the queries that it can affect, also beside silent and sick hosts", async () => {
  const world = fleet();
  const all = await world.follow(routes);
  for (const service of ["s0", "s1", "s2"])
    await world.follow(`${routes} AND service = ?`, [service]);
  await world.follow(`${routes} AND service = ? ORDER BY id LIMIT 1`, ["s3"]);
  await world.check();
  const runs = recordRuns();
  const runsAfter = async (change: () => void): Promise<string[]> => {
    change();
    await world.check();
    return runs();
  };
  expect(await runsAfter(() => world.write([fail("i12")]))).toEqual(["all by key", "s1 by key"]);
  expect(await runsAfter(() => world.write([fail("i30")]))).toEqual(["all by key", "s3 in full"]);
  const silence = "UPDATE catalog_members SET state = 'silent' WHERE name = 'h0'";
  expect(await runsAfter(() => world.write([silence]))).toEqual([
    "all by key",
    "s0 by key",
    "s2 by key",
  ]);
  expect(all.rows).toHaveLength(2000 - 2 - 100);
  expect(await runsAfter(() => world.write([fail("i1501")]))).toEqual(["all by key"]);
  const check = { node: "h3", id: "ci23", instance: "i23", type: "", status: "critical" };
  const failed = { keyColumns: ["node", "id"], hidden: [["h3", "ci23"]], rows: [check] };
  const overlay = { tables: [{ name: "catalog_checks", ...failed }], views: catalogCase.views };
  expect(await runsAfter(() => world.overlay(overlay))).toEqual(["all by key", "s2 by key"]);
  const down = { keyColumns: ["addr"], hidden: [["m15"]], rows: [] };
  const tables = [...overlay.tables, { name: "catalog_members", ...down }];
  expect(await runsAfter(() => world.overlay({ ...overlay, tables }))).not.toContain("in a reader");
  expect(await runsAfter(() => world.overlay(null))).not.toContain("all in full");
});

test("CA10, LQ11: the silent instances of a large service follow its last substitute, wherever that is", async () => {
  const world = fleet();
  world.write([
    "UPDATE catalog_members SET state = 'silent' WHERE name <> 'h10'",
    "UPDATE catalog_checks SET status = 'critical' WHERE node = 'h10' AND id <> 'ci1510'",
  ]);
  const ofHost = await world.follow(`${routes} AND node = 'h0' AND id = 'i1000'`);
  const offeredAfter = async (change: () => void): Promise<number> => {
    change();
    await world.check();
    return ofHost.rows.length;
  };
  expect(await offeredAfter(() => {})).toBe(0);
  expect(await offeredAfter(() => world.write([fail("i1510")]))).toBe(1);
  const check = { node: "h10", id: "ci1530", instance: "i1530", type: "", status: "passing" };
  const passing = { keyColumns: ["node", "id"], hidden: [["h10", "ci1530"]], rows: [check] };
  const overlay = { tables: [{ name: "catalog_checks", ...passing }], views: catalogCase.views };
  expect(await offeredAfter(() => world.overlay(overlay))).toBe(0);
  expect(await offeredAfter(() => world.overlay(null))).toBe(1);
});

test("LQ11: a large query runs in full only once, although the schema is first read during that run", async () => {
  const world = fleet();
  const runs = vi.spyOn(SubscribedQuery.prototype, "adopt");
  onTestFinished(() => runs.mockRestore());
  const other = world.follow("SELECT name FROM catalog_nodes");
  await world.follow("SELECT * FROM catalog_health, (SELECT 1 UNION SELECT 2)");
  await other;
  await world.check();
  expect(runs).not.toHaveBeenCalled();
});

test("LQ02: a changed row of an outer join keeps its number, although its siblings change too", async () => {
  const world = opened(shopCase.schema);
  world.write([
    "INSERT INTO users (id) VALUES (1)",
    "INSERT INTO orders (id, user, total) VALUES (1, 1, 10), (2, 1, 20), (3, 1, 30)",
  ]);
  const client = await world.follow("SELECT total FROM users u LEFT JOIN orders ON user = u.id");
  await world.check();
  world.write(["UPDATE orders SET total = total + 1"]);
  await world.check();
  expect(client.rows.map(({ row, cells }) => `${row} ${cells}`).sort()).toEqual([
    "1 [11]",
    "2 [21]",
    "3 [31]",
  ]);
});

test("LQ04: a transaction on a local table is sent whole, although its report is late", async () => {
  const world = opened(shopCase.schema);
  world.write(["INSERT INTO seen VALUES ('ann', 1), ('bo', 1)"]);
  const client = await world.follow("SELECT user FROM seen");
  await world.check();
  world.write(["UPDATE seen SET user = 2 WHERE name = 'ann'"]);
  const release = world.holdReports();
  world.write(["UPDATE seen SET user = 3"]);
  for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
  expect(client.change).toBe(0);
  release();
  await world.check();
});
