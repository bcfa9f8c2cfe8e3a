/** Rewrites a live query's parameters and literals as named variables, so that its SQL can be rearranged and its plan shared. */
import type { Value } from "../../../../../core/crdt/value.ts";
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import { isPunctuation } from "../../../../../core/sql/quoting.ts";
import { type Edit, edited, replacing } from "../../../../../core/sql/sql-edits.ts";
import { eachVariable } from "../../../../../core/sql/sql-text.ts";
import { wordsOf } from "../../../../../core/sql/token-lists.ts";
import type { Statement } from "../../../service/node-service.ts";
import { literalOf } from "./scope.ts";

/** Names each `?`, and rewrites `?1` as `:1`, which binds by the same name but does not depend on its position. */
export function withNames({ sql, parameters }: Statement): Statement {
  const list = Array.isArray(parameters) ? (parameters as readonly Value[]) : null;
  const named = list === null ? { ...(parameters as Record<string, Value>) } : {};
  const edits: Edit[] = [];
  eachVariable(sql, (text, at) => {
    if (!text.startsWith("?")) return;
    const name = text === "?" ? `:patina_parameter_${edits.length}` : `:${text.slice(1)}`;
    if (list !== null) named[name] = list[edits.length] ?? null;
    // `?AND` would otherwise become one name.
    edits.push({ at, end: at + text.length, text: `${name} ` });
  });
  return { sql: edited(sql, edits), parameters: named };
}

/**
 * As `withNames`, and also makes a variable of each string or integer after `=`. So `app = 'web'` and `app = 'db'` get
 * one text. Equal literals get one name, since SQLite compares expressions, as for GROUP BY.
 * @throws SchemaError if the text cannot be split into tokens.
 */
export function withoutLiterals(statement: Statement): Statement {
  const { sql, parameters } = withNames(statement);
  const tokens = wordsOf(sql);
  const names = new Map<Value, string>();
  const edits = tokens.flatMap((token, i) => {
    // Before a dot, a string is the name of a table.
    if (!isPunctuation(tokens[i - 1], "=") || isPunctuation(tokens[i + 1], ".")) return [];
    const value = literalOf(token);
    if (value === null) return [];
    return [
      replacing([token], `${getOrAdd(names, value, () => `:patina_literal_${names.size}`)} `),
    ];
  });
  const literals = Object.fromEntries(Array.from(names, ([value, name]) => [name, value]));
  return {
    sql: edited(sql, edits),
    parameters: { ...(parameters as Record<string, Value>), ...literals },
  };
}
