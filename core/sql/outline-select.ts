/** Parses a query (sqlite.org/lang_select.html) into an outline: its common table expressions, clauses and joined tables. */
import { endsOperand } from "./outline-expression.ts";
import { isPunctuation } from "./quoting.ts";
import type { Token } from "./sql-tokens.ts";
import {
  findClause,
  findOuter,
  insideOf,
  keywordAt,
  listAt,
  nameOf,
  splitAt,
  stepOver,
  type Tokens,
} from "./token-lists.ts";

export interface QueryOutline {
  readonly named: readonly NamedQuery[];
  /** All that follows the WITH clause. */
  readonly body: Tokens;
  /** Several for a compound query, such as a UNION. */
  readonly selects: readonly SelectOutline[];
  readonly order: readonly Tokens[];
  /** With the word LIMIT; empty if there is none. */
  readonly limit: Tokens;
}

/** A common table expression, or a view. */
export interface NamedQuery {
  readonly name: string;
  /** Empty unless they are listed after the name. */
  readonly columns: readonly string[];
  readonly query: Tokens;
}

export interface SelectOutline {
  readonly tokens: Tokens;
  readonly isDistinct: boolean;
  /** The result columns. For VALUES, they are the values of the first row. */
  readonly results: readonly ResultColumn[];
  readonly from: readonly JoinedTable[];
  readonly where: Tokens;
  readonly groups: readonly Tokens[];
}

export interface ResultColumn {
  readonly tokens: Tokens;
  /** Without the alias. */
  readonly value: Tokens;
  readonly alias: string | null;
}

export interface JoinedTable {
  /** The words before JOIN, such as NATURAL and LEFT. */
  readonly join: readonly string[];
  /** A name, `schema.name`, a call, or something in parentheses. */
  readonly table: Tokens;
  readonly alias: Token | undefined;
  /** The table with its alias, and with INDEXED BY. */
  readonly tokens: Tokens;
  readonly on: Tokens;
  readonly using: readonly string[];
}

const compounds = ["UNION", "INTERSECT", "EXCEPT"];
const joinWords = new Set(["NATURAL", "LEFT", "RIGHT", "FULL", "OUTER", "INNER", "CROSS"]);
/** These end an expression, where a word would otherwise be an alias. */
const lastWords = new Set(["END", "NULL", "ISNULL", "NOTNULL"]);

/** @param tokens of a query that SQLite accepts, without a semicolon. */
export function outlineQuery(tokens: Tokens): QueryOutline {
  const start = findClause(tokens, 0, "SELECT", "VALUES");
  const body = tokens.slice(start);
  const clause = tokens.slice(keywordAt(tokens, 1) === "RECURSIVE" ? 2 : 1, start);
  const limit = findClause(body, 0, "LIMIT");
  const order = Math.min(findClause(body, 0, "ORDER"), limit);
  const selects: SelectOutline[] = [];
  for (let from = 0; from < order; ) {
    const to = Math.min(findClause(body, from, ...compounds), order);
    selects.push(outlineSelect(body.slice(from, to)));
    from = to + (keywordAt(body, to + 1) === "ALL" ? 2 : 1);
  }
  return {
    named: splitAt(clause, ",").map(namedQuery),
    body,
    selects,
    order: splitAt(body.slice(order + 2, limit), ","),
    limit: body.slice(limit),
  };
}

function namedQuery(tokens: Tokens): NamedQuery {
  const as = findClause(tokens, 1, "AS");
  const open = findOuter(tokens, as, (at) => isPunctuation(tokens[at], "("));
  return {
    name: nameOf(tokens[0]) ?? "",
    columns: namesAt(tokens, 1),
    query: insideOf(tokens, open),
  };
}

/** @param tokens of CREATE VIEW. @param afterName as in `CreateOutline`. */
export function outlineView(tokens: Tokens, afterName: number): NamedQuery {
  return {
    name: nameOf(tokens[afterName - 1]) ?? "",
    columns: namesAt(tokens, afterName),
    query: tokens.slice(findClause(tokens, afterName, "AS") + 1),
  };
}

function namesAt(tokens: Tokens, open: number): string[] {
  return listAt(tokens, open).map(([name]) => nameOf(name) ?? "");
}

function outlineSelect(tokens: Tokens): SelectOutline {
  if (keywordAt(tokens, 0) === "VALUES") {
    const results = listAt(tokens, 1).map((value, i) => {
      return { tokens: value, value, alias: `column${i + 1}` };
    });
    return { tokens, isDistinct: false, results, from: [], where: [], groups: [] };
  }
  // WINDOW may also be a name.
  const window = findOuter(
    tokens,
    0,
    (at) => keywordAt(tokens, at) === "WINDOW" && keywordAt(tokens, at + 2) === "AS",
  );
  const having = Math.min(findClause(tokens, 0, "HAVING"), window);
  const group = Math.min(findClause(tokens, 0, "GROUP"), having);
  const where = Math.min(findClause(tokens, 0, "WHERE"), group);
  const from = Math.min(findClause(tokens, 0, "FROM"), where);
  const quantifier = keywordAt(tokens, 1);
  const first = quantifier === "DISTINCT" || quantifier === "ALL" ? 2 : 1;
  return {
    tokens,
    isDistinct: quantifier === "DISTINCT",
    results: splitAt(tokens.slice(first, from), ",").map(resultColumn),
    from: joinedTables(tokens.slice(from + 1, where)),
    where: tokens.slice(where + 1, group),
    groups: splitAt(tokens.slice(group + 2, having), ","),
  };
}

function resultColumn(tokens: Tokens): ResultColumn {
  const last = tokens.length - 1;
  const alias = nameOf(tokens[last]);
  const before = keywordAt(tokens, last - 1);
  if (before === "AS") return { tokens, value: tokens.slice(0, -2), alias };
  const isAlias =
    alias !== null &&
    before !== "OVER" &&
    endsOperand(tokens, last - 1) &&
    !lastWords.has(keywordAt(tokens, last));
  return { tokens, value: isAlias ? tokens.slice(0, -1) : tokens, alias: isAlias ? alias : null };
}

function joinedTables(tokens: Tokens): JoinedTable[] {
  const tables: JoinedTable[] = [];
  let join: string[] = [];
  for (let from = 0; from < tokens.length; ) {
    const next = findOuter(
      tokens,
      from,
      (at) => isPunctuation(tokens[at], ",") || keywordAt(tokens, at) === "JOIN",
    );
    let to = next;
    // A column may be named `left`.
    const followsJoinWord = (): boolean =>
      joinWords.has(keywordAt(tokens, to - 1)) && endsOperand(tokens, to - 2);
    if (keywordAt(tokens, next) === "JOIN") while (followsJoinWord()) to--;
    tables.push(joinedTable(join, tokens.slice(from, to)));
    join = tokens.slice(to, next).map((_, i) => keywordAt(tokens, to + i));
    from = next + 1;
  }
  return tables;
}

function joinedTable(join: readonly string[], tokens: Tokens): JoinedTable {
  const constraint = findClause(tokens, 0, "ON", "USING");
  const own = tokens.slice(0, constraint);
  let after = stepOver(own, 0);
  if (isPunctuation(own[after], ".")) after += 2;
  if (isPunctuation(own[after], "(")) after = stepOver(own, after);
  const word = keywordAt(own, after);
  const isOn = keywordAt(tokens, constraint) === "ON";
  return {
    join,
    table: own.slice(0, after),
    alias:
      word === "INDEXED" || word === "NOT" ? undefined : own[word === "AS" ? after + 1 : after],
    tokens: own,
    on: isOn ? tokens.slice(constraint + 1) : [],
    using: isOn ? [] : namesAt(tokens, constraint + 1),
  };
}
