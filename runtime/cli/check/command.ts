/** `patina check`. */
import { wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("check")
    .description("Checks whether a history of calls, from Jepsen or elsewhere, is linearizable.")
    .argument("<file>", "EDN, JSON lines or Jepsen's log, also gzipped; - for standard input")
    .requiredOption(
      "--model <NAME|FILE>",
      "register, kv, set, queue, lock, or a .ts or .js file that exports a model",
    )
    .option("--initial <JSON>", "the state before the first call (default: null, or empty)")
    .option("--independent", "read each value as [key value] (default: detected)")
    .option("--encoding <NAME>", "the encoding of the file (default: detected)")
    .option(
      "--budget <STEPS>",
      "give up after this many steps (default: 50000000)",
      wholeNumber("--budget", 1, 1e15),
    )
    .option(
      "--picture <FILE>",
      "where to draw a violation (default: NAME.violation.svg beside the file)",
    )
    .option("--no-picture", "draw nothing")
    .outputOptions("print one JSON object with the verdict and the calls that conflict")
    .examples(
      "patina check history.edn --model register",
      "patina check calls.jsonl --model counter.ts",
    )
    .loads(async () => (await import("./check.ts")).checkCommand);
};
