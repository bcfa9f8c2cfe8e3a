/** Reads from an INSERT's tokens what it does with a row whose key or unique values are already taken. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { outlineInsert, type WriteOutline } from "../../../../core/sql/outline-write.ts";
import { sortedTerm } from "../../../../core/sql/outline-create.ts";

/** What the OR clause says to do with a row that breaks a constraint. */
export type OnConflict = "abort" | "ignore" | "replace";

export interface InsertConflict {
  readonly or: OnConflict;
  /** Whether the INSERT has an ON CONFLICT … DO clause. */
  readonly upserts: boolean;
  /** Whether a row that breaks any constraint is skipped. */
  readonly ignores: boolean;
  /** The folded column names in ON CONFLICT (…) DO NOTHING; empty if there is no such clause. */
  readonly ignoresFor: readonly string[];
}

export function insertConflict(write: WriteOutline): InsertConflict {
  const or = onConflictOf(write);
  const [first] = outlineInsert(write).upserts;
  if (first === undefined) return { or, upserts: false, ignores: or === "ignore", ignoresFor: [] };
  const columns = first.target.flatMap((term) => sortedTerm(term).column ?? []).map(foldCase);
  const skips = !first.updates && !first.isPartial && columns.length === first.target.length;
  return {
    or,
    upserts: true,
    ignores: skips && columns.length === 0,
    ignoresFor: skips ? columns : [],
  };
}

export function onConflictOf({ or }: WriteOutline): OnConflict {
  return or === "IGNORE" ? "ignore" : or === "REPLACE" ? "replace" : "abort";
}
