/** Changes of defaults, NOT NULL and foreign keys rewrite a table only if its rows require it. */
import { describe, expect, onTestFinished, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { thresholdsOf } from "../../../../../../runtime/base/process/thresholds.ts";
import type { Backfill } from "../../../../../../runtime/engine/store/migration/backfill.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask, fullState, sql, storeMaker, sync, trySql } from "../stores.ts";
import { deliver } from "../../../../../contract/actors.ts";

const open = storeMaker();
/** A table that is rewritten gets another number. */
const numberIn = (store: SqliteStore) => store.engine.plans.get("t")?.n;
const tally = (store: SqliteStore, column: string) =>
  ask(store, `SELECT ${column}, count(*) FROM t GROUP BY 1`);

describe.each([
  ["INTEGER", ""],
  ["INT", ""],
  ["INT", "WITHOUT ROWID"],
])("a key of type %s %s", (type, options) => {
  const files = (columns: string) => [
    {
      name: "s.sql",
      text: `CREATE TABLE p (k TEXT PRIMARY KEY); CREATE TABLE t (id ${type} PRIMARY KEY, ${columns}) ${options}`,
    },
  ];
  /** Two nodes with 38 rows. */
  function cluster(columns: string) {
    const thresholds = { ...thresholdsOf(columns), scanRows: 2, backfillRows: 5 };
    const actor = actorId("a".repeat(32));
    const node = new NodeStore(
      { path: ":memory:", actor, schema: files(columns), thresholds },
      () => {},
    );
    onTestFinished(() => node.sqlite.close());
    const [a, b] = [node.sqlite, open("b", files(columns))];
    sql(
      a,
      "WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 40) INSERT INTO t SELECT i, 'v' FROM c",
    );
    sql(a, "DELETE FROM t WHERE id IN (7, 40)");
    sync(a, b);
    const numbers = [a, b].map(numberIn);
    const expectInPlace = () => {
      sync(a, b);
      sync(b, a);
      expect([a, b].map(numberIn)).toEqual(numbers);
      expect(fullState(b)).toEqual(fullState(a));
      expect([...a.check(), ...b.check()]).toEqual([]);
    };
    return { node, a, b, expectInPlace };
  }

  test.each([
    ["v TEXT", "v TEXT NOT NULL", "failed"],
    ["v TEXT NOT NULL", "v TEXT", "committed"],
    ["v TEXT NOT NULL", "v TEXT NOT NULL DEFAULT 'x'", "committed"],
    ["v TEXT DEFAULT 1", "v TEXT REFERENCES p ON DELETE SET NULL DEFAULT 2", "failed"],
    [
      "v TEXT DEFAULT 1",
      "v TEXT DEFAULT 1, CONSTRAINT f FOREIGN KEY (v) REFERENCES p (k)",
      "failed",
    ],
  ])("SC21: %s becomes %s in place, and is undone so", (before, after, insert) => {
    const { node, b, expectInPlace } = cluster(before);
    expect(node.planSchema(files(after))).toMatchObject({ rewrites: [], loses: [] });
    node.changeSchema(files(after));
    expectInPlace();
    expect(trySql(b, "INSERT INTO t (id) VALUES (99)", "DELETE FROM t WHERE id = 99").type).toBe(
      insert,
    );
    node.undoSchema();
    expectInPlace();
    expect(tally(b, "v")).toEqual([["v", 38]]);
  });

  test.each([
    ["w INT", null],
    ["w INT DEFAULT 1", 1],
  ])("SC21: the added column %s is filled in slices, between other writes", (added, old) => {
    const { node, a, b, expectInPlace } = cluster("v TEXT");
    node.changeSchema(files(`v TEXT, ${added}`));
    sync(a, b);
    const next = files("v TEXT, w INT DEFAULT 9");
    let work: Backfill | null = node.changeSchema(next, {}, "return").backfills?.[0] ?? null;
    let slices = 0;
    for (; work !== null; slices++) {
      work = node.backfill(work).rest;
      sql(a, "UPDATE t SET w = 5 WHERE id = 30");
    }
    sql(b, "UPDATE t SET w = 5 WHERE id = 1");
    expect(slices).toBeGreaterThan(5);
    const { versions } = node.changeSchema(next, {}, "done");
    expect(versions).toHaveLength(1);
    // The change overtakes the backfill.
    deliver(b, versions[0]?.chunks ?? [], {}, Date.now());
    sql(a, "INSERT INTO t (id) VALUES (99)");
    expectInPlace();
    for (const store of [a, b])
      expect(tally(store, "w")).toEqual([
        [old, 36],
        [5, 2],
        [9, 1],
      ]);
  });

  test("SC21: a row that the backfill missed gets the new default on all nodes", () => {
    const { node, a, b } = cluster("v TEXT");
    sql(b, "INSERT INTO t VALUES (99, 'late')");
    node.changeSchema(files("v TEXT, w INT"));
    sync(a, b);
    sql(b, "UPDATE t SET v = 'stored with NULL' WHERE id = 99");
    node.changeSchema(files("v TEXT, w INT DEFAULT 9"));
    sync(a, b);
    sync(b, a);
    for (const store of [a, b])
      expect(tally(store, "w")).toEqual([
        [null, 38],
        [9, 1],
      ]);
  });

  test("SC21: NOT NULL over a NULL is a rewrite, and the plan estimates its pause", () => {
    const { node, a } = cluster("v TEXT");
    sql(a, "UPDATE t SET v = NULL WHERE id = 1");
    const next = files("v TEXT NOT NULL");
    const { rewrites, pause = NaN } = node.planSchema(next);
    expect(rewrites).toEqual(["t"]);
    sql(a, "UPDATE t SET v = hex(zeroblob(20000)) WHERE id > 1");
    expect(node.planSchema(next).pause).toBeGreaterThan(pause);
    expect(() => node.changeSchema(next)).toThrow("1 row set aside");
    node.changeSchema(next, { destructive: true });
    expect(ask(a, "SELECT id FROM patina_aside_t")).toEqual([[1]]);
  });
});
