/**
 * Looks for live queries whose clients have other rows than the query gives: `npm run search:live -- [HOW MANY
 * STEPS] [SEED]`. With `--readers` queries run in processes of their own, as those do that take long.
 */
import { defaultLimits } from "../../../runtime/engine/live/process/limits.ts";
import { Draw } from "../../../sim/random-schema/draw.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { LiveWorld, lowLimits } from "./live-world.ts";
import { layered } from "./random-query.ts";

const stepsOfWorld = 60;

const usage = "usage: npm run search:live -- [HOW MANY STEPS] [SEED] [--readers]";
const { positionals, values } = scriptOptions(usage, {
  allowPositionals: true,
  options: { readers: { type: "boolean", default: false } },
});
const [count = "20000", seed = "live"] = positionals;
const worlds = Math.ceil(Number(count) / stepsOfWorld);
if (!(worlds > 0)) wrongUse(`${count} is no number of steps`, usage);

let [found, compared, changes, refused, byKeys, schemaChanges] = [0, 0, 0, 0, 0, 0];
for (let n = 0; n < worlds; n++) {
  const world = new LiveWorld(
    new Draw(createRng(`${seed} ${n}`)),
    values.readers ? 2 : 0,
    true,
    n % 2 === 0 ? defaultLimits : lowLimits,
  );
  if (n % 4 >= 2) world.queries = layered;
  try {
    for (let i = 0; i < stepsOfWorld; i++) await world.step();
  } catch (error) {
    found++;
    console.log(`${seed} ${n}: ${(error as Error).message}\n\n${world.story.join("\n")}\n`);
    if (found === 5) break;
  }
  world.close();
  compared += world.compared;
  changes += world.changes;
  refused += world.refused;
  byKeys += world.byKeys;
  schemaChanges += world.schemaChanges;
}
console.log(`${worlds * stepsOfWorld} steps, seed ${seed}: ${found} clients had other rows`);
console.log(`${compared} times rows were compared, ${byKeys} of them found by their keys`);
console.log(
  `${changes} changes, ${refused} refusals, ${schemaChanges} changes of the cluster's schema`,
);
process.exitCode = found === 0 ? 0 : 1;
