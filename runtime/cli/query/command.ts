/** `patina query`. */
import type { QueryFlags } from "./query.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, rowFormat, seconds, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const query = program
    .command("query")
    .description("Runs one read-only SQL statement through a node's API.")
    .argument("<sql>", "one SQL statement")
    .argument(
      "[param...]",
      "values for ?: kept as text for TEXT columns, text functions and MATCH; otherwise " +
        "null, true, false and numbers are read as JSON, and x'00ff' as a BLOB",
    )
    .option("--text", "treat every parameter as text")
    .option("--columns", "print column names above the rows")
    .addOption(rowFormat())
    .option(
      "--timeout <SECONDS>",
      "time limit of the query; 0 for none (default: 60)",
      seconds("--timeout"),
    )
    .action(async (sql: string, parameters: string[], options: QueryFlags & CommonFlags) => {
      const { queryCommand } = await import("./query.ts");
      done(await queryCommand(sql, parameters, options, await terminal(options)));
    });
  withExamples(nodeOptions(query), [
    "patina query 'SELECT * FROM services WHERE port > ?' 8000",
    "patina query --columns --format csv 'SELECT * FROM services'",
  ]);
  common(query, "print one JSON object with columns and rows");
};
