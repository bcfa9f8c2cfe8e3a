/** `npm run test:affected`: runs the test files of both suites that a change can affect. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { recordedCosts } from "../cpu/record.ts";
import { scriptOptions, wrongUse } from "../script-options.ts";
import { changedFiles, treeOf } from "./changes.ts";
import { Chooser } from "./choose.ts";
import { isTest } from "./tree.ts";

const usage = `usage: npm run test:affected -- [--list] [BASE | --path PATH...]
Runs the tests that the changes since the commit BASE can affect. The default is HEAD: what is not yet committed.
  --list       only print the files and the reasons
  --path PATH  take this file or folder as the change; may be repeated`;
const { values, positionals } = scriptOptions(usage, {
  options: { list: { type: "boolean" }, path: { type: "string", multiple: true } },
  allowPositionals: true,
});
const root = join(import.meta.dirname, "../..");

function askedChanges(): string[] {
  if (positionals.length > (values.path === undefined ? 1 : 0))
    wrongUse("give either one commit or --path", usage);
  if (values.path !== undefined) {
    const present = treeOf(root);
    return values.path.flatMap((path) => {
      const files = present.at(relative(root, resolve(root, path)).replaceAll("\\", "/") || ".");
      return files.length > 0 ? files : wrongUse(`${path} is not in the repository`, usage);
    });
  }
  try {
    return changedFiles(root, positionals[0] ?? "HEAD");
  } catch (error) {
    return wrongUse((error as { stderr?: string }).stderr?.trim() ?? String(error), usage);
  }
}

const changed = askedChanges();
const tree = treeOf(root, changed);
const reasons = new Chooser(tree).choose(changed);
const tests = [...tree.files].filter((file) => isTest(file) && existsSync(join(root, file))).sort();
const chosen = tests.filter((test) => reasons.has(test));
const costs = recordedCosts();
const minutes = (files: readonly string[]): string =>
  (files.reduce((sum, file) => sum + (costs.get(file)?.cpuSeconds ?? 0), 0) / 60).toFixed(1);

for (const test of chosen) console.log(`${test}\t${reasons.get(test)}`);
console.error(
  `Changed files: ${changed.length}. Test files: ${chosen.length} of ${tests.length}. ` +
    `Recorded CPU minutes: ${minutes(chosen)} of ${minutes(tests)}.`,
);
// Without names Vitest would run all files.
if (values.list !== true && chosen.length > 0) {
  const words = ["node_modules/vitest/vitest.mjs", "run", ...chosen];
  process.exitCode =
    spawnSync(process.execPath, words, { cwd: root, stdio: "inherit" }).status ?? 1;
}
