/** Constant folding on a query's bytecode, so that `nondeterminism.ts` sees that `date('n' || 'ow')` reads the current time. */
import Database from "better-sqlite3";
import type { Instruction, Program } from "./bytecode.ts";

type Constant = string | number;

/** Functions that are safe to evaluate here: cheap for short arguments, and without side effects. */
const textFunctions = new Set(
  "lower upper trim ltrim rtrim substr substring replace char concat concat_ws json_extract ->>".split(
    " ",
  ),
);
const maxLength = 256;
let scratch: Database.Database | null = null;

/** Yields each register with the constant computed into it. @param variables the bound values, indexed from 0. */
export function* computedConstants(
  program: Program,
  variables: readonly unknown[],
): Generator<readonly [register: number, value: Constant]> {
  const registers = new Map<number, Constant>();
  const set = (register: number, value: unknown): void => {
    if (typeof value === "number" || (typeof value === "string" && value.length <= maxLength))
      registers.set(register, value);
    else registers.delete(register);
  };
  // The first instruction jumps to the end, where SQLite sets up constants.
  const start = program[0]?.p2 ?? 0;
  for (const step of [...program.slice(start), ...program.slice(0, start)]) {
    const { opcode, p1, p2, p3, p4 } = step;
    if (opcode === "String8" || opcode === "Blob") set(p2, p4);
    else if (opcode === "Integer") set(p2, p1);
    else if (opcode === "Variable") set(p2, variables[p1 - 1]);
    else if (opcode === "Copy" || opcode === "SCopy") set(p2, registers.get(p1));
    else if (opcode === "Column") registers.delete(p3);
    else if (opcode === "Concat" || opcode === "Function") {
      set(p3, evaluate(step, registers));
      const value = registers.get(p3);
      if (value !== undefined) yield [p3, value];
    }
  }
}

/** Returns null if the result is not a known constant. */
function evaluate(
  { opcode, p1, p2, p4 }: Instruction,
  registers: ReadonlyMap<number, Constant>,
): unknown {
  if (opcode === "Concat") {
    const parts = [registers.get(p2), registers.get(p1)];
    return parts.includes(undefined) ? null : parts.join("");
  }
  const [name = ""] = (p4 ?? "").split("(");
  // p1 has one bit for each constant argument.
  const values = Array.from({ length: 32 - Math.clz32(p1) }, (_, i) => registers.get(p2 + i));
  if (!textFunctions.has(name) || values.length === 0 || values.includes(undefined)) return null;
  scratch ??= new Database(":memory:");
  try {
    return scratch
      .prepare(`SELECT "${name}"(${values.map(() => "?").join()})`)
      .pluck()
      .get(values);
  } catch {
    // A later argument is not constant, or one is invalid.
    return null;
  }
}
