/**
 * Sets and drops a column's NOT NULL and default. Another node may have written NULLs that this one has not seen yet, and under
 * SQLite's NOT NULL ("strict" here) the merge would turn them into 0 or ''. So an existing table gets that clause only with a
 * constant default, which stays in the schema even if the client drops it. Otherwise a CHECK takes the place of NOT NULL.
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { constantOf } from "../../../engine/store/schema/expression-defaults.ts";
import { droppedDefault, notNullPrefix } from "../schema-marks.ts";
import type { Clauses } from "./clauses.ts";
import { identifier } from "./column-types.ts";
import type { Draft } from "./draft.ts";

const isStrict = (clauses: Clauses): boolean => /^NOT/i.test(clauses.find("NULL")?.sql ?? "");

export const isNotNull = (clauses: Clauses): boolean =>
  isStrict(clauses) || clauses.all.some(({ name }) => name.includes(notNullPrefix));

/** The expression of the default, even of a dropped one. */
export const defaultOf = (clauses: Clauses): string =>
  clauses
    .find("DEFAULT")
    ?.sql.replace(droppedDefault, "")
    .replace(/^DEFAULT/i, "")
    .trim() ?? "NULL";

export const hasConstantDefault = (clauses: Clauses): boolean =>
  (constantOf(defaultOf(clauses)) ?? null) !== null;

export function dropNotNull(clauses: Clauses): void {
  // The clause may name the column's sequence.
  const name = clauses.find("NULL")?.name;
  clauses.set("NULL", name ? "NULL" : null, name);
  clauses.all = clauses.all.filter(
    (one) => !one.name.includes(notNullPrefix) && !one.sql.startsWith(droppedDefault),
  );
}

export function setNotNull(draft: Draft, table: string, column: string, isKey = false): void {
  if ((isKey ? isStrict : isNotNull)(draft.column(table, column))) return;
  const message = `column "${column}" of relation "${table}" contains null values`;
  draft.refuseRows(table, `WHERE ${quoteName(column)} IS NULL`, "23502", message);
  draft.editColumn(table, column, (clauses) => {
    dropNotNull(clauses);
    if (isKey || draft.isNew(table) || hasConstantDefault(clauses))
      return clauses.set("NULL", "NOT NULL", clauses.find("NULL")?.name);
    const name = identifier(draft.freeName(notNullPrefix, [table, column], ""));
    return clauses.all.push({
      kind: "CHECK",
      name,
      sql: `CHECK (${identifier(column)} IS NOT NULL)`,
    });
  });
}

/** @param sql a DEFAULT clause; null drops it */
export function setDefault(draft: Draft, table: string, column: string, sql: string | null): void {
  const before = draft.column(table, column);
  const isNeeded = isStrict(before) && hasConstantDefault(before) && !draft.isNew(table);
  const kept = isNeeded ? `${droppedDefault} ${defaultOf(before)}` : null;
  draft.editColumn(table, column, (clauses) =>
    clauses.set("DEFAULT", sql === null || sql === "DEFAULT NULL" ? kept : sql),
  );
  if (!isNeeded || hasConstantDefault(draft.column(table, column))) return;
  draft.editColumn(table, column, dropNotNull);
  setNotNull(draft, table, column);
}
