/**
 * Builds SQL that searches a case-insensitive index as PostgreSQL would. SQLite's indexes ignore the case of ASCII letters only,
 * whereas PostgreSQL ignores the case of all Unicode letters.
 */
import type { Folding } from "../pg-values/letter-case.ts";

/**
 * A statement that ends with this comment asks that unique indexes compare as PostgreSQL's do, and so ignore the case of all Unicode
 * letters. On an index or column, the comment asks the same for every statement.
 */
export const unicodeCaseMark = "/* Unicode case */";

/** The search follows this many characters in the index, and compares the rest of each entry that it finds. */
const maxPrefix = 100;

export interface FoldedIndex {
  /** The table, with its alias if any. */
  readonly from: string;
  /** The indexed `lower(…)` or `upper(…)`, or a column with the collation NOCASE. */
  readonly term: string;
  readonly folding: Folding;
  /** What else SQLite needs to know to use the index. */
  readonly conditions: readonly string[];
}

/**
 * Builds the search. A text has exponentially many spellings in upper and lower case, so the query extends a prefix by one letter
 * at a time, and goes on only with the prefixes that some entry of the index begins with.
 * @param values a query for the texts to look for
 * @param further conditions on the rows that are found
 * @returns a query for the indexed term of each row that matches one of the texts
 */
export function sameInAnyCase(
  { from, term, folding, conditions }: FoldedIndex,
  values: string,
  further: readonly string[] = [],
): string {
  const [wanted, prefix] = ['"#prefixes"."#wanted"', '"#prefixes"."#prefix"'];
  const head = `substr(${wanted}, 1, ${maxPrefix})`;
  const last = "char(0x10ffff)";
  const longer = `${prefix} || "#next".value`;
  const begun = [...conditions, `${term} BETWEEN ${longer} AND ${longer} || ${last}`];
  const equal = [
    `length(${prefix}) = length(${head})`,
    ...conditions,
    `${term} BETWEEN ${prefix} AND ${prefix} || iif(${head} = ${wanted}, '', ${last})`,
    `pg_${folding}(${term}) = pg_${folding}(${wanted})`,
    ...further,
  ];
  return `WITH RECURSIVE "#values" (c0) AS (${values}), "#prefixes" ("#wanted", "#prefix") AS (
    SELECT c0, '' FROM "#values" WHERE typeof(c0) = 'text'
    UNION ALL
    SELECT ${wanted}, ${longer}
    FROM "#prefixes", json_each(pg_next_spellings(${head}, length(${prefix}), '${folding}')) AS "#next"
    WHERE EXISTS (SELECT 1 FROM ${from} WHERE ${begun.join(" AND ")})
  ) SELECT ${term} FROM "#prefixes" CROSS JOIN ${from} WHERE ${equal.join(" AND ")}`;
}
