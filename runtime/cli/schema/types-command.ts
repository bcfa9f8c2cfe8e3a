/** `patina types`. */
import type { TypesFlags } from "./types.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const types = program
    .command("types")
    .description("Prints TypeScript types for the rows of each table and view.")
    .argument(
      "[schema...]",
      "schema files, or folders of them (default: the schema of a running node)",
    )
    .option("--bigint", 'use bigint for INTEGER, to match the client\'s { integers: "bigint" }')
    .action(async (paths: string[], options: TypesFlags & CommonFlags) => {
      const { typesCommand } = await import("./types.ts");
      done(await typesCommand(paths, options, await terminal(options)));
    });
  withExamples(nodeOptions(types), [
    "patina types schema.sql > tables.ts",
    "patina types --api-addr 127.0.0.1:8080 > tables.ts",
  ]);
  common(types, "print one JSON object with the columns of each table");
};
