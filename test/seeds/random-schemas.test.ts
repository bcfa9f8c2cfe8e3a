import { expect, onTestFinished, test } from "vitest";
import { sqliteStores } from "../../runtime/lab/disk/sqlite-disk.ts";
import { drawScenario } from "../../sim/random-schema/scenario.ts";
import { runScenario } from "../../sim/run/run.ts";

test("CT06: seed sweep/9296: a rebuilt node keeps the tombstone of a row whose insert the snapshot lacks", () => {
  const [seed, storeFactory] = ["sweep/9296", sqliteStores()];
  onTestFinished(() => storeFactory.dispose());
  const result = runScenario(drawScenario(seed, 2), { seed, storeFactory });
  expect(result).toMatchObject({ ok: true, violations: [] });
});
