/** `patina reseed`. */
import type { AddCommand, CommonFlags } from "../common/patina-command.ts";
import type { Terminal } from "../common/terminal.ts";
import type { ReseedFlags } from "./reseed.ts";
import { wholeNumber } from "../common/options.ts";

export const add: AddCommand = (program) => {
  program
    .command("reseed")
    .description(
      "Resets the entire cluster to a backup, under a new reseed id; the node must be stopped.",
    )
    .argument(
      "[source]",
      "the backup, as for patina restore; with --join, a backup of this node's region, to " +
        "restore its regional rows",
    )
    .configOptions()
    .backupOptions()
    .option("--other-cluster", "accept a backup with another cluster id or cluster name")
    .option(
      "--join <ID>",
      "on every other node: the reseed id that the first node printed",
      wholeNumber("--join", 1, 2 ** 32 - 1),
    )
    .outputOptions()
    .examples(
      "patina reseed s3://backups/payments --at '2026-12-24 03:00'",
      "patina reseed --join 3141592653",
      "patina reseed --join 3141592653 s3://backups/payments --at '2026-12-24 03:00'",
    )
    .runs(
      async (
        source: string | undefined,
        options: ReseedFlags & CommonFlags,
        terminal: Terminal,
      ) => {
        const { reseedCommand } = await import("./reseed.ts");
        return await reseedCommand(source ?? null, options, terminal);
      },
    );
};
