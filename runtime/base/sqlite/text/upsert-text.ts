/** Reads what an UPDATE or the DO UPDATE clauses of an INSERT assign (sqlite.org/lang_upsert.html). */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";

export interface Assignment {
  /** The folded name of the column. */
  readonly column: string;
  readonly value: readonly Token[];
}

/** @param tokens without directives. @returns none unless they hold an upsert. */
export function upsertAssignments(tokens: readonly Token[]): Assignment[] {
  const isUpsert = tokens.some((one, i) => isWord(one, "DO") && isWord(tokens[i + 1], "UPDATE"));
  return isUpsert ? assignmentsIn(tokens) : [];
}

/** @param tokens without directives */
export function assignmentsIn(tokens: readonly Token[]): Assignment[] {
  const found: Assignment[] = [];
  for (let at = 0; at < tokens.length; at++) {
    if (!isWord(tokens[at], "SET")) continue;
    for (const item of listAt(tokens, at + 1)) {
      at += item.length + 1;
      const equals = item.findIndex((token) => isPunctuation(token, "="));
      const names = isPunctuation(item[0], "(") ? listAt(item, 1) : [item];
      const right = item.slice(equals + 1);
      const isList = names.length > 1 && !isWord(right[1], "SELECT");
      const values = isList ? listAt(right, 1) : [];
      names.forEach(([name], i) => {
        if (name?.kind === "name" || name?.kind === "string")
          found.push({ column: foldCase(name.name), value: values[i] ?? right });
      });
    }
  }
  return found;
}

const clauses = ["FROM", "WHERE", "ON", "RETURNING", "ORDER", "LIMIT"];

/** The comma-separated items from `from` to the end of their clause or parentheses. */
function listAt(tokens: readonly Token[], from: number): Token[][] {
  const items: Token[][] = [[]];
  for (let at = from, depth = 0; at < tokens.length; at++) {
    const token = tokens[at] as Token;
    depth += Number(isPunctuation(token, "(")) - Number(isPunctuation(token, ")"));
    const endsClause =
      clauses.some((word) => isWord(token, word)) && !isWord(tokens[at - 1], "DISTINCT");
    if (depth < 0 || (depth === 0 && endsClause) || isPunctuation(token, ";")) break;
    if (depth === 0 && isPunctuation(token, ",")) items.push([]);
    else items.at(-1)?.push(token);
  }
  return items;
}

/** The first token of each `NEW.x` and `OLD.x` in the assignments of a trigger's statement. */
export function triggerValues(assignments: readonly Assignment[]): Token[] {
  return assignments.flatMap(({ value }) => {
    // In a subquery, these names may be aliases.
    if (hasSubquery(value)) return [];
    return value.filter((token, i) => {
      const isRow = token.kind === "name" && /^(new|old)$/i.test(token.name);
      return isRow && isPunctuation(value[i + 1], ".");
    });
  });
}

export function hasSubquery(expression: readonly Token[]): boolean {
  return expression.some((token) => isWord(token, "SELECT"));
}

/** Whether the new value depends on the one that the row has. `SET n = excluded.n` does not. */
export function readsItself({ column, value }: Assignment): boolean {
  const nameAt = (at: number) => (value[at]?.kind === "name" ? foldCase(value[at].name) : "");
  return value.some((_, at) => {
    const before = value[at - 1];
    if (nameAt(at) !== column || isPunctuation(value[at + 1], "(")) return false;
    if (isPunctuation(before, ".")) return !/^(excluded|new|old)$/.test(nameAt(at - 2));
    return ![":", "@", "$"].some((sign) => isPunctuation(before, sign));
  });
}

/** Whether it plainly adds to the column, as `n = n + ?` does. */
export function onlyAdds(assignment: Assignment): boolean {
  const isMore = (token: Token): boolean =>
    isWord(token, "CASE") || ["(", "*", "/", "%"].some((sign) => isPunctuation(token, sign));
  return readsItself(assignment) && !assignment.value.some(isMore);
}
