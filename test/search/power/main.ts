/**
 * `npm run soak:power -- [--writes N] [--seed S] [--writers N] [--synchronous full|normal]`: a node under writes on a
 * disk whose power fails, until so many writes were acknowledged.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { cutPower } from "./power-cuts.ts";
import { whyNoRecordedDisk } from "./recorded-disk.ts";

const usage =
  "usage: npm run soak:power -- [--writes N] [--seed S] [--writers N] [--synchronous full|normal]";
const { values } = scriptOptions(usage, {
  options: {
    writes: { type: "string", default: "1000000" },
    seed: { type: "string", default: String(Date.now()) },
    writers: { type: "string", default: "64" },
    synchronous: { type: "string" },
  },
});
const why = whyNoRecordedDisk();
if (why !== null) {
  process.stderr.write(`the power of a disk cannot be cut here: ${why}\n`);
  process.exit(1);
}
const [writes, writers] = [Number(values.writes), Number(values.writers)];
if (!(writes > 0) || !(writers > 0)) {
  wrongUse("--writes and --writers take a number above 0", usage);
}
const { seed, synchronous } = values;
const dir = join(mkdtempSync(join(tmpdir(), "patina-power-")), "machine");
const result = await cutPower({
  seed,
  dir,
  writes,
  writesPerCut: 10_000,
  writers,
  looks: 9,
  ...(synchronous === undefined ? {} : { settings: { "db.synchronous": synchronous } }),
  tell: (line) => process.stderr.write(`  ${line}\n`),
});
const { acknowledged, cuts, lost, wrong } = result;
process.stdout.write(`${acknowledged} writes acknowledged, the power cut at ${cuts} moments\n`);
if (lost === 0 && wrong.length === 0) {
  process.stdout.write("✓ Every acknowledged write was there after each cut.\n");
} else {
  if (lost > 0) process.stdout.write(`✗ ${lost} acknowledged writes were gone\n`);
  for (const line of wrong) process.stdout.write(`✗ ${line}\n`);
  process.stdout.write(`  seed ${seed}; what is left of it is in ${dir}\n`);
  process.exitCode = 1;
}
