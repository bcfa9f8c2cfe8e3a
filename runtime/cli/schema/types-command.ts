/** `patina types`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("types")
    .description("Prints TypeScript types for the rows of each table and view.")
    .argument(
      "[schema...]",
      "schema files, or folders of them (default: the schema of a running node)",
    )
    .option("--bigint", 'use bigint for INTEGER, to match the client\'s { integers: "bigint" }')
    .nodeOptions()
    .outputOptions("print one JSON object with the columns of each table")
    .examples(
      "patina types schema.sql > tables.ts",
      "patina types --api-addr 127.0.0.1:8080 > tables.ts",
    )
    .loads(async () => (await import("./types.ts")).typesCommand);
};
