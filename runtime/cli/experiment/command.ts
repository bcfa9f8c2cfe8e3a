/** `patina experiment list`, `run`, `merge` and `render`. */
import type { Command } from "commander";
import type { OutFlags, RunFlags } from "./experiment.ts";
import { common, shardOf, terminal, wholeNumber, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags, Done } from "../common/options.ts";

const outHelp =
  "folder for the results (default: experiments/ in a clone, otherwise ./patina-experiments)";

export const add: AddCommand = (program, done) => {
  const experiment = program
    .command("experiment")
    .description(
      "Runs experiments in the simulator and compares the results with published figures.",
    );
  withExamples(experiment, ["patina experiment list", "patina experiment run all --quick"]);
  const list = experiment
    .command("list")
    .description("Lists the experiments.")
    .action(async (options: CommonFlags) => {
      const { listExperiments } = await import("./experiment.ts");
      done(await listExperiments(options, await terminal(options)));
    });
  common(withExamples(list, ["patina experiment list"]), "print one JSON array");
  addRun(experiment, done);
  addMerge(experiment, done);
  addRender(experiment, done);
};

function addRun(experiment: Command, done: Done): void {
  const run = experiment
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
    .action(async (name: string, options: RunFlags & CommonFlags) => {
      const { runExperiments } = await import("./experiment.ts");
      done(await runExperiments(name, options, await terminal(options)));
    });
  withExamples(run, [
    "patina experiment run 01-failure-detection --quick",
    "patina experiment run all --jobs 8 --out my-results",
    "patina experiment run 01-failure-detection --shard 3/20 --out shards",
  ]);
  common(run, "print one JSON object per experiment");
}

function addMerge(experiment: Command, done: Done): void {
  const merge = experiment
    .command("merge")
    .description("Merges the shards of one experiment into its results.")
    .argument("<file...>", "one file per shard")
    .option("--out <DIR>", outHelp)
    .action(async (files: string[], options: OutFlags & CommonFlags) => {
      const { mergeExperiments } = await import("./experiment.ts");
      done(await mergeExperiments(files, options, await terminal(options)));
    });
  withExamples(merge, ["patina experiment merge shards/01-failure-detection.shard-*.json"]);
  common(merge, "print one JSON object");
}

function addRender(experiment: Command, done: Done): void {
  const render = experiment
    .command("render")
    .description("Regenerates pages, tables and plots from stored results.")
    .argument("<name>", "an experiment's name or number, or all")
    .option("--out <DIR>", "folder with the results (default: as for experiment run)")
    .action(async (name: string, options: OutFlags & CommonFlags) => {
      const { renderExperiments } = await import("./experiment.ts");
      done(await renderExperiments(name, options, await terminal(options)));
    });
  common(withExamples(render, ["patina experiment render all"]), "print one JSON object");
}
