/**
 * Finds the variables of a statement that are used as TEXT: stored in a column of that type, compared with text, or
 * passed to a text function or a full-text search. The bytecode shows this, because it applies the column's affinity to
 * the register that holds the variable.
 */
import type { Instruction, Program } from "./bytecode.ts";

/** SQLite's code for TEXT affinity, in a record's affinity string and in the flags of a comparison. */
const textLetter = "B";
const affinityMask = 0x47;
const comparisons = new Set(["Eq", "Ne", "Lt", "Le", "Gt", "Ge"]);
/** Functions whose arguments are all text. */
const takesText = /^(?:like|glob|lower|upper|[lr]?trim|replace|concat|concat_ws|unicode|unhex)\(/;
const givesText =
  /^(?:lower|upper|[lr]?trim|replace|concat|concat_ws|hex|printf|format|strftime)\(/;

/** @param columnTypes returns the types of the stored columns of a STRICT table, in order. */
export function textVariables(
  program: Program,
  columnTypes: (table: string) => readonly string[],
): number[] {
  const held = variablesByRegister(program);
  const variablesIn = (registers: readonly number[]): Set<number> =>
    new Set(registers.flatMap((register) => [...(held.get(register) ?? [])]));
  const ofText: number[] = [];
  const ofOtherType: number[] = [];
  const operands: number[] = [];
  /** The register into which the previous step has put text; 0 if it has not. */
  let textResult = 0;
  for (const line of program) {
    const { opcode, p1, p2, p3, p4, p5 } = line;
    if (opcode === "Affinity" || opcode === "MakeRecord") {
      Array.from((p4 ?? "").slice(0, p2)).forEach((letter, i) => {
        (letter === textLetter ? ofText : ofOtherType).push(p1 + i);
      });
    } else if (opcode === "TypeCheck") {
      columnTypes(p4 ?? "").forEach((type, i) => {
        (type === "TEXT" ? ofText : ofOtherType).push(p1 + i);
      });
    } else if (comparisons.has(opcode)) {
      const hasAffinity = (p5 & affinityMask) === textLetter.charCodeAt(0);
      if (hasAffinity || p1 === textResult || p3 === textResult) ofText.push(p1, p3);
    } else operands.push(...textOperands(line));
    const isText = opcode === "Concat" || (opcode === "Function" && givesText.test(p4 ?? ""));
    if (!comparisons.has(opcode)) textResult = isText ? p3 : 0;
  }
  // A number that a generated column or an index turns into text is still a number in its own column.
  const readAsText = variablesIn(operands).difference(variablesIn(ofOtherType));
  return [...variablesIn(ofText).union(readAsText)].toSorted((a, b) => a - b);
}

/** The registers that a step reads as text, whatever they hold. */
function textOperands({ opcode, p1, p2, p3, p4 }: Instruction): number[] {
  if (opcode === "Concat") return [p1, p2];
  if (opcode === "VFilter") {
    // FTS5 lists its constraints, M for MATCH. Their values follow the number of the plan and their count.
    const constraints = p4?.match(/[MLG]\d+|[r=<>]/g) ?? [];
    return constraints.flatMap((constraint, i) => (/^[MLG]/.test(constraint) ? [p3 + 2 + i] : []));
  }
  if (opcode !== "Function" || !takesText.test(p4 ?? "")) return [];
  // A variadic function declares -1 arguments. P1, the mask of constant arguments, then gives the last that matters.
  const declared = Number(/\((-?\d+)\)/.exec(p4 ?? "")?.[1]);
  return Array.from({ length: declared < 0 ? 32 - Math.clz32(p1) : declared }, (_, i) => p2 + i);
}

/** For each register, all the variables that it may ever hold. */
function variablesByRegister(program: Program): Map<number, Set<number>> {
  const held = new Map<number, Set<number>>();
  const hold = (place: number, variable: number): boolean => {
    const all = held.get(place) ?? new Set();
    const isNew = !all.has(variable);
    held.set(place, all.add(variable));
    return isNew;
  };
  for (const { opcode, p1, p2 } of program) if (opcode === "Variable") hold(p2, p1);
  if (held.size === 0) return held;
  const moves = movesOf(program);
  // Repeat until stable: a move may precede its source, because constants are set up at the end of the program.
  for (let changed = true; changed; ) {
    changed = false;
    for (const [from, to] of moves) {
      for (const variable of held.get(from) ?? []) if (hold(to, variable)) changed = true;
    }
  }
  return held;
}

type Move = readonly [from: number, to: number];

/** The data flow: from register to register, and through the statement's ephemeral tables. */
function movesOf(program: Program): Move[] {
  const moves: Move[] = [];
  /** For each record's register: the register of its first value, and the number of values. */
  const records = new Map<number, readonly [first: number, count: number]>();
  const ownTables = new Set<number>();
  const moveAll = (count: number, from: number, to: number): void => {
    for (let i = 0; i < count; i++) moves.push([from + i, to + i]);
  };
  for (const { opcode, p1, p2, p3 } of program) {
    if (opcode === "Copy") moveAll(p3 + 1, p1, p2);
    else if (opcode === "Move") moveAll(p3, p1, p2);
    else if (opcode === "SCopy") moveAll(1, p1, p2);
    else if (opcode === "MakeRecord") records.set(p3, [p1, p2]);
    else if (opcode === "OpenEphemeral") ownTables.add(p1);
    else if (opcode === "Column") moveAll(1, cell(p1, p2), p3);
    else if ((opcode === "Insert" || opcode === "IdxInsert") && ownTables.has(p1)) {
      const [from, count] = records.get(p2) ?? [0, 0];
      moveAll(count, from, cell(p1, 0));
    }
  }
  return moves;
}

/** A pseudo-register for a cursor's column, above all real ones. No table has more than 32,768 columns. */
function cell(cursor: number, column: number): number {
  return 2 ** 32 + cursor * 32_768 + column;
}
