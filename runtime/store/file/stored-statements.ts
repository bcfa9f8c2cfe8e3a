/** A database's schema, as the statements that recreate it. */
import type { Statement } from "./db.ts";
import { type SchemaObject, splitSchema } from "../sql/schema-source.ts";

const order = ["table", "index", "virtual", "view", "trigger"];

export function storedStatements(db: { prepare(sql: string): unknown }): string[] {
  const select = db.prepare(
    "SELECT kind, sql FROM patina_object WHERE sql <> '' AND name NOT GLOB 'patina_*' ORDER BY n",
  ) as Statement;
  const objects = select.all() as { readonly kind: string; readonly sql: string }[];
  objects.sort((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind));
  return objects.map(({ sql }) => sql);
}

export function storedSchema(db: { prepare(sql: string): unknown }): readonly SchemaObject[] {
  const split = splitSchema(storedStatements(db).map((text, i) => ({ name: `stored ${i}`, text })));
  return split.ok ? split.objects : [];
}
