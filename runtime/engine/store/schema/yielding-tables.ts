/** Lets a user's object take the name of a built-in table, if that table is marked as replaceable (`yieldsName`). */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
  yieldsName,
} from "../../../../core/schema/schema-source.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { storedSchema } from "../file/stored-statements.ts";

export function yieldsTo(table: SchemaObject, others: readonly SchemaObject[]): boolean {
  return (
    yieldsName(table) &&
    others.some((other) => foldCase(other.name) === table.name && !yieldsName(other))
  );
}

/** Drops the built-in tables whose names these sources take. Call in the transaction that applies them. */
export function dropYielding(db: Db, sources: readonly SchemaSource[]): void {
  for (const table of storedSchema(db).filter(yieldsName)) {
    const split = splitSchema(sources);
    if (!split.ok || !yieldsTo(table, split.objects)) continue;
    db.exec(`DROP TABLE ${quoteName(table.name)}`);
    db.prepare("DELETE FROM patina_object WHERE name = ?").run(table.name);
  }
}
