/** Finds misspelt merge policies in a user's schema files. Those already in the database remain allowed. */
import { misspeltPolicies } from "../../../../core/schema/misspelt-policy.ts";
import type { SchemaObject, SchemaRefusal } from "../../../../core/schema/schema-source.ts";
import { SchemaRefusedError } from "./schema-refusal.ts";

export class MisspeltPolicyError extends SchemaRefusedError {}

/** @param stored the database's statements */
export function misspeltIn(
  objects: readonly SchemaObject[],
  stored: readonly string[],
): (SchemaRefusal & { readonly isNew: boolean })[] {
  const plain = (text: string): string => text.toUpperCase().replace(/\s+/g, " ");
  const found = objects
    .filter(({ kind, local }) => kind === "table" && !local)
    .flatMap((object) => misspeltPolicies(object.sql).map((one) => ({ ...object, ...one })));
  if (found.length === 0) return [];
  const known = new Set(stored.flatMap(misspeltPolicies).map(({ text }) => plain(text)));
  return found.map(({ sql, source, line, text, why, at }) => ({
    source,
    line: line + sql.slice(0, at).split("\n").length - 1,
    why,
    isNew: !known.has(plain(text)),
  }));
}

/** @throws MisspeltPolicyError */
export function refuseMisspelt(stored: readonly string[], objects: readonly SchemaObject[]): void {
  const first = misspeltIn(objects, stored).find(({ isNew }) => isNew);
  if (first === undefined) return;
  const { source, line, why } = first;
  throw new MisspeltPolicyError({ source, line, why });
}
