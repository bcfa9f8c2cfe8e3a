/** Scenarios on real database files: the same trace, byte for byte, as on stores in memory. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { sqliteStores } from "../../../runtime/lab/disk/sqlite-disk.ts";
import { createRun } from "../../../sim/run/run.ts";
import { buildScenario, builtIns } from "../../../sim/built-in/built-in.ts";
import type { StoreFactory } from "../../../sim/store/store-factory.ts";
import { memoryStores } from "../../../sim/store/memory-disk.ts";
import type { BuiltIn } from "../../../sim/built-in/built-in.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";

/** These mix all kinds of faults and statements, so they keep their size. */
const fullSize = new Set(["random-nemesis", "schema-changes"]);
const maxWritesPerSec = 3;

/** Writes to files are costly, so most scenarios keep their faults but get fewer nodes and writes. */
function scenarioOf(builtIn: BuiltIn): Scenario {
  if (fullSize.has(builtIn.name)) return buildScenario(builtIn);
  const scenario = buildScenario(builtIn, Math.max(3, builtIn.minNodes));
  const workload = scenario.workload.map((part) =>
    "ratePerSec" in part
      ? { ...part, ratePerSec: Math.min(part.ratePerSec, maxWritesPerSec) }
      : part,
  );
  return { ...scenario, workload };
}

test.each(builtIns.map((builtIn) => [builtIn.name, builtIn] as const))(
  "SI15: %s",
  (_name, builtIn) => {
    // In which order tombstones are purged is each store's own affair, and changes show it.
    const { collect: _, ...scenario } = scenarioOf(builtIn);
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
