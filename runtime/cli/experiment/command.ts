/** `patina experiment list`, `run`, `merge` and `render`. */
import type { AddCommand, PatinaCommand } from "../common/patina-command.ts";
import { shardOf, wholeNumber } from "../common/options.ts";

const outHelp =
  "folder for the results (default: experiments/ in a clone, otherwise ./patina-experiments)";

export const add: AddCommand = (program) => {
  const experiment = program
    .command("experiment")
    .description(
      "Runs experiments in the simulator and compares the results with published figures.",
    )
    .examples("patina experiment list", "patina experiment run all --quick");
  experiment
    .command("list")
    .description("Lists the experiments.")
    .outputOptions("print one JSON array")
    .examples("patina experiment list")
    .loads(async () => (await import("./experiment.ts")).listExperiments);
  addRun(experiment);
  addMerge(experiment);
  addRender(experiment);
};

function addRun(experiment: PatinaCommand): void {
  experiment
    .command("run")
    .description("Runs one experiment or all, and writes the results, table, plot and page.")
    .argument("<name>", "an experiment's name or number, or all")
    .option("--quick", "run a smaller version with fewer seeds; writes nothing without --out")
    .option("--seed <S>", "any text; the same seed gives the same rows", "1")
    .option(
      "--jobs <J>",
      "number of threads (default: all cores; one for experiments that measure the machine)",
      wholeNumber("--jobs", 1, 1024),
    )
    .option("--shard <I/N>", "run only every N-th cell, starting with the I-th (1 to N)", shardOf)
    .option("--out <DIR>", outHelp)
    .outputOptions("print one JSON object per experiment")
    .examples(
      "patina experiment run 01-failure-detection --quick",
      "patina experiment run all --jobs 8 --out my-results",
      "patina experiment run 01-failure-detection --shard 3/20 --out shards",
    )
    .loads(async () => (await import("./experiment.ts")).runExperiments);
}

function addMerge(experiment: PatinaCommand): void {
  experiment
    .command("merge")
    .description("Merges the shards of one experiment into its results.")
    .argument("<file...>", "one file per shard")
    .option("--out <DIR>", outHelp)
    .outputOptions()
    .examples("patina experiment merge shards/01-failure-detection.shard-*.json")
    .loads(async () => (await import("./experiment.ts")).mergeExperiments);
}

function addRender(experiment: PatinaCommand): void {
  experiment
    .command("render")
    .description("Regenerates pages, tables and plots from stored results.")
    .argument("<name>", "an experiment's name or number, or all")
    .option("--out <DIR>", "folder with the results (default: as for experiment run)")
    .outputOptions()
    .examples("patina experiment render all")
    .loads(async () => (await import("./experiment.ts")).renderExperiments);
}
