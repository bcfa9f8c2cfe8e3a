/** Dropping the contents of stable versions, amid all else that rewrites the log. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nothingPurged } from "../../../../../../core/node/purge-state.ts";
import { VersionSet } from "../../../../../../core/sync/version-set.ts";
import { deep } from "../../../../../depth.ts";
import { storeFiles } from "../files.ts";
import { collect, sql } from "../stores.ts";

describe("a store", () => {
  const files = storeFiles(["CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)"]);
  let made = 0;

  test("CT01: stays consistent after any mix of writes and rounds", () => {
    const writes = fc.record({
      count: fc.integer({ min: 1, max: 150 }),
      bytes: fc.constantFrom(1, 100, 5000),
    });
    const step = fc.oneof(writes, fc.constantFrom("round", "delete"));
    const property = fc.property(fc.array(step, { minLength: 4, maxLength: 9 }), (steps) => {
      const store = files.open("a", { path: files.path(`${made++}.db`), synchronous: "off" });
      for (const [i, one] of steps.entries()) {
        if (one === "delete") sql(store, ["DELETE FROM t WHERE abs(id) % 3 = 0"]);
        else if (one === "round") {
          const stable = VersionSet.heldIn(store.holdings()).ranges();
          store.keepCollection({
            ...nothingPurged,
            era: i + 1,
            stable,
            free: true,
            erases: true,
          });
          while (store.forgetDead(100));
        } else {
          for (let n = 0; n < one.count; n++)
            sql(store, ["INSERT INTO t (v) VALUES (?)", "x".repeat(one.bytes)]);
        }
      }
      store.checkpoint();
      expect(store.check()).toEqual([]);
      store.close();
    });
    fc.assert(property, { numRuns: deep(14) });
  });

  test("CT33: takes over the versions that an earlier release has stripped, and raises the layout", () => {
    const path = files.path("released.db");
    const open = () => files.open("a", { path, synchronous: "off" });
    let store = open();
    for (const id of [1, 2]) sql(store, ["INSERT INTO t VALUES (?, ?)", id, "x".repeat(20_000)]);
    store.fold();
    store.engine.db.exec(
      `UPDATE patina_log SET version = 0, count = 0, sum = version, effects = NULL, payload = NULL WHERE version = 1`,
    );
    const state = () => [
      store.strippedVersions().map(({ version }) => version),
      store.engine.db.pragma("user_version", { simple: true }),
      store.engine.statements.pluck("SELECT count(*) FROM patina_log").get(),
    ];
    expect(state()).toEqual([[1], 10, 2]);
    collect(store);
    store.close();
    store = open();
    expect([state(), store.check()]).toEqual([[[1, 2], 11, 0], []]);
    store.close();
  });
});
