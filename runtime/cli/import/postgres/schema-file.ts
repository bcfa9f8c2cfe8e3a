/** Writes a schema file with the SQLite schema that `patina import` has translated from the output of pg_dump. */
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { usageError } from "../../common/exit-codes.ts";
import { assertWritable } from "../../common/output-file.ts";
import type { Dump } from "../source.ts";

const header =
  "-- Written by patina import, which replaces this file as long as it begins with this line.";

/** The default name of the schema file, in the current folder. */
export function schemaFileOf(dumpPath: string): string {
  const stem = dumpPath === "-" ? "schema" : basename(dumpPath).replace(/(?:\.\w+)?(?:\.gz)?$/, "");
  return `${stem}.patina.sql`;
}

/** @throws CliError */
export function writeSchemaFile(path: string, dump: Dump): void {
  if (dump.schema.length === 0) throw usageError("--schema-file: the dump defines no tables");
  assertWritable("--schema-file", path);
  if (
    statSync(path, { throwIfNoEntry: false })?.size &&
    !readFileSync(path, "utf8").startsWith(header)
  )
    throw usageError(
      `${path} was not written by patina import; remove it, or name another file with --schema-file`,
    );
  // A name must neither end its comment nor turn it into a directive.
  const comments = (notes: readonly string[] = []): string =>
    notes.map((note) => `-- Note: ${note.replace(/\s+/g, " ")}\n`).join("");
  const statements = dump.schema.map(({ sql, notes }) => `\n${comments(notes)}${sql};\n`);
  writeFileSync(path, `${header}\n${comments(dump.notes)}${statements.join("")}`);
}
