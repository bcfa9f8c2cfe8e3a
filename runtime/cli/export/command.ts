/** `patina export`. */
import { Option } from "commander";
import type { ExportFlags } from "./export.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const command = program
    .command("export")
    .description("Writes tables, or the result of a query, to a file through a node's API.")
    .argument("<file>", "the file to write, or - for standard output")
    .addOption(
      new Option(
        "--format <FORMAT>",
        "the file's format (default: by its extension; sql on standard output)",
      ).choices(["sqlite", "sql", "csv", "tsv", "json", "ndjson"]),
    )
    .option(
      "--table <NAME>",
      "export this table or view; may be repeated for sqlite and sql (default: all tables)",
      (name: string, before: readonly string[] | undefined) => [...(before ?? []), name],
    )
    .option("--query <SQL>", "export the result of this SELECT; --table then names it")
    .option("--gzip", "compress the output (default: if the file's name ends in .gz)")
    .option("--force", "replace the file if it exists")
    .action(async (file: string, options: ExportFlags & CommonFlags) => {
      const { exportCommand } = await import("./export.ts");
      done(await exportCommand(file, options, await terminal(options)));
    });
  withExamples(nodeOptions(command), [
    "patina export shop.db",
    "patina export orders.csv.gz --table orders",
    "patina export - --format ndjson --query 'SELECT * FROM orders WHERE due > 0'",
  ]);
  common(command, "print the number of rows of each table as JSON");
};
