/** `npm run test:costs`: renews the record of what each test file costs, and sums it by folder. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { scriptOptions, wrongUse } from "../script-options.ts";
import { costsIn, recordedCosts, recordFile, renewed } from "./record.ts";

const usage = `usage: npm run test:costs -- [REPORT...]
Prints the recorded CPU minutes of each folder of tests. Given reports of .ci/run, it first records their times.`;
const { positionals } = scriptOptions(usage, { allowPositionals: true });
const exists = (file: string): boolean => existsSync(join(import.meta.dirname, "../..", file));

for (const path of positionals) {
  const report = existsSync(path) ? readFileSync(path, "utf8") : "";
  if (costsIn(report).size === 0) wrongUse(`${path} is not a report of .ci/run`, usage);
  writeFileSync(recordFile, renewed(readFileSync(recordFile, "utf8"), report, exists));
}

const sums = new Map<string, number>();
for (const [file, { cpuSeconds }] of recordedCosts()) {
  for (const folder of ["all", posix.dirname(file).split("/", 3).join("/")])
    sums.set(folder, (sums.get(folder) ?? 0) + cpuSeconds);
}
for (const [folder, seconds] of [...sums].sort(([, a], [, b]) => b - a))
  console.log(`${(seconds / 60).toFixed(1).padStart(6)}  ${folder}`);
