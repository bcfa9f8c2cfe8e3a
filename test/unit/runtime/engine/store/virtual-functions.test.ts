/** The present time and chance in the SQL of simulated nodes. */
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import { sqliteStores } from "../../../../../runtime/lab/disk/sqlite-disk.ts";
import { VirtualFunctions } from "../../../../../runtime/engine/store/virtual-functions.ts";
import { createRun } from "../../../../../sim/run/run.ts";
import { parseScenario } from "../../../../../sim/scenario/parse.ts";

const wallMs = Date.UTC(2031, 1, 3, 4, 5, 6, 789);

function opened(seed = "a"): Database.Database {
  const db = new Database(":memory:");
  new VirtualFunctions(seed, wallMs).install(db);
  return db;
}

describe("SQL on simulated nodes", () => {
  test.each([
    ["CURRENT_TIMESTAMP", "2031-02-03 04:05:06"],
    ["current_date || ' ' || CURRENT_TIME", "2031-02-03 04:05:06"],
    ["datetime()", "2031-02-03 04:05:06"],
    ["datetime('NOW', '+1 day', 'subsec')", "2031-02-04 04:05:06.789"],
    ["time('subsec')", "04:05:06.789"],
    ["strftime('%Y')", "2031"],
    ["strftime('%H:%M', 'now')", "04:05"],
    ["unixepoch()", wallMs / 1000 - 0.789],
    ["unixepoch('subsec')", wallMs / 1000],
    ["typeof(unixepoch('now')) || typeof(julianday('now'))", "integerreal"],
    ["timediff('now', '2031-02-03')", "+0000-00-00 04:05:06.789"],
    ["date('2020-02-29', '+1 year')", "2021-03-01"],
    ["datetime(1700000000, 'unixepoch')", "2023-11-14 22:13:20"],
    ["datetime(NULL)", null],
    ["strftime('%s', 'nowhere')", null],
  ])("SI01: %s uses the node's clock", (sql, value) => {
    const db = opened();
    expect(db.prepare(`SELECT ${sql}`).pluck().get()).toBe(value);
    db.close();
  });

  test("SI01: random values are determined by the seed", () => {
    const drawn = (seed: string): unknown[] => {
      const db = opened(seed);
      const row = db
        .prepare(
          "SELECT quote(random()), hex(randomblob(20)), random() = random(), length(randomblob(-1))",
        )
        .raw()
        .get() as unknown[];
      db.close();
      return row;
    };
    expect(drawn("a")).toEqual(drawn("a"));
    expect(drawn("a")).not.toEqual(drawn("b"));
    expect(drawn("a")).toEqual([
      expect.stringMatching(/^-?\d{10,}$/),
      expect.stringMatching(/^[0-9A-F]{40}$/),
      0,
      1,
    ]);
  });

  test("CR04: a default is evaluated with the inserting node's clock, and is the same on all nodes", () => {
    const key = "(lower(hex(randomblob(16))))";
    const schema = [
      `CREATE TABLE t (id TEXT PRIMARY KEY NOT NULL DEFAULT ${key}, at TEXT DEFAULT (datetime('subsec')))`,
    ];
    const workload = [0, 1, 2, 3].map((i) => {
      return {
        kind: "sql",
        atMs: 500 + 100 * i,
        node: i % 2,
        statements: ["INSERT INTO t DEFAULT VALUES"],
      };
    });
    const clocks = { skewMsMax: 900 };
    // Nothing is inserted anew where a node starts again or gets the rows later.
    const faults = [
      { kind: "partition", atMs: 100, untilMs: 1500, groups: [[0], [1, 2]] },
      { kind: "crash", atMs: 1000, node: 1 },
      { kind: "restart", atMs: 1200, node: 1 },
    ];
    const parsed = parseScenario(
      { nodes: 3, durationMs: 2000, schema, workload, clocks, faults },
      "a",
    );
    if (!parsed.ok) throw new Error(parsed.error);
    const run = (): unknown => {
      const storeFactory = sqliteStores();
      try {
        const ran = createRun(parsed.scenario, { seed: "defaults", storeFactory });
        ran.step(Infinity);
        const { violations, writes, traceHash } = ran.result();
        expect([violations, writes.acked]).toEqual([[], 4]);
        const tables = ran.world.nodes.map(({ store }) => [...(store?.rows("t") ?? [])]);
        expect(new Set(tables[0]?.map(([id]) => id)).size).toBe(4);
        expect([tables[1], tables[2]]).toEqual([tables[0], tables[0]]);
        return { traceHash, tables };
      } finally {
        storeFactory.dispose();
      }
    };
    expect(run()).toEqual(run());
  });
});
