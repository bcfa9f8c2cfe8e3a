/** Removes duplicates for DISTINCT and set operations. SQLite compares values as text, whereas equal values may be spelled differently. */
import { keepsSpelling } from "../../../../base/sqlite/pg-values/equality.ts";
import { keyOf } from "../operators.ts";
import { unsupported } from "../tree.ts";
import { type Expr, shown } from "../typed.ts";

/** For the places in which SQLite compares the values themselves. */
export function distinctKey(value: Expr): string {
  if (value.type === "bpchar") return `(${value.sql} COLLATE RTRIM)`;
  if (value.type.startsWith("jsonb") || keyOf(value, "equality") === value.sql) return value.sql;
  throw unsupported(`DISTINCT on type ${value.ignoresCase ? "citext" : shown(value.type)}`);
}

/** Equal values of these types can differ as text: `1 day` and `24:00:00`, `[1]` and `[1.0]`, or `É` and `é` in `citext`. */
export const hasSpellings = ({ type, ignoresCase }: Expr): boolean =>
  keepsSpelling(type) || ignoresCase === true;

/** The key for DISTINCT or a set operation. Equal values with different spellings survive it, and are merged by grouping. */
export const roughKey = (value: Expr): string =>
  hasSpellings(value) ? value.sql : distinctKey(value);

function groupBy(values: readonly Expr[]): string {
  const keys = values.map(({ type, ignoresCase }, i) =>
    keyOf({ sql: `c${i}`, type, ignoresCase }, "equality"),
  );
  return `GROUP BY ${keys.join(", ")}`;
}

export function regrouped(sql: string, values: readonly Expr[]): string {
  return values.some(hasSpellings) ? `SELECT * FROM (${sql}) ${groupBy(values)}` : sql;
}

/** @param operator UNION, INTERSECT or EXCEPT */
export function combined(
  left: string,
  operator: string,
  right: string,
  values: readonly Expr[],
): string {
  if (operator === "UNION" || !values.some(hasSpellings))
    return regrouped(`${left} ${operator} ${right}`, values);
  const sides = `SELECT *, 0 AS is_right FROM (${left}) UNION ALL SELECT *, 1 FROM (${right})`;
  const columns = values.map((_, i) => `c${i}`).join(", ");
  // With a single min(), SQLite takes the other columns from the row that has the minimum, and so from the left query.
  const isKept = `min(is_right) = 0 AND sum(is_right) ${operator === "EXCEPT" ? "=" : ">"} 0`;
  return `SELECT ${columns} FROM (${sides}) ${groupBy(values)} HAVING ${isKept}`;
}
