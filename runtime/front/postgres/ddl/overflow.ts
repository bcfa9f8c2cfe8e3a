/** Makes a schema's expression fail if its result does not fit its type. SQLite would go on with a wider number. */
import { marked, withoutGuards } from "../marked-expressions.ts";

/** SQLite's one way to fail with "integer overflow" (sqlite.org/lang_corefunc.html#abs). */
const overflow = "abs(-9223372036854775807 - 1)";

/** Adds a range check (a guard). `isOutside` builds it from `sql` without inner guards, which would double the text per level. */
function guarded(sql: string, isOutside: (value: string) => string): string {
  const test = isOutside(withoutGuards(sql));
  // Older versions of SQLite parse only about 100 levels of parentheses.
  const declared = sql.startsWith("(") ? sql : `(${sql})`;
  return marked({ kind: "guarded" }, `${declared} + CASE WHEN ${test} THEN ${overflow} ELSE 0 END`);
}

export function withinBits(sql: string, bits: number): string {
  // SQLite turns to floating point where 64 bits end.
  if (bits === 64)
    return guarded(sql, (value) => `typeof(${value}) = 'real' AND abs(${value}) > 9e18`);
  const limit = 2 ** (bits - 1);
  return guarded(sql, (value) => `${value} NOT BETWEEN ${-limit} AND ${limit - 1}`);
}

/** @param digits how many there may be before the point */
export const withinDigits = (sql: string, digits: number): string =>
  guarded(sql, (value) => `abs(${value}) >= 1e${digits}`);
