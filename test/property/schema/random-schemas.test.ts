/** Some seeds of `random-schemas`, each with tables, triggers, schema files and SQL of its own. `npm run sim:sweep` runs thousands. */
import { expect, test } from "vitest";
import { sqliteStores } from "../../../runtime/lab/disk/sqlite-disk.ts";
import { drawScenario } from "../../../sim/random-schema/scenario.ts";
import { createRun } from "../../../sim/run/run.ts";
import { deep } from "../../depth.ts";

/** Small enough for a machine that is busy with other things. */
const seedsInLot = deep(10);
const lots = Array.from({ length: 3 }, (_, lot) => lot);

test.each(lots)("SI27: random-schemas ends as it expects, lot %i", (lot) => {
  const failed: string[] = [];
  for (let i = 1; i <= seedsInLot; i++) {
    const seed = `suite/${lot * seedsInLot + i}`;
    const nodes = 2 + (i % 3);
    const storeFactory = sqliteStores();
    try {
      const command = `patina sim random-schemas --nodes ${nodes}`;
      const run = createRun(drawScenario(seed, nodes), { seed, storeFactory, command });
      run.step(Infinity);
      const { ok, violations } = run.result();
      const [first] = violations;
      if (!ok) failed.push(`${first?.repro ?? `${command} --seed ${seed}`}: ${first?.detail}`);
    } finally {
      storeFactory.dispose();
    }
  }
  expect(failed).toEqual([]);
});
