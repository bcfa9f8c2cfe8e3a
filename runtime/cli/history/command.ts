/** `patina history`. */
import { wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("history")
    .description("Lists recent transactions with their old and new values, the newest first.")
    .argument("[table]", "a replicated table, or one transaction as NODE:VERSION (default: all)")
    .argument("[key...]", "a row's primary key, one value for each column; a BLOB as x'00ff'")
    .option("--by <NAME>", "only the transactions of the API token with this name")
    .option("--node <NAME>", "only those that this node ran")
    .option(
      "--since <TIME>",
      "only those from this time on (UTC unless a zone is given), or from this long ago, such as 10m",
    )
    .option("--until <TIME>", "only those up to this time")
    .option("--before <ID>", "only those that are older than this transaction")
    .option("--limit <N>", "the most transactions (default: 20)", wholeNumber("--limit", 1, 1000))
    .option(
      "--rows <N>",
      "the most rows of each (default: 3, or 100 for one transaction)",
      wholeNumber("--rows", 0, 10_000),
    )
    .nodeOptions()
    .outputOptions()
    .examples(
      "patina history machines m-17",
      "patina history machines --since 10m",
      "patina history --by deployer --since 1h",
      "patina history web-3:1042",
    )
    .loads(async () => (await import("./history.ts")).historyCommand);
};
