/** Random live queries over random schemas; `npm run search:live` looks for longer. */
import { expect, onTestFinished, test } from "vitest";
import { defaultLimits } from "../../runtime/engine/live/process/limits.ts";
import { Draw } from "../../sim/random-schema/draw.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { deep } from "../depth.ts";
import { LiveWorld, lowLimits } from "../search/live/live-world.ts";
import { layered } from "../search/live/random-query.ts";

test("LQ01, LQ06: clients have what a new run gives, amid writes, merges, schema changes, restarts and crashes", async () => {
  const worlds = deep(16);
  let changes = 0;
  let schemaChanges = 0;
  for (let n = 0; n < worlds; n++) {
    const world = new LiveWorld(
      new Draw(createRng(`live queries ${n}`)),
      0,
      n % 5 === 4,
      n % 2 === 0 ? defaultLimits : lowLimits,
    );
    if (n % 4 >= 2) world.queries = layered;
    try {
      for (let i = 0; i < 60; i++) await world.step();
    } catch (error) {
      expect.fail(`${(error as Error).message}\n\n${world.story.join("\n")}`);
    } finally {
      world.close();
    }
    changes += world.changes;
    schemaChanges += world.schemaChanges;
  }
  expect(changes).toBeGreaterThan(worlds * 50);
  expect(schemaChanges).toBeGreaterThan(0);
});

test.each([
  ["a NULL in the key of a local table whose updates are followed", "a1 83", 0],
  ["an order of texts that are no UTF-8", "a6 97", 0],
  ["a query that ends with its table, which an undo then brings back", "dec26r 151", 2],
])("LQ01, LQ06: the search once found %s", async (_, seed, readers) => {
  const world = new LiveWorld(new Draw(createRng(seed)), readers, true, lowLimits);
  onTestFinished(() => world.close());
  for (let i = 0; i < 60; i++) await world.step();
  expect(world.compared).toBeGreaterThan(0);
});
