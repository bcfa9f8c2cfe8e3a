/** Reads what the DO UPDATE clauses of an INSERT assign (sqlite.org/lang_upsert.html). */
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
  const found: Assignment[] = [];
  for (let at = 0; at < tokens.length; at++) {
    if (!isWord(tokens[at], "DO") || !isWord(tokens[at + 1], "UPDATE")) continue;
    at += 2;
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

/** The comma-separated items from `from` to the end of their clause or parentheses. */
function listAt(tokens: readonly Token[], from: number): Token[][] {
  const items: Token[][] = [[]];
  for (let at = from, depth = 0; at < tokens.length; at++) {
    const token = tokens[at] as Token;
    depth += Number(isPunctuation(token, "(")) - Number(isPunctuation(token, ")"));
    const endsClause = ["WHERE", "ON", "RETURNING"].some((word) => isWord(token, word));
    if (depth < 0 || (depth === 0 && endsClause) || isPunctuation(token, ";")) break;
    if (depth === 0 && isPunctuation(token, ",")) items.push([]);
    else items.at(-1)?.push(token);
  }
  return items;
}

/** The first token of each `NEW.x` and `OLD.x` in the assignments of a trigger's upsert. */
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
