/** `patina dev`. */
import type { AddCommand } from "../common/patina-command.ts";
import { repeated, wholeNumber } from "../common/options.ts";

export const add: AddCommand = (program) => {
  program
    .command("dev")
    .description(
      "Runs local nodes for development, and applies the schema file whenever it is saved.",
    )
    .argument("[schema]", "the schema file; created if it is missing", "schema.sql")
    .option(
      "--nodes <N>",
      "number of nodes (default: as in the last run, or 1)",
      wholeNumber("--nodes", 1, 9),
    )
    .option(
      "--port <PORT>",
      "port of the first node's API (default: as in the last run, or a free one)",
      wholeNumber("--port", 1, 65_535),
    )
    .option(
      "--use <FILE>",
      "a module with merge policies; a missing schema file is made from its schema",
    )
    .option(
      "--set <KEY=VALUE>",
      "override a setting of all nodes, or an address of the first; may be repeated",
      repeated,
    )
    .option("--allow-destructive", "apply changes that destroy data without asking")
    .outputOptions("print one JSON object with the addresses when the nodes are ready")
    .examples(
      "patina dev",
      "patina dev --nodes 3 --port 8080 db/schema.sql",
      "patina dev --set api.pg.addr=127.0.0.1:5432",
    )
    .loads(async () => (await import("./dev.ts")).devCommand);
};
