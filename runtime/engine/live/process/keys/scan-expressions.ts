/** Finds the subqueries, aggregates and window functions in the expressions of one SELECT of a live query. */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { callAt, columnAt, endsOperand } from "../../../../../core/sql/outline-expression.ts";
import { isPunctuation } from "../../../../../core/sql/quoting.ts";
import type { Token } from "../../../../../core/sql/sql-tokens.ts";
import {
  closingOf,
  insideOf,
  keywordAt,
  listAt,
  type Tokens,
} from "../../../../../core/sql/token-lists.ts";
import { type Equality, NeedsFullRuns } from "./query-shape.ts";
import { equalitiesIn, resolve, type Scope } from "./scope.ts";

export interface Scanned {
  readonly subqueries: {
    readonly open: Token;
    readonly tokens: Tokens;
    /** The conditions of the CASE branches around the subquery. Its rows matter only where all of them hold. */
    readonly guards: readonly Equality[];
  }[];
  hasAggregates: boolean;
  hasWindows: boolean;
}

interface Functions {
  isAggregate(name: string, argumentCount: number): boolean;
}

/** A CASE expression whose END has not been reached. */
interface OpenCase {
  /** Whether it compares a value, as in `CASE x WHEN 1`. */
  readonly hasBase: boolean;
  whenAt: number;
  /** The condition of the branch that is being read. */
  condition: Tokens;
}

/** @throws NeedsFullRuns */
export function scanExpressions(
  lists: readonly Tokens[],
  scope: Scope,
  functions: Functions,
): Scanned {
  const scanned: Scanned = { subqueries: [], hasAggregates: false, hasWindows: false };
  const tables = new Set(scope.items.map(({ outline }) => outline.table[0]));
  for (const tokens of lists) {
    const cases: OpenCase[] = [];
    for (let at = 0; at < tokens.length; at++) {
      const token = tokens[at] as Token;
      if (opensQuery(tokens, at)) {
        if (!tables.has(token)) {
          const guards = cases.flatMap(({ condition }) => guardsIn(scope, condition));
          scanned.subqueries.push({ open: token, tokens: insideOf(tokens, at), guards });
        }
        at = closingOf(tokens, at);
        continue;
      }
      const word = keywordAt(tokens, at);
      if (word === "IN" && !isPunctuation(tokens[at + 1], "("))
        throw new NeedsFullRuns("IN with the name of a table");
      scanned.hasWindows ||= word === "OVER" && endsOperand(tokens, at - 1);
      if (callsAggregate(tokens, at, functions)) {
        refuseOuterAggregate(scope, insideOf(tokens, at + 1));
        scanned.hasAggregates = true;
      }
      followCases(cases, tokens, at);
    }
  }
  return scanned;
}

export function opensQuery(tokens: Tokens, at: number): boolean {
  const first = keywordAt(tokens, at + 1);
  return isPunctuation(tokens[at], "(") && ["SELECT", "VALUES", "WITH"].includes(first);
}

function guardsIn(scope: Scope, condition: Tokens): Equality[] {
  return equalitiesIn(scope, condition, () => true).filter(({ other }) => other === null);
}

function followCases(cases: OpenCase[], tokens: Tokens, at: number): void {
  const word = keywordAt(tokens, at);
  if (word === "CASE")
    cases.push({ hasBase: keywordAt(tokens, at + 1) !== "WHEN", whenAt: at, condition: [] });
  const open = cases.at(-1);
  if (open === undefined) return;
  if (word === "WHEN" || word === "ELSE") [open.whenAt, open.condition] = [at, []];
  else if (word === "THEN" && !open.hasBase) open.condition = tokens.slice(open.whenAt + 1, at);
  else if (word === "END" && endsOperand(tokens, at - 1)) cases.pop();
}

function callsAggregate(tokens: Tokens, at: number, functions: Functions): boolean {
  const name = foldCase(callAt(tokens, at));
  return name !== "" && functions.isAggregate(name, listAt(tokens, at + 1).length);
}

/** An aggregate of only an outer query's columns makes that query the aggregate one (sqlite.org/lang_aggfunc.html). */
function refuseOuterAggregate(scope: Scope, operands: Tokens): void {
  if (scope.outer === null) return;
  const items = operands.flatMap((_, at) => {
    if (columnAt(operands, at) === null) return [];
    const from = isPunctuation(operands[at - 1], ".") ? at - 2 : at;
    return resolve(scope, operands.slice(from, at + 1))?.item ?? [];
  });
  if (items.length > 0 && !items.some((item) => scope.items.includes(item)))
    throw new NeedsFullRuns("an aggregate of an outer query's columns");
}
