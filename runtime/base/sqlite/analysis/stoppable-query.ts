/**
 * SQLite cannot be interrupted, but an SQL function can throw. A query can therefore be stopped if it calls such a
 * function for every table row that it visits. This checks that SQLite's plan really does.
 */
import { functionOf, type Instruction, type Program } from "./bytecode.ts";

/** The opcodes that may precede the call in a loop, because none of them skips a row. */
const loopHead =
  /^(?:Idx(?:GT|GE|LT|LE|Rowid)|DeferredSeek|SeekHit|Rowid|Column|RealAffinity|S?Copy|Noop|Explain)$/;

/**
 * Functions of which one call may take long. Each has a bit mask of the arguments (bit 0 is the first) that must be constant for
 * the call to be fast: the pattern of a search, the replacement, the format.
 */
const slowUnlessConstant = new Map([
  ...["like", "glob", "printf", "format"].map((name) => [name, 0b1] as const),
  ...["instr", "json_patch", "jsonb_patch"].map((name) => [name, 0b10] as const),
  ["pg_citext_part", 0b10],
  ...["replace", "pg_citext_replace"].map((name) => [name, 0b110] as const),
  ...["zeroblob", "json_pretty", "pg_repeat", "pg_lpad", "pg_rpad"].map(
    (name) => [name, ~0] as const,
  ),
]);

/**
 * What keeps the query from being stopped; null if nothing does. It must not be recursive, nor read a virtual table of unbounded size.
 * @param check the SQL function that throws when the query has run long enough.
 */
export function findUnstoppable(program: Program, check: string): string | null {
  const slow = program.find(mayBeSlow);
  if (slow !== undefined) return `${functionOf(slow)}() with a computed argument`;
  const cursorsOf = (opcodes: RegExp): ReadonlySet<number> =>
    new Set(program.filter(({ opcode }) => opcodes.test(opcode)).map(({ p1 }) => p1));
  // A temporary table without a key description in `p4` holds a materialized subquery. One with it holds an IN list.
  const stored = program.filter(({ opcode, p4 }) => opcode === "OpenEphemeral" && p4 === null);
  const tables = cursorsOf(/^(?:OpenRead|ReopenIdx|OpenAutoindex)$/).union(
    new Set(stored.map(({ p1 }) => p1)),
  );
  const opened = cursorsOf(/^OpenRead$/);
  // An index of a WITHOUT ROWID table looks its row up with `NotFound`, and always finds it.
  const skipsNoRow = ({ opcode, p1 }: Instruction): boolean =>
    loopHead.test(opcode) || (opcode === "NotFound" && opened.has(p1));
  const isCounted = program.every(({ opcode, p1, p2: loopStart }) => {
    // Other loops read an IN list, or rows that were counted before they were sorted.
    if ((opcode !== "Next" && opcode !== "Prev") || !tables.has(p1)) return true;
    const first = program.slice(loopStart).find((one) => !skipsNoRow(one));
    return first !== undefined && functionOf(first) === check;
  });
  return isCounted ? null : "a loop of SQLite's plan that cannot be stopped";
}

/** Whether a function call may be slow. SQLite sets a bit in the call's `p1` for each constant argument. */
function mayBeSlow(call: Instruction): boolean {
  return ((slowUnlessConstant.get(functionOf(call) ?? "") ?? 0) & ~call.p1) !== 0;
}
