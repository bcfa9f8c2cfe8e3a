/**
 * Creates Patina's internal tables and views, such as `patina_conflicts`, if a user's views or triggers read them. A node
 * otherwise creates these late or on demand, and whether a schema is valid must not depend on the node's past.
 */
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import type { Engine } from "../database/engine.ts";
import { asideNameOf } from "../tables/table-plan.ts";
import { uniqueIndexesOf } from "../tables/unique-index.ts";
import { keepAside } from "./aside-schema.ts";
import { hasAside, leaveRowids, makeConflictsView } from "./aside-tables.ts";

/** The case-folded names that views and triggers mention, and that the schema itself does not define. */
export function undeclaredNames(objects: readonly SchemaObject[]): Set<string> {
  const names = new Set<string>();
  for (const { kind, tokens } of objects) {
    if (kind !== "view" && kind !== "trigger") continue;
    for (const token of tokens) if ("name" in token) names.add(foldCase(token.name));
  }
  for (const { name } of objects) names.delete(foldCase(name));
  return names;
}

/** Call once the tables have their new form. @param names from `undeclaredNames` */
export function provideReadable(
  engine: Engine,
  schemas: readonly TableSchema[],
  names: ReadonlySet<string>,
): void {
  const { db } = engine;
  for (const schema of schemas) {
    if (!names.has(foldCase(asideNameOf(schema.name))) || hasAside(db, schema)) continue;
    leaveRowids(engine, schema);
    keepAside(db, schema, uniqueIndexesOf(db, schema));
  }
  if (names.has("patina_conflicts")) makeConflictsView(db, schemas);
}
