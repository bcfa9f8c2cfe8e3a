/** Derives a live query's sort keys, so that a changed row can be put in its place without running the whole query again. */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { sortedTerm } from "../../../../../core/sql/outline-create.ts";
import { isPunctuation, isWord } from "../../../../../core/sql/quoting.ts";
import { keywordAt, textOf, type Tokens, unwrapped } from "../../../../../core/sql/token-lists.ts";
import type { Origin, QueryShape, Select } from "./query-shape.ts";
import { resolve } from "./scope.ts";

export interface SortTerm {
  /** The index of the sort column in the keyed query's rows. */
  readonly column: number;
  readonly isDescending: boolean;
  /** Whether NULL counts as the largest value, and not as the smallest. */
  readonly isNullLargest: boolean;
}

export type Sorting =
  | {
      readonly terms: readonly SortTerm[];
      /** The sort expressions that must be selected as further columns. */
      readonly more: readonly Tokens[];
    }
  /** The term whose order only SQLite knows. */
  | { readonly obstacle: string };

/** @param names those of the result columns. */
export function sortingOf(shape: QueryShape, names: readonly string[]): Sorting {
  const { outline, selects, text } = shape.query;
  const [select] = selects as [Select];
  const terms: SortTerm[] = [];
  const more: Tokens[] = [];
  // Without ORDER BY, SQLite returns groups in the order of their values, although it does not promise that.
  const isImplied = outline.order.length === 0;
  for (const written of isImplied ? select.outline.groups : outline.order) {
    const hasNulls = keywordAt(written, written.length - 2) === "NULLS";
    const { value, isDescending } = sortedTerm(hasNulls ? written.slice(0, -2) : written);
    const column = columnOf(value, names);
    const origin = column === -1 ? originIn(select, value) : select.results[column ?? -1]?.origin;
    // A further column would change which rows are distinct.
    const isAmbiguous = column === null || (column < 0 && select.outline.isDistinct);
    if (isAmbiguous || mayBeCollated(shape, origin ?? null)) {
      if (isImplied) break;
      const why = isAmbiguous ? "is not clearly one of its columns" : "may have a collation";
      return { obstacle: `ORDER BY ${textOf(text, written)}, which ${why}` };
    }
    const isNullLargest = hasNulls && isWord(written.at(-1), "LAST") !== isDescending;
    const position = column < 0 ? names.length + more.push(value) - 1 : column;
    terms.push({ column: position, isDescending, isNullLargest });
  }
  return { terms, more };
}

function originIn({ items }: Select, value: Tokens): Origin | null {
  const empty = { aliases: new Set<string>(), subqueries: new Map(), parameters: {}, outer: null };
  return resolve({ items, ...empty }, value)?.column.origin ?? null;
}

/** @param origin null for an expression, which may have the collation of any column in it. */
function mayBeCollated({ words, uses }: QueryShape, origin: Origin | null): boolean {
  if (origin !== null) return origin.column.collation !== null;
  const columns = uses.flatMap(({ table }) => table.columns);
  return (
    words.has("collate") ||
    columns.some(({ name, collation }) => collation !== null && words.has(foldCase(name)))
  );
}

/**
 * Finds the result column that a term means by its number or name; -1 if the term is an expression, null if ambiguous
 * or unsupported. SQLite sees through parentheses, and through the signs of an integer.
 */
function columnOf(term: Tokens, columns: readonly string[]): number | null {
  const bare = unwrapped(term);
  let unsigned = bare;
  while (isPunctuation(unsigned[0], "+") || isPunctuation(unsigned[0], "-"))
    unsigned = unwrapped(unsigned.slice(1));
  const [token] = unsigned;
  if (token === undefined || unsigned.length > 1) return -1;
  if (token.kind === "number") {
    const column = Number(token.text) - 1;
    return bare.length === 1 && /^\d+$/.test(token.text) && column in columns ? column : null;
  }
  if (token.kind !== "name" || isWord(token, "NULL")) return null;
  if (bare.length > 1) return -1;
  const name = foldCase(token.name);
  const found = columns.flatMap((column, i) => (foldCase(column) === name ? [i] : []));
  return found.length > 1 ? null : (found[0] ?? -1);
}
