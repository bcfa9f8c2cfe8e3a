/** `patina json-schema`. */
import { readFileSync } from "node:fs";
import { exitCodes, usageError } from "../common/exit-codes.ts";
import type { AddCommand, CommonFlags } from "../common/patina-command.ts";
import type { Terminal } from "../common/terminal.ts";
import { jsonSchemaPath } from "./json-schemas.ts";

export const add: AddCommand = (program) => {
  program
    .command("json-schema")
    .description("Prints the JSON Schema of configuration or scenario files, for editors.")
    .argument("<format>", "config or scenario")
    .outputOptions("print it on one line")
    .examples(
      "patina json-schema config > config.schema.json",
      "patina json-schema scenario > scenario.schema.json",
    )
    .runs((format: string, flags: CommonFlags, terminal: Terminal) => {
      if (format !== "config" && format !== "scenario")
        throw usageError(`unknown format: ${format}; use config or scenario`);
      const schema: unknown = JSON.parse(readFileSync(jsonSchemaPath(format), "utf8"));
      terminal.print(JSON.stringify(schema, null, flags.json === true ? 0 : 2));
      return exitCodes.ok;
    });
};
