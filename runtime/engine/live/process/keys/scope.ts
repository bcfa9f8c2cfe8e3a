/** For the analysis of a live query, resolves column names as SQLite does, and finds the equalities in conditions. */
import type { Value } from "../../../../../core/crdt/value.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { columnAt, outlineExpression } from "../../../../../core/sql/outline-expression.ts";
import { isPunctuation } from "../../../../../core/sql/quoting.ts";
import type { Token } from "../../../../../core/sql/sql-tokens.ts";
import {
  isQuery,
  nameOf,
  splitAt,
  type Tokens,
  unwrapped,
} from "../../../../../core/sql/token-lists.ts";
import type { Column, Equality, Item, Origin, Subquery } from "./query-shape.ts";

/** What a name in one SELECT may refer to. */
export interface Scope {
  readonly items: readonly Item[];
  /** The aliases of the result columns, in lower case. */
  readonly aliases: ReadonlySet<string>;
  readonly subqueries: ReadonlyMap<Token, Subquery>;
  /** The statement's parameters, by their names without a prefix. */
  readonly parameters: Readonly<Record<string, Value>>;
  readonly outer: Scope | null;
}

export interface Resolved {
  readonly item: Item;
  readonly column: Column;
}

/** The column that the expression names; null if it is anything else. */
export function resolve(scope: Scope, expression: Tokens): Resolved | null {
  const tokens = unwrapped(expression);
  const isQualified = tokens.length === 3 && isPunctuation(tokens[1], ".");
  if (tokens.length !== 1 && !isQualified) return null;
  const name = columnAt(tokens, tokens.length - 1);
  if (name === null) return null;
  const qualifier = isQualified ? foldCase(nameOf(tokens[0]) ?? "") : null;
  for (let within: Scope | null = scope; within !== null; within = within.outer) {
    const items = within.items.filter(
      ({ alias }) => (qualifier ?? foldCase(alias)) === foldCase(alias),
    );
    const found = columnIn(items, name);
    if (found !== null) return found;
    if (qualifier === null && within.aliases.has(foldCase(name))) return null;
  }
  return null;
}

/** The first item that has the column. More than one have it only if USING has made them equal. */
export function columnIn(items: readonly Item[], name: string): Resolved | null {
  for (const item of items) {
    const column = item.columns.find((one) => foldCase(one.name) === foldCase(name));
    if (column !== undefined) return { item, column };
  }
  return null;
}

/** The table column that a name refers to. The right side of a LEFT JOIN is not filterable: a filter would add rows of NULLs. */
export function originOf(resolved: Resolved | null): Origin | null {
  const origin = resolved?.column.origin ?? null;
  if (origin === null || resolved?.item.isOptional !== true) return origin;
  return { ...origin, isFilterable: false };
}

/** Whether a condition on this column removes rows of its table. A LEFT JOIN's ON, for example, removes none on the left. */
export type Restricts = (column: Resolved) => boolean;

/** The equalities that must all hold for the condition to be true. */
export function equalitiesIn(scope: Scope, condition: Tokens, restricts: Restricts): Equality[] {
  const found: Equality[] = [];
  const terms = [condition];
  for (let term = terms.pop(); term !== undefined; term = terms.pop()) {
    const { operator, operands } = outlineExpression(term);
    const [left = [], right = []] = operands;
    if (operator === "AND") terms.push(right, left);
    else if (operator === "IN") found.push(...membership(scope, left, right, restricts));
    else if (operator === "=") {
      found.push(...equality(scope, left, [right], restricts));
      found.push(...equality(scope, right, [left], restricts));
    }
  }
  return found;
}

function membership(scope: Scope, left: Tokens, right: Tokens, restricts: Restricts): Equality[] {
  const list = unwrapped(right);
  if (!isQuery(list)) {
    const found = equality(scope, left, splitAt(list, ","), restricts);
    return found.map((one) => ({ ...one, isList: true }));
  }
  const selected = selectedBy(scope, right);
  const other = resolve(scope, left)?.column.origin ?? null;
  // Other rows of the subquery can at most turn false into NULL, which a condition does not tell apart.
  return selected?.isFilterable === true && other !== null
    ? [{ of: selected, other, constants: [] }]
    : [];
}

function equality(
  scope: Scope,
  left: Tokens,
  alternatives: readonly Tokens[],
  restricts: Restricts,
): Equality[] {
  const resolved = resolve(scope, left);
  const of = resolved?.column.origin ?? null;
  if (resolved === null || of === null || !restricts(resolved)) return [];
  let other: Origin | null = null;
  const constants: Value[] = [];
  for (const alternative of alternatives) {
    const constant = constantOf(scope, unwrapped(alternative));
    if (constant !== null) constants.push(constant);
    else if (other !== null) return [];
    else {
      other = resolve(scope, alternative)?.column.origin ?? selectedBy(scope, alternative);
      if (other === null) return [];
    }
  }
  return [{ of, other, constants }];
}

/** The origin of the one column of a subquery in parentheses. */
function selectedBy({ subqueries }: Scope, expression: Tokens): Origin | null {
  const [open] = expression;
  const subquery = open === undefined ? undefined : subqueries.get(open);
  if (subquery?.tokens.length !== expression.length - 2) return null;
  const { columns } = subquery.query;
  return columns.length === 1 ? (columns[0]?.origin ?? null) : null;
}

/** The value of a string or an integer; null for any other token. */
export function literalOf(token: Token): string | number | null {
  if (token.kind === "string") return token.name;
  return token.kind === "number" && /^\d{1,15}$/.test(token.text) ? Number(token.text) : null;
}

/** The value of a string, an integer or a variable; null for anything else. */
function constantOf({ parameters }: Scope, tokens: Tokens): Value {
  const [first, second] = tokens;
  if (tokens.length === 1 && first !== undefined) return literalOf(first);
  if (tokens.length !== 2 || first?.kind !== "punctuation" || !":@$".includes(first.text))
    return null;
  const name = second?.kind === "number" ? second.text : (nameOf(second) ?? "");
  return Object.hasOwn(parameters, name) ? (parameters[name] ?? null) : null;
}
