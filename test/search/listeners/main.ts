/** Looks for input that stalls a node, or takes it past its memory limit, at any of its listeners. */
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { forms } from "./inputs.ts";
import { describeLoad, LoadedNode, loadsOf } from "./search.ts";

const usage =
  "usage: npm run search:listeners -- [HOW MANY] [SEED] [--only PATTERN] [--megabytes 512] [--program OTHER/runtime/cli/main.ts]";
const { values, positionals } = scriptOptions(usage, {
  allowPositionals: true,
  options: {
    only: { type: "string", default: "" },
    megabytes: { type: "string", default: "512" },
    program: { type: "string" },
  },
});
const [count = 500, seed = 1] = positionals.map(Number);
if (!(count > 0) || !Number.isInteger(seed)) wrongUse("the count and the seed are numbers", usage);

const loads = loadsOf(forms, count, seed).filter((load) =>
  new RegExp(values.only).test(describeLoad(load)),
);
const start = () => new LoadedNode(Number(values.megabytes)).start(values.program);
let node = await start();
let failed = 0;
console.log(`seed ${seed}; a stall may take ${Math.round(node.maxStallMs)} ms of CPU time`);
for (const load of loads) {
  const { stallMs, megabytes, faults } = await node.bear(load);
  console.log(`${stallMs} ms\t${megabytes} MB\t${describeLoad(load)}`);
  if (faults.length === 0) continue;
  failed++;
  console.log(`FAILED: ${faults.join("; ")}`);
  await node.stop();
  node = await start();
}
await node.stop();
console.log(`${loads.length} loads, seed ${seed}: ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
