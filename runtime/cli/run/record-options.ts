/** Sets up the recording that `patina run` makes of its nodes, from which `patina repeat` can replay the run. */
import { accessSync, constants, mkdirSync, readdirSync } from "node:fs";
import { relative, resolve } from "node:path";
import { shellWord } from "../../../core/base/shell-word.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { type RecordOptions, recordingSuffix, type Setup } from "../../lab/real/recording.ts";
import { orUsageError, usageError } from "../common/exit-codes.ts";
import { moduleFingerprint } from "../sim/module-file.ts";
import { withoutModuleDefaults } from "../sim/saved-scenario.ts";
import { type RunFlags, usualRecordLimitMib } from "./command.ts";
import { nodeFolderMode } from "../../engine/store/file/private-files.ts";

export function setupOf(
  { use, workload }: RunFlags,
  module: SimModule,
  scenario: Scenario,
  seed: string,
): Setup {
  return {
    use: resolve(use),
    useFromProject: relative(".", use),
    files: moduleFingerprint(use),
    workload,
    seed,
    scenario: withoutModuleDefaults(scenario, module),
  };
}

/**
 * Creates the folder. Returns null with `--no-record`.
 * @param usualDir called unless `--record` names a folder
 */
export function recordOptionsOf(
  flags: RunFlags,
  setup: Setup,
  usualDir: () => string,
): RecordOptions | null {
  if (flags.record === false) return null;
  const dir = flags.record ?? usualDir();
  orUsageError(`--record: cannot write to ${dir}`, () => {
    mkdirSync(dir, { recursive: true, mode: nodeFolderMode });
    accessSync(dir, constants.R_OK | constants.W_OK);
  });
  // A node with --peers continues its recording, and --drive may share its folder.
  const taken = flags.drive === undefined ? recordingSuffix : `run${recordingSuffix}`;
  if (flags.peers === undefined && readdirSync(dir).some((name) => name.endsWith(taken)))
    throw usageError(`--record: ${dir} holds the recording of another run; name a new folder`);
  return { dir, setup, limitBytes: (flags.recordLimit ?? usualRecordLimitMib) * 2 ** 20 };
}

export function repeatLine(...words: readonly string[]): string {
  return `patina repeat ${words.map(shellWord).join(" ")}`;
}
