/** `patina sql`. */
import { Option } from "commander";
import type { SqlFlags } from "./shell.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, seconds, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const modes = [
  "table",
  "line",
  "list",
  "markdown",
  "csv",
  "spreadsheet",
  "json",
  "ndjson",
] as const;

export const add: AddCommand = (program, done) => {
  const sql = program
    .command("sql")
    .description("Opens a SQL shell on a node, or runs scripts and stops at the first error.")
    .argument("[file...]", "scripts to run; - is standard input")
    .option(
      "-e, --execute <SQL>",
      "run these statements or dot commands, before any files; may be repeated",
      (text: string, before: readonly string[] | undefined) => [...(before ?? []), text],
    )
    .addOption(
      new Option("--format <FORMAT>", "output format, as for .mode")
        .choices(modes)
        .default("table"),
    )
    .option("-y, --yes", "apply CREATE, ALTER and DROP without asking")
    .option(
      "--allow-destructive",
      "with --yes, also apply changes that destroy data or rewrite tables",
    )
    .option(
      "--timeout <SECONDS>",
      "time limit of each statement; 0 for none (default: 60 for reads, 300 for writes)",
      seconds("--timeout"),
    )
    .action(async (files: string[], options: SqlFlags & CommonFlags) => {
      const { sqlCommand } = await import("./shell.ts");
      done(await sqlCommand(files, options, await terminal(options)));
    });
  withExamples(nodeOptions(sql), [
    "patina sql",
    "patina sql -e 'SELECT * FROM services'",
    "patina sql --yes migration.sql",
  ]);
  common(sql, "print each row as a JSON object, as --format ndjson does");
};
