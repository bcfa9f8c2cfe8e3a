import { describe, expect, test } from "vitest";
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
    expect(new Maintenance(store, files.path("state.db"), outcomes, null).forgettable).toBe(asks);
  });
});
