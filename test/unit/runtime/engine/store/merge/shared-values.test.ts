/** Rows that several hosts have inserted alike, of which a purge leaves the values only in the table. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../../../../depth.ts";
import { collect, rows, sql, sync } from "../stores.ts";

const writes = [
  "UPDATE t SET v = 'other' WHERE k = 1",
  "UPDATE t SET w = w + 1",
  "UPDATE t SET n = n + 1 WHERE k = 2",
  "UPDATE t SET k = 3 WHERE k = 2",
  "REPLACE INTO t VALUES (1, 'again', 1, 1)",
  "DELETE FROM t WHERE k = 1",
];

function meet(stores: readonly SqliteStore[]): void {
  for (const from of stores) for (const to of stores) if (to !== from) sync(from, to);
}

test.each(["INTEGER", "INT NOT NULL"])(
  "CT38: writes go on as if they were not left out (%s)",
  (key) => {
    const schema = [
      `CREATE TABLE t (k ${key} PRIMARY KEY, v TEXT, w REAL, n INTEGER COUNTER NOT NULL DEFAULT 0)`,
    ];
    const step = fc.tuple(fc.nat(1), fc.constantFrom(...writes, "meet", "purge"));
    const property = fc.property(fc.array(step, { minLength: 1, maxLength: 5 }), (steps) => {
      const [purged, whole] = [true, false].map((purges) => {
        const stores = ["a", "b"].map((letter) => {
          return new SqliteStore({ path: ":memory:", actor: actorId(letter.repeat(32)), schema });
        });
        for (const store of stores)
          sql(store, "INSERT INTO t VALUES (1, 'shared', 1, 1), (2, 'shared', 2, 2)");
        for (const [at, what] of [[0, "purge"], ...steps] as const) {
          if (what === "meet" || what === "purge") meet(stores);
          else sql(stores[at] as SqliteStore, what);
          if (what === "purge" && purges) collect(...stores);
        }
        meet(stores);
        return stores.map((store) => {
          expect(store.check()).toEqual([]);
          const result = rows(store, "t");
          store.close();
          return result;
        });
      });
      expect(purged).toEqual(whole);
    });
    fc.assert(property, { numRuns: deep(6) });
  },
);

test("CT38: the clock holds none of them", () => {
  const schema = ["CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT, w TEXT)"];
  const stores = ["a", "b", "c"].map((letter) => {
    const store = new SqliteStore({ path: ":memory:", actor: actorId(letter.repeat(32)), schema });
    sql(store, `INSERT INTO t VALUES (1, 'shared', 'own ${letter}')`);
    return store;
  });
  meet(stores);
  collect(...stores);
  const clock = stores[0]?.engine.db
    .prepare("SELECT c FROM patina_clock_t")
    .pluck()
    .get() as Buffer;
  expect([clock.includes("shared"), clock.includes("own a")]).toEqual([false, true]);
  for (const store of stores) store.close();
});
