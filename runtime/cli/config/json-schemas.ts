/** Finds the JSON Schemas in the installed package. `packaging/json-schemas` generates them. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { manualFolder } from "../common/version.ts";

export function jsonSchemaPath(name: string): string {
  return join(manualFolder(), "schemas", `${name}.json`);
}

/** The first line of a configuration file, which tells editors where its schema is. */
export function configSchemaLine(): string {
  return `#:schema ${pathToFileURL(jsonSchemaPath("config")).href}`;
}
