import { describe, expect, test, vi } from "vitest";
import { Maintenance } from "../../../../../../runtime/engine/writer/process/maintenance.ts";
import { OutcomeTable } from "../../../../../../runtime/engine/writer/process/outcome-table.ts";
import { storeFiles } from "../../store/files.ts";

describe("upkeep", () => {
  const files = storeFiles([
    "CREATE TABLE shared (id INTEGER PRIMARY KEY)",
    "CREATE TABLE near /* patina: regional */ (id INTEGER PRIMARY KEY)",
  ]);

  test.each([
    ["shared", "shared"],
    ["near", "regional"],
  ])("CT01, RG11: asks for a round for the tombstones of %s", (table, asks) => {
    const store = files.open("a", { synchronous: "off" });
    const rows = "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 2000)";
    for (const sql of [`INSERT INTO ${table} ${rows} SELECT x FROM c`, `DELETE FROM ${table}`])
      store.transact(1000, (transaction) => transaction.run(sql));
    const outcomes = new OutcomeTable(store.engine.db, 1000);
    expect(new Maintenance(store, files.path("state.db"), outcomes, null).purgeable).toBe(asks);
  });

  test("CT34: asks for a round when the file has grown by much in an era", () => {
    const store = files.open("a", { synchronous: "off" });
    const outcomes = new OutcomeTable(store.engine.db, 1000);
    const upkeep = new Maintenance(store, files.path("state.db"), outcomes, null);
    store.engine.db.exec("CREATE TABLE filler (b BLOB)");
    const growsBy = (megabytes: number): boolean => {
      store.engine.db.exec(`INSERT INTO filler VALUES (zeroblob(${megabytes} << 20))`);
      return upkeep.hasGrown();
    };
    expect([growsBy(16), growsBy(16)]).toEqual([false, true]);
    store.keepCollection({ ...store.collection, era: 2 });
    expect(upkeep.hasGrown()).toBe(false);
  });

  test("RV07: keeps an overwritten version while the node is cut off, and drops it afterwards", () => {
    let seconds = 0;
    using _ = vi.spyOn(process, "hrtime").mockImplementation(() => [seconds, 0]);
    const store = files.open("a", { synchronous: "off" });
    for (const sql of ["INSERT INTO shared VALUES (1)", "DELETE FROM shared"])
      store.transact(1000, (transaction) => transaction.run(sql));
    const outcomes = new OutcomeTable(store.engine.db, 1000);
    const upkeep = new Maintenance(store, files.path("state.db"), outcomes, null);
    const kept = [true, false].map((isCutOff) => {
      for (let i = 0; i < 5; i++, seconds += 20) upkeep.run(1000, isCutOff, isCutOff);
      return store.serve([{ actor: store.actor, from: 1, to: 1 }], 1000).chunks.length;
    });
    expect(kept).toEqual([1, 0]);
  });
});
