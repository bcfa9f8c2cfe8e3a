/**
 * Detects queries whose result changes without any write, because they use the time or randomness. As live queries, they would
 * never be refreshed. The check reads SQLite's bytecode, so it sees through views and subqueries.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import { type Bindings, functionOf, type Program } from "./bytecode.ts";
import { computedConstants } from "./computed-constants.ts";
import { timeFunctions } from "../time-functions.ts";

const always = new Set([
  "random",
  "randomblob",
  "changes",
  "total_changes",
  "last_insert_rowid",
  "current_timestamp",
  "current_date",
  "current_time",
]);
const now = /^(?:now|subsec(?:ond)?)$/i;
/** Matches `strftime` with a format but no time. */
const formatAlone = /\bstrftime\s*\(\s*(?:'[^']*'|[^',()]+)\s*\)/i;

/**
 * Returns the function that makes the query non-deterministic; null if there is none.
 * @param texts the SQL of the query and of the views that it may use.
 */
export function findNondeterminism(
  program: Program,
  parameters: Bindings,
  texts: readonly string[],
): string | null {
  const isNow = registersOfNow(program, parameters);
  for (const call of program) {
    const [name, { p2 }] = [functionOf(call), call];
    if (name === null) continue;
    if (always.has(name)) return name.startsWith("current") ? name.toUpperCase() : `${name}()`;
    const times = timeFunctions[name];
    if (times === undefined) continue;
    if (p2 === 0) return `${name}()`;
    if (times.some((i) => isNow.has(p2 + i))) return `${name}('now')`;
    if (name === "strftime" && texts.some((text) => formatAlone.test(text))) return "strftime()";
  }
  return null;
}

/** The registers that hold a text which SQLite reads as the current time. */
function registersOfNow(program: Program, parameters: Bindings): ReadonlySet<number> {
  const found = new Set<number>();
  const isNow = (value: Value | undefined): boolean => typeof value === "string" && now.test(value);
  for (const { opcode, p1, p2, p4 } of program) {
    if ((opcode === "String8" || opcode === "Blob") && now.test(p4 ?? "")) found.add(p2);
    if (opcode !== "Variable") continue;
    // The bytecode does not name its variables, so any named parameter may be this one.
    const values = Array.isArray(parameters)
      ? [(parameters as readonly Value[])[p1 - 1]]
      : Object.values(parameters);
    if (values.some(isNow)) found.add(p2);
  }
  for (const [register, value] of computedConstants(program, Object.values(parameters))) {
    if (isNow(value)) found.add(register);
  }
  for (let before = -1; found.size > 0 && before < found.size; ) {
    before = found.size;
    for (const { opcode, p1, p2, p3 } of program) {
      if (opcode === "SCopy" && found.has(p1)) found.add(p2);
      if (opcode !== "Copy" && opcode !== "Move") continue;
      const count = opcode === "Copy" ? p3 + 1 : p3;
      for (let i = 0; i < count; i++) if (found.has(p1 + i)) found.add(p2 + i);
    }
  }
  return found;
}
