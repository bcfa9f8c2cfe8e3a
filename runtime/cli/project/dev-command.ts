/** `patina dev`. */
import type { DevFlags } from "./dev.ts";
import { common, terminal, wholeNumber, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const dev = program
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
    .option("--allow-destructive", "apply changes that destroy data without asking")
    .action(async (schema: string, options: DevFlags & CommonFlags) => {
      const { devCommand } = await import("./dev.ts");
      done(await devCommand(schema, options, await terminal(options)));
    });
  withExamples(dev, ["patina dev", "patina dev --nodes 3 --port 8080 db/schema.sql"]);
  common(dev, "print one JSON object with the addresses when the nodes are ready");
};
