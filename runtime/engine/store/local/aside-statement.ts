/** Rewrites an UPDATE, DELETE or upsert of a table to run on its aside rows, which a conflict keeps in a separate table. */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import {
  insertConflict,
  type InsertConflict,
  type OnConflict,
  onConflictOf,
} from "../../../base/sqlite/text/insert-conflict.ts";
import { edited, replacing } from "../../../../core/sql/sql-edits.ts";
import type { WriteOutline } from "../../../../core/sql/outline-write.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";

export interface AsideStatement {
  readonly plan: TablePlan;
  /** The rewritten statement; null if the statement changes no aside rows. */
  readonly sql: string | null;
  readonly onConflict: OnConflict;
  /** The conflict clauses of an INSERT; otherwise null. */
  readonly insert: InsertConflict | null;
}

/** @returns null if the statement cannot affect aside rows. */
export function asideStatement(
  sql: string,
  write: WriteOutline | null,
  find: (table: string) => TablePlan | undefined,
): AsideStatement | null {
  if (write === null) return null;
  const plan = find(foldCase(write.table));
  if (plan === undefined || !plan.hasAside) return null;
  const insert = write.verb === "INSERT" ? insertConflict(write) : null;
  if (insert?.upserts === false) return { plan, sql: null, onConflict: orOf(insert), insert };
  const alias = write.hasAlias ? "" : ` AS ${quoteName(plan.schema.name)}`;
  const name = `main.${quoteName(asideNameOf(plan.schema.name))}${alias}`;
  const edits = [replacing(write.target, name)];
  // Drop index hints: the aside table has its own indexes.
  if (write.hint.length > 0) edits.push(replacing(write.hint, ""));
  const onConflict = insert === null ? onConflictOf(write) : orOf(insert);
  return { plan, sql: edited(sql, edits), onConflict, insert };
}

function orOf({ or, ignores }: InsertConflict): OnConflict {
  return ignores ? "ignore" : or;
}
