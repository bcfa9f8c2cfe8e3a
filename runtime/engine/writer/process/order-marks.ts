/** Records in the cluster's schema which tables have their columns in another order than the operator's files declare (SC26). */
import type { SchemaObject, SchemaSource } from "../../../../core/schema/schema-source.ts";
import { namedColumnsMark, takeApart } from "../../../../core/schema/schema-text.ts";
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { storedSchema } from "../../store/file/stored-statements.ts";
import { idOfTable } from "../../store/migration/local-tables.ts";
import { rebuiltBy } from "../../store/schema/rebuilt.ts";
import { declaredIn } from "../../store/schema/schema-refusal.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { insertedColumns, keepsOrder } from "../../store/tables/column-order.ts";

/** The files, with `namedColumnsMark` in the statements of those tables. @throws SchemaRefusedError */
export function withOrderMarks(
  store: SqliteStore,
  files: readonly SchemaSource[],
): readonly SchemaSource[] {
  const before = storedSchema(store.engine.db);
  const after = declaredIn(store.cluster.settleNames(files));
  const present = new Map(tablesIn(before).map((table) => [keyOf(table), table.sql]));
  // A table with a new key is created as it is declared.
  const recreated = rebuiltBy(before, after).flatMap(({ to, columns }) => (columns ? [] : to.name));
  const reordered = tablesIn(after).flatMap((table) => {
    const was = present.get(keyOf(table)) ?? table.sql;
    const isAsDeclared = was === table.sql || keepsOrder(columnIds(was), columnIds(table.sql));
    return isAsDeclared || recreated.includes(table.name) ? [] : table.name;
  });
  if (reordered.length === 0) return files;
  const heads = declaredIn(files)
    .filter(({ name, sql }) => reordered.includes(name) && !takeApart(sql).namesColumns)
    .map(({ sql }) => sql.slice(0, wordsOf(sql).find((token) => isPunctuation(token, "("))?.at));
  return files.map((file) => {
    if (file.builtIn === true) return file;
    let { text } = file;
    for (const head of heads)
      text = text.replaceAll(`${head}(`, () => `${head}${namedColumnsMark} (`);
    return { ...file, text };
  });
}

const tablesIn = (objects: readonly SchemaObject[]): SchemaObject[] =>
  objects.filter(({ kind }) => kind === "table");

const keyOf = (table: SchemaObject): string => `${table.local} ${idOfTable(table)}`;

const columnIds = (sql: string): string[] =>
  insertedColumns(sql).map(({ column, was }) => was ?? column);
