/**
 * Builds SQL that counts the rows and bytes that a live query reads. SQLite cannot be interrupted, so the counting functions stop
 * a run by throwing when it exceeds its budget.
 */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../../core/sql/quoting.ts";
import { type Edit, edited } from "../../../../../core/sql/sql-edits.ts";
import { eachVariable } from "../../../../../core/sql/sql-text.ts";
import type { Overlay } from "../../../readers/overlay.ts";
import { overlaidRows } from "../../../readers/overlaid-rows.ts";
import type { LiveTable } from "../queries/live-schema.ts";

/** The SQL function that is called for each row visited. */
export const visitFunction = "patina_visit";
/** The SQL function that is given the length of a value before any other function gets the value. */
export const widthFunction = "patina_width";

/** A function takes no longer for a value below this size than the visit of its row, which is counted anyway. */
const shortBytes = 128;

/** A query for the table's rows that meet the terms. SQLite checks these before those of an enclosing query. */
export function countedRows(
  { name, keyColumns, hasRowid }: LiveTable,
  terms: readonly string[],
  overlay: Overlay | null,
): string {
  // The argument is in every index, so SQLite calls the function before it reads the table's row.
  const ofKey = `${visitFunction}(${quoteName(keyColumns[0] ?? "")})`;
  const ofAdded = `${visitFunction}(_rowid_)`;
  const ofStored = hasRowid ? ofAdded : ofKey;
  const overlaid = overlay?.tables.find((table) => table.name === foldCase(name));
  if (overlaid === undefined)
    return `SELECT * FROM main.${quoteName(name)} WHERE ${[ofStored, ...terms].join(" AND ")}`;
  const rows = overlaidRows(overlaid, { ofStored, ofAdded }, terms);
  // On the right of a LEFT JOIN, SQLite stores the rows of a UNION ALL and reads them again.
  return overlaid.inPlace === undefined ? `SELECT * FROM (${rows}) WHERE ${ofKey}` : rows;
}

/** The conditions that select the key `patina_0`, `patina_1`… They use IS, because a GROUP BY key may contain NULL. */
export function keyTerms(columns: readonly string[]): string[] {
  return columns.map((column, i) => `${quoteName(column)} IS @patina_${i}`);
}

/** Counts the bytes of these columns. SQLite knows a value's length without reading it. */
export function widthTerms(columns: readonly string[]): string[] {
  return columns.map((column) => {
    const bytes = `octet_length(${quoteName(column)})`;
    return `iif(${bytes} >= ${shortBytes}, ${widthFunction}(${bytes}), 1)`;
  });
}

/** The value of the expression, after its bytes have been counted. */
export function countedValue(sql: string): string {
  return `iif(${widthFunction}(octet_length(${sql})), ${sql}, NULL)`;
}

/**
 * Hides the variables from SQLite's planner. It would otherwise prepare many statements again for each new value
 * (sqlite.org/c3ref/prepare.html), which takes far longer than a lookup by key.
 */
export function plannedOnce(sql: string): string {
  const edits: Edit[] = [];
  eachVariable(sql, (text, at) => edits.push({ at, end: at + text.length, text: `(+${text})` }));
  return edited(sql, edits);
}
