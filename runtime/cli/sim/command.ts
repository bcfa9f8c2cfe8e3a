/** `patina sim` and `patina sim merge`. */
import { InvalidArgumentError, Option } from "commander";
import type { AddCommand, PatinaCommand } from "../common/patina-command.ts";
import { listItems, repeated, shardOf, wholeNumber } from "../common/options.ts";

/** Adds the options for the table, the CSV file and the plot. */
function withStudyOptions(command: PatinaCommand): PatinaCommand {
  return command
    .option("--measure <NAME,…>", "the CSV columns to show in the table and the plot", listItems)
    .option("--csv <FILE>", "write one CSV row per run")
    .option("--plot <FILE>", "write a plot as SVG: against the first --vary, or else over time")
    .option(
      "--label <NAME=TEXT>",
      "the plot's title for a key, measure or series; may be repeated",
      repeated,
    )
    .option(
      "--theory <NAME=FORMULA>",
      "draw a curve beside a measure or series; may be repeated",
      repeated,
    )
    .option("--cdf", "plot cumulative distributions")
    .option("--over-time <NAME,…>", "plot these series over time, or all", listItems);
}

export const add: AddCommand = (program) => {
  const sim = program
    .command("sim")
    .description("Runs scenarios in the deterministic simulator.")
    .enablePositionalOptions()
    .argument(
      "[scenario...]",
      "built-in names (see --list) or scenario files, run one after another; by default swarm with --use, and program-faults with programs",
    )
    .option("--list", "list the built-in scenarios")
    .option("--use <FILE>", "load a module with your own clients, properties, faults and more")
    .option(
      "--program <FILE>",
      "run this file on every host, with any arguments in the same word; may be repeated",
      repeated,
    )
    .option(
      "--workload <NAME>",
      "clients and a checker for the module's protocol, or else for Patina: unique-ids, broadcast, counter, set, log, kv or lock",
    )
    .option("--baseline", "run Patina in place of the module's protocol, under the same workload")
    .option(
      "--whole-nodes",
      "run the whole of patina agent on each node, not only the protocol and the store",
    )
    .option("--seed <S>", "any text (default: a random seed, which is printed)")
    .option("--runs <K>", "run K seeds derived from the seed", wholeNumber("--runs", 1, 1e9))
    .option("--for <TIME>", "search for this long, such as 90s, 30m or 8h", duration)
    .option("--until-failure", "search until a run fails")
    .option(
      "--corpus <FOLDER>",
      "keep what the search has learnt in this folder, and resume from it",
    )
    .option(
      "--strategy <NAME>",
      "how to search: aimed (the default), guided, random, pct, or a file",
    )
    .addOption(
      new Option(
        "--tolerates <WHAT>",
        "the nodes that may stay broken, in place of the module's tolerates",
      ).choices(["minority", "nothing"]),
    )
    .option(
      "--nodes <N>",
      "number of nodes, or a range such as 3-9 from which each seed picks one",
      nodeRange,
    )
    .option(
      "--set <KEY=VALUE>",
      "override a value of the scenario, such as network.loss=0.1; may be repeated",
      repeated,
    )
    .option(
      "--vary <KEY=A,B,…>",
      "run every combination of these values, --runs times each (default: 10); may be repeated",
      repeated,
    )
    .option(
      "--variant <NAME=JSON>",
      'a named set of values to compare, such as far={"network.latencyMs":80}; it may also have "use" and "baseline"; may be repeated',
      repeated,
    );
  withStudyOptions(sim)
    .option(
      "--store <KIND>",
      "the nodes' storage: memory or sqlite (the default for scenarios with SQL)",
    )
    .option(
      "--trace <FILE>",
      "write the trace (compressed if the name ends in .gz); with several runs, only for " +
        "failed ones",
    )
    .option(
      "--dump <FILE>",
      "write the final tables of every node; with several runs, only for failed ones",
    )
    .option(
      "--shrink <FILE>",
      "if a run fails, find and write a smaller scenario that still fails; in a sweep or study, for " +
        "the first failed run",
    )
    .option(
      "--doublecheck",
      "run twice and compare, to detect a module that uses the real clock or Math.random",
    )
    .option(
      "--shard <I/N>",
      "run only every N-th of the --runs, starting with the I-th (1 to N)",
      shardOf,
    )
    .option("--jobs <J>", "number of threads (default: all cores)", wholeNumber("--jobs", 1, 1024))
    .outputOptions("print one JSON object per scenario; with --list, an array")
    .examples(
      "patina sim split-heal --seed 42",
      "patina sim random-nemesis --runs 1000 --nodes 3-9",
      "patina sim sick-hosts --runs 20",
      "patina sim my-scenario.json --seed 7 --trace run.ndjson.gz",
      "patina sim my-scenario.json --use mine.ts --runs 100",
      "patina sim --use mine.ts --for 8h --corpus night",
      "patina sim split-heal --vary network.loss=0,0.1,0.3 --vary nodes=5,10 --runs 30 --csv out.csv --plot out.svg",
    )
    .loads(async () => (await import("./sim.ts")).simCommand);
  const merge = sim
    .command("merge")
    .description(
      "Merges the --json output of the shards of one sweep or study, or the folders of a search.",
    )
    .argument("<file...>", "one file per shard, or folders of --corpus");
  withStudyOptions(merge)
    .outputOptions("print one JSON object, as an unsharded sweep would")
    .examples("patina sim merge shard-1.json shard-2.json shard-3.json")
    .loads(async () => (await import("./sim-merge.ts")).mergeCommand);
};

function nodeRange(text: string): readonly [least: number, most: number] {
  const [, from = "", to = from] = /^(\d{1,6})(?:-(\d{1,6}))?$/.exec(text) ?? [];
  const least = Number(from);
  const most = Number(to);
  if (from === "" || least < 1 || most < least) {
    throw new InvalidArgumentError("--nodes must be a number such as 5, or a range such as 3-9.");
  }
  return [least, most];
}

/** Parses a time such as "90s" or "1h30m" to milliseconds. */
function duration(text: string): number {
  const [, h = 0, m = 0, s = 0] =
    /^(?:([\d.]+)h)?(?:([\d.]+)m(?:in)?)?(?:([\d.]+)s)?$/.exec(text) ?? [];
  const ms = 1000 * (3600 * Number(h) + 60 * Number(m) + Number(s));
  if (ms > 0) return ms;
  throw new InvalidArgumentError(
    "--for must be a positive time in s, m or h, such as 90s, 30m or 8h.",
  );
}
