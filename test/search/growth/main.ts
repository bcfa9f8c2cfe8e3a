/** `npm run search:growth`. `docs/internals/sweeps.md` has its options. */
import { parseArgs } from "node:util";
import { dimensions } from "./fleet.ts";
import { draw, enlarged, findings, type Measured, measure } from "./growth.ts";
import { Meter, units } from "./meter.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string" },
    minutes: { type: "string" },
    from: { type: "string", default: "1" },
    only: { type: "string", default: dimensions.join() },
    counts: { type: "boolean", default: false },
  },
});

const chosen = values.only.split(",").map((name) => {
  const dimension = dimensions.find((one) => one === name);
  if (dimension !== undefined) return dimension;
  throw new RangeError(`--only takes ${dimensions.join(", ")}, not ${name}`);
});

function printCounts(small: Measured, large: Measured): void {
  for (const [name, { work }] of large) {
    const counts = units.map(
      (unit) => `${small.get(name)?.work[unit].amount} -> ${work[unit].amount} ${unit}`,
    );
    console.log(`  ${name}: ${counts.join(", ")}`);
  }
}

const runs = Number(values.runs ?? (values.minutes === undefined ? 10 : Infinity));
const untilMs = Number(values.minutes ?? Infinity) * 60_000;
if (!(runs > 0 && untilMs > 0)) throw new RangeError("--runs and --minutes take positive numbers");

const meter = new Meter();
let found = 0;
for (let run = 0; run < runs && performance.now() < untilMs; run++) {
  const seed = String(Number(values.from) + run);
  const { shape, sizes } = draw(seed);
  console.log(`seed ${seed}: ${JSON.stringify({ ...shape, ...sizes })}`);
  const small = await measure(meter, seed, shape, sizes);
  for (const dimension of chosen) {
    const large = await measure(meter, seed, shape, enlarged(sizes, dimension));
    if (values.counts) printCounts(small, large);
    const lines = findings(small, large, dimension);
    for (const line of lines) console.log(`✗ ${line}`);
    found += lines.length;
  }
}
const { user, system } = process.cpuUsage();
console.log(`${((user + system) / 1e6).toFixed(0)} s of CPU; ${found} findings`);
process.exitCode = found === 0 ? 0 : 1;
