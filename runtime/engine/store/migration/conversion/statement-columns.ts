/** Finds the ids of the columns that a migration's statement assigns and reads. A name that may be a column counts as one. */
import { definedBy } from "./conversions.ts";
import { idOf, type TableSchema } from "../../../../../core/crdt/schema.ts";
import { findClause, keywordAt, stepOver, wordsOf } from "../../../../../core/sql/token-lists.ts";
import type { Token } from "../../../../../core/sql/sql-tokens.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { isPunctuation } from "../../../../../core/sql/quoting.ts";
import { generatedColumns } from "../copy-rows.ts";
import { outlineUpdates, outlineWrite, whereIn } from "../../../../../core/sql/outline-write.ts";
import { callAt } from "../../../../../core/sql/outline-expression.ts";

export interface StatementColumns {
  readonly assigned: readonly string[];
  readonly read: readonly string[];
  /** Whether the statement has a WHERE condition, apart from the one by which a front end locks rows. */
  readonly hasWhere: boolean;
  readonly isDelete: boolean;
}

/** @param definition the table's CREATE TABLE */
export function statementColumns(sql: string, definition: string): StatementColumns {
  const { columns } = definedBy(definition) as TableSchema;
  const tokens = wordsOf(sql);
  const [update] = outlineUpdates(outlineWrite(tokens));
  const assignments = update?.assignments ?? [];
  const isPlainUpdate = keywordAt(tokens, 0) === "UPDATE";
  const expressions = isPlainUpdate
    ? [
        ...assignments.flatMap(({ value }) => value),
        ...tokens.slice(findClause(tokens, 0, "FROM", "WHERE")),
      ]
    : tokens;
  const namesOf = (list: Iterable<Token>): Set<string> =>
    new Set([...list].flatMap((token) => (token.kind === "name" ? foldCase(token.name) : [])));
  const assigned = new Set(assignments.map(({ column }) => foldCase(column)));
  const read = namesOf(expressions);
  const isStar = (token: Token, at: number): boolean =>
    isPunctuation(token, "*") &&
    (isPunctuation(tokens[at + 1], ",") || keywordAt(tokens, at + 1) === "FROM");
  const generated = [...generatedColumns(definition).values()];
  const readsAll = tokens.some(isStar) || generated.some((name) => read.has(foldCase(name)));
  const where = whereIn(tokens);
  return {
    assigned: columns.filter(({ name }) => assigned.has(foldCase(name))).map(idOf),
    read: columns.filter(({ name }) => readsAll || read.has(foldCase(name))).map(idOf),
    isDelete: keywordAt(tokens, 0) === "DELETE",
    hasWhere: where.length > (callAt(where, 0) === "PG_MAY_CHOOSE" ? stepOver(where, 1) : 0),
  };
}
