/**
 * What a query's bytecode (sqlite.org/opcode.html) suggests about its cost, for when many queries are slow at once and
 * the quick ones among them must be found. It only orders runs, so a wrong guess costs time and nothing else.
 */
import type { Instruction } from "./nondeterminism.ts";

export interface QueryPlan {
  /** Equal for queries that read the same tables and indexes in the same way, whatever their constants. */
  readonly shape: string;
  /** How deeply its loops are nested. A loop over a range of an index counts half. */
  readonly depth: number;
  /** The tables that it reads; null if unknown. */
  readonly tables: readonly string[] | null;
}

/** The depth of a recursive query, and of one whose bytecode is not known. */
const unboundedDepth = 64;

export const unknownPlan: QueryPlan = { shape: "", depth: unboundedDepth, tables: null };

const loopEnd = /^(?:Next|Prev|VNext)$/;
const access = /^(?:Open|Seek|Rewind|Last|VOpen|Next|Prev|VNext)/;

export function planOf(
  program: readonly Instruction[] | null,
  tables: QueryPlan["tables"],
  isRecursive: boolean,
): QueryPlan {
  if (program === null) return { ...unknownPlan, tables };
  const shape = program
    .filter(({ opcode }) => access.test(opcode))
    // `p2` of `OpenRead` is the first page of the table or index.
    .map(({ opcode, p2 }) => (opcode === "OpenRead" ? p2 : opcode))
    .join(" ");
  return { shape, depth: isRecursive ? unboundedDepth : depthOf(program), tables };
}

function depthOf(program: readonly Instruction[]): number {
  // By how much the depth changes at each address.
  const changes = new Float64Array(program.length + 1);
  for (const [at, { opcode, p2: from }] of program.entries()) {
    if (!loopEnd.test(opcode)) continue;
    const weight = program[from - 1]?.opcode.startsWith("Seek") === true ? 0.5 : 1;
    changes[from] = (changes[from] ?? 0) + weight;
    changes[at + 1] = (changes[at + 1] ?? 0) - weight;
  }
  let [depth, deepest] = [0, 0];
  for (const change of changes) deepest = Math.max(deepest, (depth += change));
  return deepest;
}
