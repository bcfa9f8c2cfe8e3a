/** `patina backup`, with `list` and `verify`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  const command = program
    .command("backup")
    .description("Writes a consistent copy of a running node's database to a new file.")
    .argument(
      "[file]",
      "a new file on the node's machine; or a folder (NAME/) or s3:// address for incremental backups (default: backup.target)",
    )
    .option("--full", "in a folder or bucket: reuse nothing from earlier backups")
    .nodeOptions()
    .enablePositionalOptions()
    .outputOptions()
    .examples("patina backup /var/backups/state-monday.db")
    .loads(async () => (await import("./backup.ts")).backupCommand);
  command
    .command("list")
    .description("Lists the backups in a folder or bucket, newest first.")
    .argument("[place]", "a folder or s3:// address (default: backup.target)")
    .configOptions()
    .outputOptions("print one JSON array")
    .examples("patina backup list", "patina backup list s3://backups/payments")
    .loads(async () => (await import("./list.ts")).backupListCommand);
  command
    .command("verify")
    .description("Restores a backup into a temporary folder and checks every row.")
    .argument("[source]", "the backup, as for patina restore (default: backup.target)")
    .configOptions()
    .backupOptions()
    .outputOptions()
    .examples("patina backup verify s3://backups/payments")
    .loads(async () => (await import("./verify.ts")).backupVerifyCommand);
};
