/**
 * Suspends constraints while DDL rewrites a table's rows. PostgreSQL checks the table only when the rewrite is complete, whereas
 * SQLite would check each new row against rows that are not rewritten yet, and would run the actions of foreign keys.
 */
import type { Constraint } from "../constraints.ts";
import type { Draft } from "./draft.ts";
import { constraintsOn } from "./drop.ts";
import { dropConstraint } from "./table-constraints.ts";

const isUnique = (one: Constraint): boolean =>
  one.kind === "index" ? one.unique : one.kind === "key" || one.kind === "pkey";

export const uniqueKeysOn = (draft: Draft, table: string, column: string): Constraint[] =>
  constraintsOn(draft, table, [column]).filter(isUnique);

/**
 * Runs `work` without these constraints and the foreign keys that rest on them. Then the schema is as it was before,
 * whatever `work` has done to it. It is up to the caller to check the rows.
 * @param constraints in the order of `Draft.constraints`
 */
export function withoutConstraints(
  draft: Draft,
  constraints: readonly Constraint[],
  work: () => void,
): void {
  const { objects } = draft;
  for (const one of constraints.toReversed()) dropConstraint(draft, one, true);
  work();
  draft.objects = objects;
  draft.unsent ??= new Set();
}
