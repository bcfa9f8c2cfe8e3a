/**
 * A primary key column with a default is never NULL (`parse-schema.ts`). SQLite allows NULL there unless the statement
 * says NOT NULL, so the database's statement adds it if the schema file's does not.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { edited } from "../../../../core/sql/sql-edits.ts";
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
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
  const tokens = tokenize(definition);
  let depth = 0;
  return tokens.some((token, i) => {
    if (isPunctuation(token, "(")) depth++;
    if (isPunctuation(token, ")")) depth--;
    return depth === 0 && isWord(token, "NOT") && isWord(tokens[i + 1], "NULL");
  });
}
