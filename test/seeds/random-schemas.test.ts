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

test("OR02: seed sweep/5775: an update of a table that a node lacks does not show before its insert when the table arrives", () => {
  const [seed, storeFactory] = ["sweep/5775", sqliteStores()];
  onTestFinished(() => storeFactory.dispose());
  const result = runScenario(drawScenario(seed, 3), { seed, storeFactory });
  expect(result).toMatchObject({ ok: true, violations: [] });
});
