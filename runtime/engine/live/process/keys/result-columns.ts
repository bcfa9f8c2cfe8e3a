/** Finds a live query's result columns and GROUP BY terms, and the table column that each comes from, for `read-query.ts`. */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { sortedTerm } from "../../../../../core/sql/outline-create.ts";
import type {
  QueryOutline,
  ResultColumn,
  SelectOutline,
} from "../../../../../core/sql/outline-select.ts";
import { isPunctuation, quoteName } from "../../../../../core/sql/quoting.ts";
import {
  keywordAt,
  nameOf,
  textOf,
  type Tokens,
  unwrapped,
} from "../../../../../core/sql/token-lists.ts";
import type { Column, Expression, Origin, Result, Select } from "./query-shape.ts";
import { opensQuery } from "./scan-expressions.ts";
import { originOf, resolve, type Scope } from "./scope.ts";

export function isStar({ value }: ResultColumn): boolean {
  return isPunctuation(value.at(-1), "*");
}

export function resultsOf({ results }: SelectOutline, scope: Scope, text: string): Result[] {
  return results.flatMap((written): Result[] => {
    if (isStar(written)) return expanded(written, scope);
    const { value, alias } = written;
    const name =
      alias ??
      resolve(scope, value)?.column.name ??
      sortedTerm(value).column ??
      textOf(text, value);
    return [{ name, written, ...expressionOf(scope, value, text) }];
  });
}

function expanded(written: ResultColumn, { items }: Scope): Result[] {
  const only = written.value.length === 1 ? null : foldCase(nameOf(written.value.at(-3)) ?? "");
  return items.flatMap((item) => {
    if (only !== null && foldCase(item.alias) !== only) return [];
    const shown = item.columns.filter(({ name, isHidden }) => {
      return isHidden !== true && (only !== null || !item.shared.has(foldCase(name)));
    });
    return shown.map((column) => ({
      name: column.name,
      written,
      sql: `${quoteName(item.alias)}.${quoteName(column.name)}`,
      origin: originOf({ item, column }),
    }));
  });
}

function expressionOf(scope: Scope, tokens: Tokens, text: string): Expression {
  const hasSubquery = tokens.some((_, at) => opensQuery(tokens, at));
  const resolved = resolve(scope, tokens);
  const isOwn = resolved !== null && scope.items.includes(resolved.item);
  return {
    sql: hasSubquery ? null : textOf(text, tokens),
    origin: isOwn ? originOf(resolved) : null,
  };
}

/** A term of GROUP BY may also name a result column, by its number or its alias. */
export function groupsOf(
  { groups }: SelectOutline,
  results: readonly Result[],
  scope: Scope,
  text: string,
): Expression[] {
  return groups.map((term) => {
    const [token, second] = unwrapped(term);
    if (second !== undefined || resolve(scope, term) !== null)
      return expressionOf(scope, term, text);
    const name = token?.kind === "name" ? foldCase(token.name) : null;
    const result =
      token?.kind === "number"
        ? results[Number(token.text) - 1]
        : results.find(({ written }) => foldCase(written.alias ?? "") === name);
    return result ?? expressionOf(scope, term, text);
  });
}

/** The construct that makes each result row depend on all others, such as LIMIT; null if there is none. */
export function obstacleOf(outline: QueryOutline, selects: readonly Select[]): string | null {
  const [select] = selects as [Select];
  if (selects.length > 1) return keywordAt(outline.body, select.outline.tokens.length);
  if (outline.limit.length > 0) return "LIMIT";
  if (select.hasWindows) return "a window function";
  return select.isAggregate && select.groups.length === 0 ? "an aggregate without GROUP BY" : null;
}

/** The columns as an enclosing query sees them. @param names replace their own, unless there are none. */
export function columnsOf(
  selects: readonly Select[],
  obstacle: string | null,
  names: readonly string[],
): Column[] {
  const [select] = selects as [Select];
  const taken = new Set<string>();
  return select.results.map(({ name: own, origin }, i) => {
    let name = names[i] ?? own;
    // SQLite numbers repeated names in the same way.
    for (let n = 1; taken.has(foldCase(name)); n++) name = `${names[i] ?? own}:${n}`;
    taken.add(foldCase(name));
    if (origin === null || selects.length > 1) return { name, origin: null };
    const isFilterable = obstacle === null && separatesRows(select, origin);
    return { name, origin: { ...origin, isFilterable } };
  });
}

/** Whether rows that differ in this column are never combined into one result row. */
export function separatesRows({ outline, isAggregate, groups }: Select, origin: Origin): boolean {
  if (!origin.isFilterable) return false;
  if (!isAggregate && !outline.isDistinct) return true;
  if (origin.column.collation !== null) return false;
  const isSame = ({ origin: group }: Expression): boolean =>
    group?.use === origin.use && group.column === origin.column;
  return !isAggregate || groups.some(isSame);
}
