/** `patina json-schema`. */
import { readFileSync } from "node:fs";
import { exitCodes, usageError } from "../common/exit-codes.ts";
import { jsonSchemaPath } from "./json-schemas.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const command = program
    .command("json-schema")
    .description("Prints the JSON Schema of configuration or scenario files, for editors.")
    .argument("<format>", "config or scenario")
    .action(async (format: string, flags: CommonFlags) => {
      if (format !== "config" && format !== "scenario")
        throw usageError(`unknown format: ${format}; use config or scenario`);
      const schema: unknown = JSON.parse(readFileSync(jsonSchemaPath(format), "utf8"));
      (await terminal(flags)).print(JSON.stringify(schema, null, flags.json === true ? 0 : 2));
      done(exitCodes.ok);
    });
  withExamples(command, [
    "patina json-schema config > config.schema.json",
    "patina json-schema scenario > scenario.schema.json",
  ]);
  common(command, "print it on one line");
};
