/**
 * Decides from a query's bytecode (sqlite.org/opcode.html) whether it is certain to finish quickly. SQLite cannot be
 * interrupted from outside, so only such queries may run on a shared thread. A program is short if it has no loop, or
 * if every loop yields a row: the work between two rows is then bounded, however large the tables are. An opcode that
 * is not listed here makes a program long, so the lists need not be complete.
 */
import type { Instruction, Program } from "./bytecode.ts";

/** Opcodes that fall through to the next instruction, and cost one row's work or one B-tree lookup. */
const plain = new Set([
  "Add",
  "AddImm",
  "Affinity",
  "BeginSubrtn",
  "BitAnd",
  "BitNot",
  "BitOr",
  "Blob",
  "Cast",
  "Close",
  "CollSeq",
  "Column",
  "Copy",
  "DeferredSeek",
  "Divide",
  "Explain",
  "IdxRowid",
  "Int64",
  "Integer",
  "MakeRecord",
  "Move",
  "Multiply",
  "Noop",
  "Not",
  "Null",
  "NullRow",
  "OpenEphemeral",
  "OpenRead",
  "Real",
  "RealAffinity",
  "Remainder",
  "ReopenIdx",
  "ResultRow",
  // Without Gosub, it has nowhere to return to.
  "Return",
  "Rowid",
  "SCopy",
  "SeekHit",
  "SoftNull",
  "String",
  "String8",
  "Subtract",
  "TableLock",
  "Transaction",
  "Variable",
]);

/** Opcodes that fall through or jump to `p2`. */
const branches = new Set([
  "DecrJumpZero",
  "Eq",
  "Found",
  "Ge",
  "Gt",
  "IdxGE",
  "IdxGT",
  "IdxLE",
  "IdxLT",
  "If",
  "IfNot",
  "IfNotOpen",
  "IfNotZero",
  "IfNullRow",
  "IfPos",
  "IsNull",
  "Last",
  "Le",
  "Lt",
  "MustBeInt",
  "Ne",
  "Next",
  "NotExists",
  "NotFound",
  "NotNull",
  "Once",
  "Prev",
  "Rewind",
  "SeekGE",
  "SeekGT",
  "SeekLE",
  "SeekLT",
  "SeekRowid",
]);

const jumps = new Set(["Goto", "Init"]);

/** `row`: at most one row. `rows`: any number of rows, with bounded work for each. `long`: no guarantee. */
export type ProgramLength = "row" | "rows" | "long";

export function lengthOf(program: Program): ProgramLength {
  const next: (readonly number[])[] = [];
  for (let at = 0; at < program.length; at++) {
    const following = successors(program, at);
    if (following === null) return "long";
    next.push(following);
  }
  if (!hasCycle(next)) return "row";
  // A temporary table holds an IN list, since a loop that filled it would be found. One loop over such a list is short.
  const lists = new Set(
    program.flatMap(({ opcode, p1 }) => (opcode === "OpenEphemeral" ? p1 : [])),
  );
  const overList = program.findIndex(({ opcode, p1 }) => opcode === "Next" && lists.has(p1));
  if (overList >= 0) next[overList] = [overList + 1];
  const withoutRows = next.map((following, at) =>
    program[at]?.opcode === "ResultRow" ? [] : following,
  );
  return hasCycle(withoutRows) ? "long" : "rows";
}

/** The instructions that may follow the one at `at`; null if unknown. */
function successors(program: Program, at: number): readonly number[] | null {
  const { opcode, p2 } = program[at] as Instruction;
  if (opcode === "Halt") return [];
  // Only the constants of an IN list may be copied: stored values can be large.
  if (opcode === "IdxInsert")
    return program[at - 1]?.p2 === 1 &&
      /^(Variable|Integer|String8)$/.test(program[at - 2]?.opcode ?? "")
      ? [at + 1]
      : null;
  // MustBeInt without a jump target raises an error instead of jumping.
  if (plain.has(opcode) || (opcode === "MustBeInt" && p2 === 0)) return [at + 1];
  if (p2 < 0 || p2 >= program.length) return null;
  if (jumps.has(opcode)) return [p2];
  return branches.has(opcode) ? [at + 1, p2] : null;
}

function hasCycle(next: readonly (readonly number[])[]): boolean {
  /** 1: on the current path; 2: fully explored, and leads to no cycle. */
  const state = new Uint8Array(next.length);
  for (let start = 0; start < next.length; start++) {
    if (state[start] !== 0) continue;
    const path = [{ at: start, taken: 0 }];
    state[start] = 1;
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const to = next[top.at]?.[top.taken++];
      if (to === undefined) {
        state[top.at] = 2;
        path.pop();
      } else if (state[to] === 1) {
        return true;
      } else if (state[to] === 0) {
        state[to] = 1;
        path.push({ at: to, taken: 0 });
      }
    }
  }
  return false;
}
