/**
 * Adds NOT NULL to primary key columns where the schema file omits it. Patina assumes that a key column with a default is never
 * NULL (`parse-schema.ts`), but SQLite allows NULL there unless the statement says otherwise.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { edited } from "../../../../core/sql/sql-edits.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineDefinition } from "../../../../core/sql/outline-table.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { definitionsOf } from "./schema-diff.ts";

/** The table's statement, with NOT NULL added to its key columns. */
export function withKeysNotNull(
  object: Pick<SchemaObject, "sql" | "tokens">,
  schema: TableSchema,
): string {
  const edits = definitionsOf(object).definitions.flatMap(({ column, at, sql }) => {
    const end = at + sql.length;
    const isOpen = column !== null && isKey(schema, column) && !saysNotNull(sql);
    return isOpen ? [{ at: end, end, text: " NOT NULL" }] : [];
  });
  return edited(object.sql, edits);
}

/** Like `withKeysNotNull`, for the definition of one column. */
export function withKeyNotNull(definition: string, schema: TableSchema, column: string): string {
  const isOpen = isKey(schema, column) && !saysNotNull(definition);
  return isOpen ? `${definition} NOT NULL` : definition;
}

/** Whether this is a key column in which SQLite would allow NULL. */
function isKey(
  { columns, keyColumns, strict, withoutRowid, rowidKey }: TableSchema,
  column: string,
): boolean {
  if (strict || withoutRowid || rowidKey) return false;
  return keyColumns.some((i) => foldCase(columns[i]?.name ?? "") === foldCase(column));
}

function saysNotNull(definition: string): boolean {
  return outlineDefinition(wordsOf(definition)).clauses.some(({ kind }) => kind === "NOT NULL");
}
