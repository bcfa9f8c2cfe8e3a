/**
 * Looks for histories in which stores with small thresholds go wrong: `npm run search:store -- [HOW MANY HISTORIES]
 * [SEED]`. Fails too if a marked path was never reached.
 */
import { reached, storeMarks } from "../../../runtime/base/process/marks.ts";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { tryHistory } from "./store-world.ts";

const usage = "usage: npm run search:store -- [HOW MANY HISTORIES] [SEED]";
const [count = "1000", seed = "store"] = scriptOptions(usage, {
  allowPositionals: true,
}).positionals;
if (!(Number(count) > 0)) wrongUse(`${count} is not a number of histories`, usage);

let [tried, found] = [0, 0];
while (tried < Number(count) && found < 5) {
  const wrong = tryHistory(`${seed} ${tried++}`);
  if (wrong === null) continue;
  found++;
  console.log(`${wrong}\n`);
}
const missed = storeMarks.filter((name) => !reached.has(name));
console.log(`${tried} histories, seed ${seed}: ${found} went wrong`);
console.log(`marks that no seed reached: ${missed.join("; ") || "none"}`);
process.exitCode = found + missed.length === 0 ? 0 : 1;
