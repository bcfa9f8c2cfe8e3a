/** `patina repeat`. */
import { repeated, wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

export interface RepeatFlags {
  readonly use?: string;
  readonly set?: readonly string[];
  readonly shrink: boolean;
  readonly maxRuns: number;
  readonly break?: number;
  readonly out?: string;
  readonly trace?: string;
  readonly json?: true;
}

export const add: AddCommand = (program) => {
  program
    .command("repeat")
    .description("Repeats a recording of patina run in one process, and shrinks its failure.")
    .argument("<recordings...>", "the folders or files of one run, or a shrunk.json")
    .option("--use <FILE>", "the module (default: the file that was recorded, as it is now)")
    .option(
      "--set <KEY=VALUE>",
      "override a parameter, such as params.quorum=3; may be repeated",
      repeated,
    )
    .option("--no-shrink", "only repeat the run")
    .option(
      "--max-runs <N>",
      "the most runs that shrinking may try",
      wholeNumber("--max-runs", 1, 10_000_000),
      20_000,
    )
    .option(
      "--break <STEP>",
      "wait for a debugger, and stop before this step; implies --no-shrink",
      wholeNumber("--break", 1, 1_000_000_000),
    )
    .option("--out <DIR>", "write shrunk.json and the page here (default: beside the recording)")
    .option("--trace <FILE>", "write the trace of the whole run, for patina replay")
    .outputOptions("print the result as one JSON object")
    .examples(
      "patina run --use raft.ts --nodes 5 --record failure || patina repeat failure",
      "patina repeat failure/shrunk.json --break 12",
      "patina repeat driver host-a host-b host-c --use raft.ts",
    )
    .loads(async () => (await import("./repeat.ts")).repeatCommand);
};
