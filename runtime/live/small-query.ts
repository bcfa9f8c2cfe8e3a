/**
 * Decides whether a query that could be slow on large tables is quick at their current size, so that it need not wait
 * for a reader process to start. It assumes the worst case: a nested loop over all tables that the bytecode opens.
 */
import type { Instruction } from "./nondeterminism.ts";

/** SQLite runs this many steps in a few milliseconds. */
const mostSteps = 20_000;
/** Functions that are quick for any input. */
const plainFunctions = new Set(
  (
    "count min max sum total avg group_concat string_agg json_group_array json_group_object like glob lower upper " +
    "length coalesce ifnull nullif iif substr abs round typeof instr trim ltrim rtrim json_extract json_array json_object"
  ).split(" "),
);
/** A CTE may recurse without bound. */
const mayRecurse = /\bwith\b/i;

/**
 * @param texts of the query and of the views that it may use.
 * @param hasFewer whether each table that the query reads is within the given number of rows.
 */
export function isSmall(
  program: readonly Instruction[],
  texts: readonly string[],
  hasFewer: (rows: number) => boolean,
): boolean {
  if (texts.some((text) => mayRecurse.test(text))) return false;
  let tables = 0;
  for (const { opcode, p4 } of program) {
    if (opcode.startsWith("VOpen")) return false;
    if (opcode === "OpenRead") tables++;
    const isCall = /Func|^AggStep|^AggInverse/.test(opcode);
    if (isCall && !plainFunctions.has(/^\w+/.exec(p4 ?? "")?.[0].toLowerCase() ?? "")) return false;
  }
  return hasFewer(Math.floor(mostSteps ** (1 / Math.max(1, tables))));
}
