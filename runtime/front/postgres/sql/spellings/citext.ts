/**
 * Lets comparisons of `citext` use indexes. Such a column has SQLite's collation NOCASE, which ignores the case of ASCII letters
 * only, whereas translated comparisons ignore the case of all letters, as `lower` does.
 */
import { sameInAnyCase } from "../../../../base/sqlite/text/case-folding.ts";
import { isRepeatable } from "../time-indexes.ts";
import type { Expr } from "../typed.ts";
import { outlineExpression } from "../../../../../core/sql/outline-expression.ts";
import { nameOf, wordsOf } from "../../../../../core/sql/token-lists.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import type { Folding } from "../../../../base/sqlite/pg-values/letter-case.ts";
import type { Relation, RelationColumn } from "../relations.ts";

/** SQL whose values are equal, or ordered, as those of a `citext` or an array of them are. */
export function citextKey({ sql, type }: Expr, use: "equality" | "order"): string {
  if (type.endsWith("[]")) return `pg_array_key(${sql}, 'citext[]')`;
  if (use === "equality") return `pg_lower(${sql})`;
  // Only a table's column is sure to have the collation. COLLATE would also apply to the expressions around this one.
  return /^"[^"]+"\."[^"]+"$/.test(sql) ? sql : `lower(${sql})`;
}

/**
 * A further condition with which SQLite finds the rows by the column's index. It is true or NULL wherever the folded
 * comparison is.
 * @param values a query for what the column is compared with
 */
export function citextLookup({ sql, type, indexed, ignoresCase }: Expr, values: string): string[] {
  if (!ignoresCase || type !== "text" || indexed === undefined || !isRepeatable(values)) return [];
  const from = `${indexed.table} AS "#found"`;
  const term = `"#found".${indexed.name}`;
  const stored = sameInAnyCase({ from, term, folding: "lower", conditions: [] }, values);
  // The values themselves keep a NULL among them, and match a row that is not in the table yet.
  return [`${sql} IN (${stored} UNION ALL SELECT c0 FROM "#values")`];
}

interface KeyPart {
  readonly column: RelationColumn;
  readonly folding: Folding | null;
  /** Whether the index has a call of `lower` or `upper`, and not the column itself. */
  readonly isCall: boolean;
}

/** The unique indexes over all rows whose terms are columns, or `lower` or `upper` of one. */
export function foldedKeysOf({ columns, uniqueKeys, uniqueExpressions }: Relation): KeyPart[][] {
  const plain = (column: RelationColumn): KeyPart => {
    return { column, folding: column.ignoresCase ? "lower" : null, isCall: false };
  };
  const partOf = (term: string): KeyPart[] => {
    const { operator, operands } = outlineExpression(wordsOf(term));
    const name = operands[0]?.length === 1 ? nameOf(operands[0][0]) : null;
    const column = columns.find((one) => foldCase(one.name) === foldCase(name ?? ""));
    if (column === undefined || !/^(?:|LOWER\(\)|UPPER\(\))$/.test(operator)) return [];
    if (operator === "") return [plain(column)];
    return [{ column, folding: operator === "LOWER()" ? "lower" : "upper", isCall: true }];
  };
  const computed = uniqueExpressions.flatMap((terms) => {
    const parts = terms.flatMap(partOf);
    return parts.length === terms.length ? [parts] : [];
  });
  return [...uniqueKeys.map((key) => key.map(plain)), ...computed];
}
