/** A failure must not make discovery dearer. Each query runs at one size and at ten times that, and its work is counted. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { CountedCatalog, type Failure } from "../../../../support/counted-catalog.ts";
import { suiteFolder } from "../../../../support/folders.ts";

const offered = "SELECT address, port FROM catalog_health WHERE state <> 'critical'";
const joined = `SELECT i.id, i.service, n.address FROM catalog_instances AS i LEFT JOIN catalog_nodes AS n ON n.name = i.node
  LEFT JOIN catalog_checks AS c ON c.node = i.node AND c.instance = i.id WHERE c.status IS NOT 'critical'`;
const tallies = "SELECT service, state, count(*) FROM catalog_health GROUP BY 1, 2";
const passing = `SELECT i.service, count(*) FROM catalog_instances AS i
  JOIN catalog_checks AS c ON c.node = i.node AND c.instance = i.id WHERE c.status = 'passing' GROUP BY i.service`;
const ofHosts = `SELECT name, (SELECT count(*) FROM catalog_checks WHERE node = n.name AND status = 'critical') FROM catalog_nodes AS n`;
const ofMembers = `SELECT m.state, i.id, c.status FROM catalog_nodes AS n LEFT JOIN catalog_members AS m ON m.addr = n.member
  LEFT JOIN catalog_instances AS i ON i.node = n.name LEFT JOIN catalog_checks AS c ON c.node = i.node AND c.instance = i.id`;

type Cost = (catalog: CountedCatalog) => number;
const whole =
  (sql: string): Cost =>
  (catalog) =>
    catalog.costOf(sql);
const byKey =
  (sql: string, ...key: string[]): Cost =>
  (catalog) =>
    catalog.costOfKey(sql, key);

/** Their results grow with the catalog. */
const large = {
  "all routes": whole(offered),
  "all routes by joins": whole(joined),
  "a large service": whole(`${offered} AND service = 'web'`),
  "the nearest instances":
    whole(`SELECT address FROM catalog_health LEFT JOIN catalog_distances USING (node)
    WHERE service = 'web' AND state <> 'critical' ORDER BY region_rank`),
  "the states of each service": whole(tallies),
  "the failed checks of each host": whole(ofHosts),
  "the failed instances of each host": whole(`SELECT name,
    (SELECT count(*) FROM catalog_health WHERE node = name AND state = 'critical') FROM catalog_nodes`),
};

/** Their results have the same size in every catalog. */
const small = {
  "a small service": whole(`${offered} AND service = 's1'`),
  "its count": whole(
    "SELECT count(*) FROM catalog_health WHERE service = 's1' AND state = 'passing'",
  ),
  "a small service by joins": whole(`${joined} AND i.service = 's1'`),
  "a host": whole(`${offered} AND node = 'h0'`),
  "an instance of the large service": whole(`${offered} AND node = 'h0' AND id = 'web0'`),
  "live: an instance of a small service": byKey(offered, "h0", "i0"),
  "live: an instance of the large service": byKey(offered, "h0", "web0"),
  "live: an instance by joins": byKey(joined, "h0", "web0"),
  "live: the states of a service": byKey(tallies, "s1"),
  "live: the passing checks of a service": byKey(passing, "s1"),
  "live: the failed checks of a host": byKey(ofHosts, "h1"),
  "live: a host by joins": byKey(ofMembers, "h1"),
};

type Small = keyof typeof small;
/** Only a search through the catalog shows whether the large service has a substitute between its ends. */
const searches: Small[] = [
  "a host",
  "an instance of the large service",
  "live: an instance of the large service",
];
/** SQLite copies a table with new rows once, if it is on the right of a LEFT JOIN. */
const copies: Small[] = ["a small service by joins"];

const failed =
  "SELECT node, id, instance, '' AS type, 'critical' AS status FROM catalog_checks WHERE rowid % 3 = 0";
const newIds = "(SELECT 'new' || rowid AS id FROM catalog_instances WHERE rowid % 10 = 0)";
const registered = {
  catalog_instances: `SELECT 'h2' AS node, id, id AS service FROM ${newIds}`,
  catalog_checks: `${failed} UNION ALL SELECT 'h2', id, id, '', 'passing' FROM ${newIds}`,
};
const lateSilence = "SELECT addr, name, 'silent' AS state FROM catalog_members WHERE addr % 4 = 0";

/** With the small queries that may read the catalog once. */
const failures: [string, Failure, Small[]][] = [
  ["CA10: the older hosts are silent", { silent: "place < 0.5" }, []],
  ["CA10: the newer hosts are silent", { silent: "place > 0.5" }, []],
  ["CA10: the oldest and newest hosts are silent", { silent: "abs(place - 0.5) > 0.1" }, searches],
  ["CA10: all hosts are silent", { silent: "1" }, searches],
  ["CA11: checks fail on a stalled node", { unstored: { catalog_checks: failed } }, []],
  [
    "CA11: checks fail and hosts fall silent on a stalled node",
    { unstored: { catalog_checks: failed, catalog_members: lateSilence } },
    [],
  ],
  ["CA11: instances are registered on a stalled node", { unstored: registered }, copies],
  [
    "CA10, CA11: all hosts are silent, and instances are registered on a stalled node",
    { silent: "1", unstored: registered },
    [...searches, ...copies],
  ],
];

const folder = suiteFolder();
let catalogs: CountedCatalog[] = [];

beforeAll(() => {
  catalogs = [400, 4000].map((size) => new CountedCatalog(join(folder, `${size}.db`), size));
});
afterAll(() => {
  for (const catalog of catalogs) catalog.close();
});

function expectGrowth(failure: Failure, linear: readonly string[]): void {
  for (const catalog of catalogs) catalog.suffer(failure);
  for (const [name, cost] of Object.entries({ ...large, ...small })) {
    const [before = 0, after = 0] = catalogs.map(cost);
    expect.soft(before, name).toBeGreaterThan(0);
    const most = name in large || linear.includes(name) ? 12 : 1.5;
    expect.soft(after / before, `${name}: ${before} rows, then ${after}`).toBeLessThan(most);
  }
}

test("the work of discovery grows only with its result", () => expectGrowth({}, []));

test.each(failures)(
  "%s, and discovery does no more work than its job takes",
  (_, failure, linear) => expectGrowth(failure, linear),
);

test.each([
  ["a healthy", {}],
  ["a stalled", { catalog_checks: failed }],
])(
  "CA10: on %s node, a service that is wholly silent costs the same in any catalog",
  (_, unstored) => {
    for (const catalog of catalogs) catalog.suffer({ silent: "addr = '3'", unstored });
    for (const cost of [
      whole(`${offered} AND service = 'batch'`),
      byKey(offered, "h3", "batch0"),
    ]) {
      const [before = 0, after = 0] = catalogs.map(cost);
      expect.soft(after / before, `${before} rows, then ${after}`).toBeLessThan(1.5);
    }
  },
);
