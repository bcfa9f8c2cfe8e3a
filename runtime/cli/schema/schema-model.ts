import { foldCase } from "../../../core/schema/parse-schema.ts";
import { catalogSchema } from "../../engine/catalog/schema.ts";
import { type SchemaObject, splitSchema } from "../../../core/schema/schema-source.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";

/** They come from no file, so their `source` is empty. @throws CliError */
export function objectsOf(statements: readonly string[]): readonly SchemaObject[] {
  const split = splitSchema(statements.map((text) => ({ name: "", text })));
  if (!split.ok) throw new CliError(exitCodes.schemaRefused, split.refusal.why);
  return split.objects;
}

/** Leaves out the service catalogue. Unless all its objects are there, such names are the user's. */
export function withoutCatalog<T extends { readonly name: string }>(
  objects: readonly T[],
): readonly T[] {
  const own = new Set(objectsOf([catalogSchema.text]).map(({ name }) => name));
  const others = objects.filter(({ name }) => !own.has(name));
  return objects.length - others.length === own.size ? others : objects;
}

export function sameName(a: string, b: string): boolean {
  return foldCase(a) === foldCase(b);
}
