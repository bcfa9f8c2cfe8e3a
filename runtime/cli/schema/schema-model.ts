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

let catalogNames: ReadonlySet<string> | undefined;
const namesOfCatalog = () =>
  (catalogNames ??= new Set(objectsOf([catalogSchema.text]).map(({ name }) => name)));

export const isOfCatalog = (object?: { readonly name: string }): boolean =>
  namesOfCatalog().has(object?.name ?? "");

/** Leaves out the service catalogue. Unless all its objects are there, such names are the user's. */
export function withoutCatalog<T extends { readonly name: string }>(
  objects: readonly T[],
): readonly T[] {
  // Release 0.3.0 lacks this table.
  const names = new Set(["catalog_distances", ...objects.map(({ name }) => name)]);
  return names.isSupersetOf(namesOfCatalog())
    ? objects.filter((one) => !isOfCatalog(one))
    : objects;
}

export function sameName(a: string, b: string): boolean {
  return foldCase(a) === foldCase(b);
}
