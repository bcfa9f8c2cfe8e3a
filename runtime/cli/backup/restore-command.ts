/** `patina restore`. */
import type { RestoreFlags } from "./restore.ts";
import { common, configOptions, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const restore = configOptions(
    program
      .command("restore")
      .description("Creates a new node's database from a backup; the node must be stopped.")
      .argument(
        "<source>",
        "a file written by patina backup or its https:// address; or a backup folder or " +
          "s3:// address",
      ),
  )
    .option(
      "--at <TIME>",
      "use the newest backup made by this time (UTC unless a zone is given), or this long " +
        "ago, such as 10m",
    )
    .option("--name <NAME>", "use the backup with this name, as shown by patina backup list")
    .option("--other-cluster", "accept a backup with another cluster id or cluster name")
    .action(async (source: string, options: RestoreFlags & CommonFlags) => {
      const { restoreCommand } = await import("./restore.ts");
      done(await restoreCommand(source, options, await terminal(options)));
    });
  common(
    withExamples(restore, [
      "patina restore state.backup -c node.toml && patina agent -c node.toml",
      "patina restore s3://backups/payments --at '2026-12-24 03:00'",
    ]),
    "print one JSON object",
  );
};
