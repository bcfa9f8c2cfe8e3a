/** Scenarios on real database files: the same trace, byte for byte, as on stores in memory. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { sqliteStores } from "../../../runtime/store/simulated/sqlite-disk.ts";
import { createRun } from "../../../sim/run.ts";
import { buildScenario, builtIns } from "../../../sim/scenarios/built-in.ts";
import type { StoreFactory } from "../../../sim/store-factory.ts";
import { memoryStores } from "../../../sim/store/memory-disk.ts";

test.each(builtIns.map((builtIn) => [builtIn.name, builtIn] as const))(
  "SI15: %s",
  (_name, builtIn) => {
    // In which order tombstones are forgotten is each store's own affair, and changes show it.
    const { collect: _, ...scenario } = buildScenario(builtIn);
    const hashOn = (storeFactory: StoreFactory): string => {
      const hash = createHash("sha256");
      const trace = (line: string) => hash.update(line);
      const run = createRun(scenario, { seed: "stores", storeFactory, trace });
      run.step(Infinity);
      expect(run.result().violations).toEqual([]);
      return hash.digest("hex");
    };
    const stores = sqliteStores();
    try {
      expect(hashOn(stores)).toBe(hashOn(memoryStores()));
    } finally {
      stores.dispose();
    }
  },
);
