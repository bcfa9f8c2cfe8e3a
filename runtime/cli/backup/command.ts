/** `patina backup`, with `list` and `verify`. */
import type { BackupFlags } from "./backup.ts";
import type { BackupListFlags } from "./list.ts";
import type { BackupVerifyFlags } from "./verify.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, configOptions, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const command = nodeOptions(
    program
      .command("backup")
      .description("Writes a consistent copy of a running node's database to a new file.")
      .argument(
        "<file>",
        "a new file on the node's machine; or a folder (NAME/) or s3:// address for incremental backups",
      )
      .option("--full", "in a folder or bucket: reuse nothing from earlier backups"),
  ).action(async (file: string, options: BackupFlags & CommonFlags) => {
    const { backupCommand } = await import("./backup.ts");
    done(await backupCommand(file, options, await terminal(options)));
  });
  common(
    withExamples(command.enablePositionalOptions(), ["patina backup /var/backups/state-monday.db"]),
    "print one JSON object",
  );
  const list = configOptions(
    command
      .command("list")
      .description("Lists the backups in a folder or bucket, newest first.")
      .argument("[place]", "a folder or s3:// address (default: backup.target)"),
  ).action(async (place: string | undefined, options: BackupListFlags & CommonFlags) => {
    const { backupListCommand } = await import("./list.ts");
    done(await backupListCommand(place, options, await terminal(options)));
  });
  common(
    withExamples(list, ["patina backup list", "patina backup list s3://backups/payments"]),
    "print one JSON array",
  );
  const verify = configOptions(
    command
      .command("verify")
      .description("Restores a backup into a temporary folder and checks every row.")
      .argument("[source]", "the backup, as for patina restore (default: backup.target)"),
  )
    .option(
      "--at <TIME>",
      "use the newest backup made by this time (UTC unless a zone is given), or this long " +
        "ago, such as 10m",
    )
    .option("--name <NAME>", "use the backup with this name, as shown by patina backup list")
    .action(async (source: string | undefined, options: BackupVerifyFlags & CommonFlags) => {
      const { backupVerifyCommand } = await import("./verify.ts");
      done(await backupVerifyCommand(source, options, await terminal(options)));
    });
  common(
    withExamples(verify, ["patina backup verify s3://backups/payments"]),
    "print one JSON object",
  );
};
