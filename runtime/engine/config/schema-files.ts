/** Reads the `.sql` files that define a node's schema, such as those in `db.schema_paths`. */
import { readdirSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import { ConfigError } from "./config-error.ts";
import { NotTextError, readText } from "./read-text.ts";

/**
 * Reads the paths in the order given, and a folder's `.sql` files in name order.
 * @param origin the start of an error message: where the paths were given
 * @throws ConfigError
 */
export function readSchemaFiles(
  paths: readonly string[],
  origin = "db.schema_paths: ",
): SchemaSource[] {
  return paths.flatMap((path) => {
    try {
      if (!statSync(path).isDirectory()) return [source(path)];
      return readdirSync(path)
        .filter((name) => /\.sql$/i.test(name))
        .sort()
        .map((name) => source(join(path, name)));
    } catch (error) {
      if (error instanceof ConfigError) throw error;
      const { code } = error as NodeJS.ErrnoException;
      const why = code === "ENOENT" ? "no such file or folder" : `cannot be read: ${code}`;
      throw new ConfigError(`${origin}${path}: ${why}`);
    }
  });
}

function source(path: string): SchemaSource {
  try {
    return { name: basename(path), text: readText(path) };
  } catch (error) {
    if (error instanceof NotTextError) throw new ConfigError(`${path} ${error.message}`);
    throw error;
  }
}
