import { foldCase } from "../../../core/schema/parse-schema.ts";
import { withoutCatalog } from "../../engine/catalog/schema.ts";
import { type SchemaObject, splitSchema } from "../../../core/schema/schema-source.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";

/** Parses CREATE statements into schema objects. They come from no file, so their `source` is empty. @throws CliError */
export function objectsOf(statements: readonly string[]): readonly SchemaObject[] {
  const split = splitSchema(statements.map((text) => ({ name: "", text })));
  if (!split.ok) throw new CliError(exitCodes.schemaRefused, split.refusal.why);
  return split.objects;
}

/** A node's statements, except those of the service catalog. */
export function ownStatements(statements: readonly string[]): string[] {
  const named = statements.map((sql) => ({ name: objectsOf([sql])[0]?.name ?? "", sql }));
  return withoutCatalog(named).map(({ sql }) => sql);
}

export function sameName(a: string, b: string): boolean {
  return foldCase(a) === foldCase(b);
}
