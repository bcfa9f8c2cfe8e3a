/** Parses INSERT, UPDATE and DELETE into outlines (shallow syntax trees), given one statement's tokens from `wordsOf`. */
import { firstWord } from "./sql-text.ts";
import { SchemaError, type Token } from "./sql-tokens.ts";
import {
  findClause,
  findOuter,
  insideOf,
  isQuery,
  keywordAt,
  listAt,
  nameOf,
  outerWordsOf,
  splitAt,
  stepOver,
  type Tokens,
  unwrapped,
} from "./token-lists.ts";
import { isPunctuation, isWord } from "./quoting.ts";
import { afterQualified } from "./outline-create.ts";

/** The head of a statement. Reading it takes no time in proportion to the rows that follow. */
export interface WriteOutline {
  readonly tokens: Tokens;
  /** REPLACE counts as INSERT OR REPLACE. */
  readonly verb: "INSERT" | "UPDATE" | "DELETE";
  readonly verbAt: number;
  /** The word after OR; "" if there is none. */
  readonly or: string;
  readonly table: string;
  readonly schema: string | null;
  /** The table with its schema, as it is written. */
  readonly target: Tokens;
  readonly hasAlias: boolean;
  /** INDEXED BY and a name, or NOT INDEXED. */
  readonly hint: Tokens;
  /** The index after all of these. */
  readonly bodyAt: number;
}

/** The index of the statement's verb, after any WITH clause. */
function mainVerbAt(tokens: Tokens): number {
  if (!isWord(tokens[0], "WITH")) return 0;
  // In `name (columns) AS (query), …` only the last parenthesis is followed by another word than AS.
  return findOuter(
    tokens,
    1,
    (at) => isPunctuation(tokens[at - 1], ")") && !["", "AS"].includes(keywordAt(tokens, at)),
  );
}

/** Like `firstWord`, but after WITH it is the verb that follows the common table expressions. Accepts any text. */
export function verbOf(sql: string): string {
  const first = firstWord(sql);
  if (first !== "WITH") return first;
  try {
    const [tokens = []] = splitAt(outerWordsOf(sql), ";");
    return keywordAt(tokens, mainVerbAt(tokens)) || "SELECT";
  } catch (error) {
    if (error instanceof SchemaError) return "SELECT";
    throw error;
  }
}

/** @returns null for a statement that writes no table */
export function outlineWrite(tokens: Tokens): WriteOutline | null {
  const verbAt = mainVerbAt(tokens);
  const word = keywordAt(tokens, verbAt);
  const verb = word === "REPLACE" ? "INSERT" : word;
  if (verb !== "INSERT" && verb !== "UPDATE" && verb !== "DELETE") return null;
  const or = isWord(tokens[verbAt + 1], "OR") ? keywordAt(tokens, verbAt + 2) : "";
  const targetAt = verbAt + (or === "" ? 1 : 3) + (verb === "UPDATE" ? 0 : 1);
  const afterTarget = afterQualified(tokens, targetAt);
  const table = nameOf(tokens[afterTarget - 1]);
  if (table === null) return null;
  const target = tokens.slice(targetAt, afterTarget);
  const hasAlias = isWord(tokens[afterTarget], "AS");
  const hintAt = afterTarget + (hasAlias ? 2 : 0);
  const hint = keywordAt(tokens, hintAt);
  const bodyAt = hintAt + (hint === "INDEXED" ? 3 : hint === "NOT" ? 2 : 0);
  return {
    tokens,
    verb,
    verbAt,
    or: word === "REPLACE" ? word : or,
    table,
    schema: target.length > 1 ? nameOf(target[0]) : null,
    target,
    hasAlias,
    hint: tokens.slice(hintAt, bodyAt),
    bodyAt,
  };
}

export interface InsertOutline {
  /** The names in the list of columns; null if there is no list. */
  readonly columns: Tokens | null;
  /** VALUES and its rows, DEFAULT VALUES, or a query. */
  readonly source: Tokens;
  readonly upserts: readonly UpsertOutline[];
}

export interface UpsertOutline {
  /** The position of ON CONFLICT in the text. */
  readonly at: number;
  /** The terms of the key or index; empty for any. */
  readonly target: readonly Tokens[];
  readonly isPartial: boolean;
  /** DO NOTHING, or DO UPDATE and all that belongs to it. */
  readonly action: Tokens;
  readonly updates: boolean;
}

export function outlineInsert({ tokens, bodyAt }: WriteOutline): InsertOutline {
  const hasList = isPunctuation(tokens[bodyAt], "(");
  const sourceAt = hasList ? stepOver(tokens, bodyAt) : bodyAt;
  const nextClause = (from: number): number =>
    findOuter(tokens, from, (i) => endsWrite(tokens, i) || actionOf(tokens, i) !== null);
  let at = nextClause(sourceAt);
  const source = tokens.slice(sourceAt, at);
  const upserts: UpsertOutline[] = [];
  for (let action = actionOf(tokens, at); action !== null; action = actionOf(tokens, at)) {
    const end = nextClause(action);
    upserts.push({
      at: (tokens[at] as Token).at,
      target: listAt(tokens, at + 2),
      isPartial: action > stepOver(tokens, at + 2),
      action: tokens.slice(action, end),
      updates: isWord(tokens[action + 1], "UPDATE"),
    });
    at = end;
  }
  const columns = hasList
    ? insideOf(tokens, bodyAt).filter((token) => !isPunctuation(token, ","))
    : null;
  return { columns, source, upserts };
}

function endsWrite(tokens: Tokens, at: number): boolean {
  return isPunctuation(tokens[at], ";") || keywordAt(tokens, at) === "RETURNING";
}

/** The index of DO, if an upsert begins at `at`. A join may be ON a column named `conflict`. */
function actionOf(tokens: Tokens, at: number): number | null {
  if (keywordAt(tokens, at) !== "ON" || !isWord(tokens[at + 1], "CONFLICT")) return null;
  if (!isWord(tokens[at + 2], "DO") && !isPunctuation(tokens[at + 2], "(")) return null;
  return findClause(tokens, at + 3, "NOTHING", "UPDATE") - 1;
}

/** The index in `source` of each row's parenthesis; null if the source is more than VALUES and a list of rows. */
export function rowsIn(source: Tokens): number[] | null {
  if (!isWord(source[0], "VALUES")) return null;
  const rows: number[] = [];
  for (let at = 1; isPunctuation(source[at], "("); at++) {
    rows.push(at);
    at = stepOver(source, at);
    if (at === source.length) return rows;
    if (!isPunctuation(source[at], ",")) break;
  }
  return null;
}

/** An UPDATE, or a DO UPDATE. */
export interface UpdateOutline {
  /** Each column of `(a, b) = (SELECT …)` has the whole query as its value. */
  readonly assignments: readonly { readonly column: string; readonly value: Tokens }[];
  readonly where: Tokens;
}

export function outlineUpdates(write: WriteOutline | null): UpdateOutline[] {
  if (write === null || write.verb === "DELETE") return [];
  if (write.verb === "UPDATE") return [outlineSet(write.tokens, write.bodyAt)];
  return outlineInsert(write).upserts.flatMap(({ action, updates }) =>
    updates ? outlineSet(action, 2) : [],
  );
}

function outlineSet(tokens: Tokens, set: number): UpdateOutline {
  const rest = tokens.slice(
    set + 1,
    findOuter(tokens, set, (at) => endsWrite(tokens, at)),
  );
  const list = rest.slice(0, findClause(rest, 0, "FROM", "WHERE", "ORDER", "LIMIT"));
  const assignments = splitAt(list, ",").flatMap((item) => {
    const equals = stepOver(item, 0);
    const names = equals === 1 ? [item] : listAt(item, 0);
    const right = item.slice(equals + (isPunctuation(item[equals + 1], "=") ? 2 : 1));
    const row = names.length > 1 ? unwrapped(right) : [];
    const values = isQuery(row) ? [] : splitAt(row, ",");
    return names.map(([name], i) => ({ column: nameOf(name) ?? "", value: values[i] ?? right }));
  });
  return { assignments, where: whereIn(rest) };
}

/** The condition after the first WHERE outside parentheses; empty if there is none. */
export function whereIn(tokens: Tokens): Tokens {
  const where = findClause(tokens, 0, "WHERE");
  const end = findClause(
    tokens,
    where,
    "GROUP",
    "HAVING",
    "ORDER",
    "LIMIT",
    "UNION",
    "EXCEPT",
    "INTERSECT",
  );
  return tokens.slice(where + 1, end);
}
