/**
 * Writes and reads the marks that keep PostgreSQL's meaning in a schema's expressions. A schema must work in any SQLite, which has
 * no sessions or time zones. So a mark is a comment at the start of a pair of parentheses, which other programs ignore.
 */
import { isPunctuation } from "../../../core/sql/quoting.ts";
import type { Token } from "../../../core/sql/sql-tokens.ts";
import { closingOf, wordsOf } from "../../../core/sql/token-lists.ts";

export type Mark =
  /** The current time. `text` is PostgreSQL's expression, and SQLite's gives its value in UTC. */
  | { readonly kind: "clock"; readonly text: string }
  /** A cast from `timestamptz` to `timestamp`, or back. In UTC it changes nothing. */
  | { readonly kind: "to local time" | "from local time" }
  /** The first parentheses hold the declared expression. The rest makes SQLite fail or refuse where PostgreSQL does. */
  | { readonly kind: "guarded" };

const markSyntax = /^\(\/\* (?:PostgreSQL: (.*?)|((?:to|from) local time|guarded)) \*\//;
const anyMark = new RegExp(markSyntax.source.slice(1));

export const marked = (mark: Mark, sql: string): string =>
  `(/* ${mark.kind === "clock" ? `PostgreSQL: ${mark.text}` : mark.kind} */ ${sql})`;

/**
 * Replaces the marked parentheses, the innermost first.
 * @param replace gets what is within them. Returns null to keep them.
 */
export function replaceMarked(
  sql: string,
  replace: (mark: Mark, inner: string) => string | null,
): string {
  if (!anyMark.test(sql)) return sql;
  const tokens = wordsOf(sql);
  let [result, copied] = ["", 0];
  for (const [i, token] of tokens.entries()) {
    if (token.at < copied || !isPunctuation(token, "(")) continue;
    const [comment, text = "", kind = "clock"] = markSyntax.exec(sql.slice(token.at)) ?? [];
    const closing = comment === undefined ? undefined : tokens[closingOf(tokens, i)];
    if (comment === undefined || closing === undefined) continue;
    const inner = replaceMarked(sql.slice(token.at + comment.length, closing.at), replace);
    const replaced = replace({ kind, text } as Mark, inner) ?? `${comment}${inner})`;
    [result, copied] = [result + sql.slice(copied, token.at) + replaced, closing.end];
  }
  return result + sql.slice(copied);
}

export function hasMark(sql: string, ...kinds: readonly Mark["kind"][]): boolean {
  let isFound = false;
  replaceMarked(sql, ({ kind }) => {
    isFound ||= kinds.includes(kind);
    return null;
  });
  return isFound;
}

export const convertsZone = (sql: string): boolean =>
  hasMark(sql, "to local time", "from local time");

export const dependsOnSession = (sql: string): boolean =>
  hasMark(sql, "clock") || convertsZone(sql);

/** If the whole of `sql` is marked as the current time, returns the original PostgreSQL expression. */
export function clockIn(sql: string): string | undefined {
  let text: string | undefined;
  const rest = replaceMarked(sql, (mark) => {
    text = mark.kind === "clock" ? mark.text : undefined;
    return mark.kind === "clock" ? "" : null;
  });
  return rest === "" ? text : undefined;
}

/** Removes the guards (such as overflow checks), which leaves the SQL as it was declared. */
export const withoutGuards = (sql: string): string =>
  replaceMarked(sql, ({ kind }, inner) => {
    if (kind !== "guarded") return null;
    const tokens = wordsOf(inner);
    return inner.slice(0, (tokens[closingOf(tokens, 0)] as Token | undefined)?.end).trim();
  });
