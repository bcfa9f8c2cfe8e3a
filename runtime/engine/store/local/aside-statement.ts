/** Rewrites an UPDATE, DELETE or upsert of a table to run on that table's aside rows. */
import { isPunctuation, isWord, quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { mainVerb } from "../tables/keyless-insert.ts";
import {
  conflictAt,
  type InsertConflict,
  insertConflict,
  type OnConflict,
} from "../../../base/sqlite/text/insert-conflict.ts";
import { type Edit, edited } from "../../../../core/sql/sql-edits.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";

export interface AsideStatement {
  readonly plan: TablePlan;
  /** The rewritten statement; null if the statement changes no aside rows. */
  readonly sql: string | null;
  readonly onConflict: OnConflict;
  /** The conflict clauses of an INSERT; otherwise null. */
  readonly insert: InsertConflict | null;
}

/** @param tokens the tokens of `sql`, without directives. @returns null if the statement cannot affect aside rows. */
export function asideStatement(
  sql: string,
  tokens: readonly Token[],
  find: (table: string) => TablePlan | undefined,
): AsideStatement | null {
  const verb = mainVerb(tokens);
  const deletes = isWord(tokens[verb], "DELETE");
  const inserts = isWord(tokens[verb], "INSERT") || isWord(tokens[verb], "REPLACE");
  if (!deletes && !inserts && !isWord(tokens[verb], "UPDATE")) return null;
  const hasOr = !deletes && isWord(tokens[verb + 1], "OR");
  const from = verb + (hasOr ? 3 : 1) + (deletes || inserts ? 1 : 0);
  const at = isPunctuation(tokens[from + 1], ".") ? from + 2 : from;
  const [first, table] = [tokens[from], tokens[at]];
  if (first === undefined || (table?.kind !== "name" && table?.kind !== "string")) return null;
  const plan = find(foldCase(table.name));
  if (plan === undefined || !plan.hasAside) return null;
  const insert = inserts ? insertConflict(tokens, verb) : null;
  if (insert?.upserts === false) return { plan, sql: null, onConflict: orOf(insert), insert };
  const hasAlias = isWord(tokens[at + 1], "AS");
  const alias = hasAlias ? "" : ` AS ${quoteName(plan.schema.name)}`;
  const name = `main.${quoteName(asideNameOf(plan.schema.name))}${alias}`;
  const edits: Edit[] = [{ at: first.at, end: table.end, text: name }];
  // Drop index hints: the aside table has its own indexes.
  const hint = at + (hasAlias ? 3 : 1);
  const length = isWord(tokens[hint], "INDEXED") ? 3 : isWord(tokens[hint], "NOT") ? 2 : 0;
  const last = tokens[hint + length - 1];
  if (length > 0 && last !== undefined) {
    edits.push({ at: (tokens[hint] as Token).at, end: last.end, text: "" });
  }
  const onConflict = insert === null ? conflictAt(tokens, verb + 1) : orOf(insert);
  return { plan, sql: edited(sql, edits), onConflict, insert };
}

function orOf({ or, ignores }: InsertConflict): OnConflict {
  return ignores ? "ignore" : or;
}
