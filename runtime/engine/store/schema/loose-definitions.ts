/**
 * Identifies the parts of a table's definition that can change in place, because they do not affect how rows are stored: CHECK
 * constraints, NOT NULL, the default, foreign keys, and a type with the same affinity.
 */
import { spellingOf } from "../../../../core/schema/schema-text.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { type ClauseKind, outlineDefinition } from "../../../../core/sql/outline-table.ts";

/** Which parts of a column's definition must not change. */
export interface Kept {
  readonly type: boolean;
  readonly notNull: boolean;
  readonly references: boolean;
}

/**
 * The part of a column's definition that must not change, in a normalised form. The name and the merge policy are
 * compared elsewhere.
 */
export function essenceOf(sql: string, keeps: Kept): string {
  const { tokens, type, clauses } = outlineDefinition(wordsOf(sql));
  if (clauses.some(({ kind }) => kind === "AS")) return spellingOf(sql, tokens.slice(1));
  const kept = clauses.flatMap((clause) => {
    const { kind } = clause;
    if (kind === "CHECK" || (kind === "REFERENCES" && !keeps.references)) return [];
    if (kind !== "DEFAULT" && (kind !== "NOT NULL" || keeps.notNull)) return clause.tokens;
    // The constraint's name is kept, because it may name the column's sequence.
    return clause.name === undefined ? [] : clause.tokens.slice(0, 2);
  });
  return spellingOf(sql, [...(keeps.type ? type : []), ...kept]);
}

/** A string that is equal for table constraints that are spelled differently but mean the same. */
export function essenceOfConstraint(sql: string): string {
  return spellingOf(sql, wordsOf(sql));
}

/** Whether a table constraint is a CHECK, and nothing else. */
export function isCheck(sql: string): boolean {
  return hasOnly(sql, "CHECK");
}

/** Whether a table constraint is a foreign key, and nothing else. */
export function isForeignKey(sql: string): boolean {
  return hasOnly(sql, "FOREIGN");
}

/** Checks every clause, because SQLite needs no comma between table constraints, so one definition may hold several. */
function hasOnly(sql: string, kind: ClauseKind): boolean {
  const { column, clauses } = outlineDefinition(wordsOf(sql));
  return column === null && clauses.every((clause) => clause.kind === kind);
}
