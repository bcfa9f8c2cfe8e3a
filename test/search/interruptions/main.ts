/** `npm run search:interruptions`. `docs/internals/sweeps.md` has its options. */
import { parseArgs } from "node:util";
import { activities } from "./activities.ts";
import { interruptAll } from "./interrupt.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seed: { type: "string", default: "1" } },
});
const unknown = positionals.find((name) => !Object.hasOwn(activities, name));
if (unknown !== undefined) {
  console.error(`${unknown} is not one of ${Object.keys(activities).join(", ")}`);
  process.exit(2);
}

for (const [name, activity] of Object.entries(activities)) {
  if (positionals.length > 0 && !positionals.includes(name)) continue;
  try {
    console.log(`✓ ${name}: ${await interruptAll(activity, values)} power losses`);
  } catch (error) {
    console.log(`✗ ${name}: ${(error as Error).message}`);
    process.exitCode = 1;
  }
}
