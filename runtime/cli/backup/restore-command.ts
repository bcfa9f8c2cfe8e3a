/** `patina restore`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("restore")
    .description("Creates a new node's database from a backup; the node must be stopped.")
    .argument(
      "<source>",
      "a file written by patina backup or its https:// address; or a backup folder or " +
        "s3:// address",
    )
    .option("--dir <DIR>", "the node's folder, as for patina agent; it is created if necessary")
    .configOptions()
    .backupOptions()
    .option("--other-cluster", "accept a backup with another cluster id or cluster name")
    .option("--replace", "write into an existing database, and keep a copy of its former contents")
    .outputOptions()
    .examples(
      "patina restore state.backup -c node.toml && patina agent -c node.toml",
      "patina restore s3://backups/payments --at '2026-12-24 03:00'",
    )
    .loads(async () => (await import("./restore.ts")).restoreCommand);
};
