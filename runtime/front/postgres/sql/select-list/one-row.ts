/** Finds the calls of functions that change the session, such as set_config(), that PostgreSQL would evaluate exactly once. */
import type { FuncCall, Node, SelectStmt } from "libpg-query";
import { changesSession } from "./session-calls.ts";
import { withSetsInFrom } from "./set-functions.ts";
import { as, builtInName } from "../tree.ts";

type CommonTables = ReadonlyMap<string, () => FuncCall[] | null>;

/**
 * The calls that change the session, in a query of exactly one row: one that has only a select list, WITH, and a FROM
 * of such queries. As in PostgreSQL, a WITH query that nothing reads is not evaluated.
 * @returns null if the query may have another number of rows
 */
export function callsOfOneRow(
  statement: SelectStmt = {},
  outer: CommonTables = new Map(),
): FuncCall[] | null {
  const { targetList = [], fromClause = [], withClause, op, limitOption: _, ...rest } = statement;
  if (op !== "SETOP_NONE" || Object.keys(rest).length > 0 || withClause?.recursive) return null;
  const tables = new Map(outer);
  for (const node of withClause?.ctes ?? []) {
    const { ctename = "", ctequery } = as(node, "CommonTableExpr") ?? {};
    const visible = new Map(tables);
    let calls: FuncCall[] | null | undefined;
    tables.set(ctename, () => {
      if (calls === undefined) calls = callsOfOneRow(as(ctequery, "SelectStmt"), visible);
      return calls;
    });
  }
  const calls = new Set(targetList.flatMap((node) => callIn(as(node, "ResTarget")?.val) ?? []));
  for (const item of fromClause) {
    const inner = callsOfSource(item, tables);
    if (inner === null) return null;
    for (const call of inner) calls.add(call);
  }
  return withSetsInFrom(statement) === statement ? [...calls] : null;
}

function callsOfSource(item: Node, tables: CommonTables): FuncCall[] | null {
  if ("RangeSubselect" in item)
    return callsOfOneRow(as(item.RangeSubselect.subquery, "SelectStmt"), tables);
  if ("RangeVar" in item) {
    const { schemaname, relname = "" } = item.RangeVar;
    return schemaname === undefined ? (tables.get(relname)?.() ?? null) : null;
  }
  const call = callIn(as(as(item, "RangeFunction")?.functions?.[0], "List")?.items?.[0]);
  return call === null ? null : [call];
}

function callIn(node: Node | undefined): FuncCall | null {
  const call = as(node, "FuncCall");
  return call !== undefined && changesSession(builtInName(call.funcname)) ? call : null;
}
