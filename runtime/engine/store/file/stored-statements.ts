/** A database's schema, as the statements that recreate it. */
import { takeApart } from "../../../../core/schema/schema-text.ts";
import type { Statement } from "../../../base/sqlite/db.ts";
import { type SchemaObject, storedObjects } from "../../../../core/schema/schema-source.ts";

const order = ["table", "index", "virtual", "view", "trigger"];

export function storedStatements(db: { prepare(sql: string): unknown }): string[] {
  const select = db.prepare(
    "SELECT kind, local, sql FROM patina_object WHERE sql <> '' AND name NOT GLOB 'patina_*' ORDER BY n",
  ) as Statement;
  const objects = select.all() as { kind: string; local: number; sql: string }[];
  objects.sort((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind));
  return objects.map(({ kind, local, sql }) => {
    // The `patina: local` comment may have come before the statement, and so be missing from its stored text.
    const lacksMarker = kind === "table" && local === 1 && !takeApart(sql).local;
    return lacksMarker ? sql.replace(/^CREATE(\s+TABLE\b)?/i, "$& /* patina: local */") : sql;
  });
}

/** One schema change asks for the same schema dozens of times. */
let last: { readonly key: string; readonly objects: readonly SchemaObject[] } | null = null;

export function storedSchema(db: { prepare(sql: string): unknown }): readonly SchemaObject[] {
  const statements = storedStatements(db);
  const key = JSON.stringify(statements);
  if (last?.key !== key) last = { key, objects: storedObjects(statements) };
  return last.objects;
}
