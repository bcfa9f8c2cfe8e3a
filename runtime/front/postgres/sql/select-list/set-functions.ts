/** Supports set-returning functions, such as unnest(), in the select list of a query without FROM. SQLite has them only in FROM. */
import type { Node, SelectStmt } from "libpg-query";
import { nameOf } from "../targets.ts";
import { as, builtInName, only } from "../tree.ts";

/** Nodes that are not searched: a subquery has its own select list, and PostgreSQL allows no set in CASE or COALESCE. */
const closed = new Set(["subselect", "CaseExpr", "CoalesceExpr"]);

/**
 * Moves such calls to FROM: `SELECT f(unnest(a)), unnest(b)` means `SELECT f(x), y FROM unnest(a, b) AS t(x, y)`. That
 * does not hold if the query has aggregates or window functions, which PostgreSQL computes first.
 * @returns the same statement if there is nothing to move
 */
export function withSetsInFrom(statement: SelectStmt): SelectStmt {
  if (statement.fromClause || statement.whereClause || statement.groupClause) return statement;
  const args: Node[] = [];
  const names = new Set<string>();
  const colnames: Node[] = [];
  const replaced = (tree: unknown): unknown => {
    if (typeof tree !== "object" || tree === null) return tree;
    if (Array.isArray(tree)) return tree.map(replaced);
    const call = as(tree as Node, "FuncCall");
    const name = builtInName(call?.funcname);
    const isArray = name === "unnest" && call?.args?.length === 1;
    if (!isArray && (name !== "generate_series" || colnames.length > 0)) {
      const fields = Object.entries(tree);
      return Object.fromEntries(fields.map(([k, v]) => [k, closed.has(k) ? v : replaced(v)]));
    }
    args.push(...(only(call ?? {}, "funcname args funcformat").args ?? []));
    names.add(name);
    const column = { String: { sval: `#${colnames.length}` } };
    colnames.push(column);
    return { ColumnRef: { fields: [column] } };
  };
  const targetList = (statement.targetList ?? []).map((node): Node => {
    const { name, val } = as(node, "ResTarget") ?? {};
    const count = colnames.length;
    const value = replaced(val) as Node;
    if (colnames.length === count) return node;
    return { ResTarget: { name: name ?? nameOf(val)?.[0] ?? "?column?", val: value } };
  });
  if (names.size !== 1) return statement;
  const call = { FuncCall: { funcname: [...names].map((sval) => ({ String: { sval } })), args } };
  const from = { functions: [{ List: { items: [call] } }], alias: { aliasname: "#", colnames } };
  return { ...statement, targetList, fromClause: [{ RangeFunction: from }] };
}
