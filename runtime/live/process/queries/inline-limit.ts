/**
 * Decides whether a query may run in the process that all subscriptions share. SQLite cannot be interrupted, and one
 * write can make a quick query slow, so the last run proves nothing. The bytecode (sqlite.org/opcode.html) bounds the
 * worst case instead: every loop is taken to run inside every other.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import { lengthOf } from "../../../readers/bounded-query.ts";
import type { Parameters } from "../../../service/node-service.ts";
import { sizeOf } from "../../../service/query-rules.ts";
import type { Instruction } from "./nondeterminism.ts";
import { bytesOfRound } from "./value-sizes.ts";

/** SQLite runs this many instructions in some ten milliseconds. */
const mostInstructions = 1_000_000;
/** The SQL function that joins call for each table row that they visit. It throws after too many. */
export const visitFunction = "patina_visit";
/** The SQL function that is given the length of each value before any other function gets the value. It throws too. */
export const widthFunction = "patina_width";

/** Working on this many bytes of values takes about as long as an instruction. */
const bytesOfInstruction = 40;
/** A query that may work on more for a single row is slow. */
const mostRoundBytes = 256 * 1024;

/** Functions whose time is the product of two lengths, with the bit of the argument that is usually a short constant. */
const patternBits = new Map([
  ...["like(2)", "like(3)", "glob(2)"].map((name) => [name, 1] as const),
  ...[
    "instr(2)",
    "trim(2)",
    "ltrim(2)",
    "rtrim(2)",
    "replace(3)",
    "unhex(2)",
    "json_patch(2)",
    "jsonb_patch(2)",
  ].map((name) => [name, 2] as const),
]);
/** Those functions may compare each byte of a value with each of the constants. Past this length they are slow. */
const mostPatternBytes = 100;
/** A result may have this many more columns than the query reads. */
const mostRepeats = 16;
/** What may precede the call of `visitFunction` in a loop: none of these skips a row. */
const loopHead =
  /^(?:Idx(?:GT|GE|LT|LE|Rowid)|DeferredSeek|Rowid|Column|RealAffinity|S?Copy|Noop|Explain)$/;

/**
 * How many rows each table of the query may have. Infinity if the work between two result rows is bounded anyway; null
 * if the query may be slow on tables of any size. Not for recursive queries.
 */
export function mostRowsInline(
  program: readonly Instruction[],
  parameters: Parameters,
): number | null {
  if (mayBeSlow(program, parameters) || count(program, /^VOpen/) > 0) return null;
  const roundBytes = bytesOfRound(program, parameters);
  if (roundBytes > mostRoundBytes) return null;
  if (lengthOf(program) !== "long" && roundBytes < program.length * bytesOfInstruction)
    return Infinity;
  // A window reads its rows with several cursors, in loops that the bytecode does not show as such.
  if (count(program, /^OpenDup$/) > 0) return null;
  const loops = loopsOf(program);
  const overTables = loops.filter(({ isOverTable }) => isOverTable).length;
  // A temporary table may hold a row for each round of all loops over tables.
  const times = 1 + loops.length - overTables;
  // A list of VALUES is a coroutine that yields each of its rows.
  const values = count(program, /^Yield$/) ** count(program, /^InitCoroutine$/);
  // A row of 200 bytes takes up to four more instructions for each byte of a pattern.
  const instructions =
    program.length + 4 * patternBytes(program, parameters) + roundBytes / bytesOfInstruction;
  const rounds = mostInstructions / instructions / values ** times;
  return rounds < 1 ? null : Math.floor(rounds ** (1 / (Math.max(1, overTables) * times)));
}

/** Whether a re-run for one key is short or stops itself: each of its loops over a table counts the rows it visits. */
export function countsVisits(program: readonly Instruction[], parameters: Parameters): boolean {
  if (mayBeSlow(program, parameters)) return false;
  if (bytesOfRound(program, parameters) > mostRoundBytes) return false;
  const opened = cursorsOf(program, /^OpenRead$/);
  // An index of a table without rowids finds its row by `NotFound`, and always does.
  const skipsNoRow = ({ opcode, p1 }: Instruction): boolean =>
    loopHead.test(opcode) || (opcode === "NotFound" && opened.has(p1));
  return loopsOf(program).every(({ isOverTable, from }) => {
    const first = program.slice(from).find((one) => !skipsNoRow(one));
    // Without subqueries, the other loops go through the lists of IN.
    return !isOverTable || functionOf(first) === visitFunction;
  });
}

/** `||` counts as one. */
export function callsFunctions(program: readonly Instruction[]): boolean {
  return program.some(({ opcode }) => opcode.includes("Func") || opcode === "Concat");
}

interface Loop {
  /** The address at which each round begins. */
  readonly from: number;
  /** Whether it reads a table or an index, an automatic one included. */
  readonly isOverTable: boolean;
}

function loopsOf(program: readonly Instruction[]): Loop[] {
  const tables = cursorsOf(program, /^(?:OpenRead|ReopenIdx|OpenAutoindex)$/);
  // Sorted rows are read once, which costs no more than collecting them did.
  const sorted = cursorsOf(program, /^Sort$/);
  return program
    .filter(({ opcode, p1 }) => (opcode === "Next" || opcode === "Prev") && !sorted.has(p1))
    .map(({ p1, p2 }) => ({ from: p2, isOverTable: tables.has(p1) }));
}

function cursorsOf(program: readonly Instruction[], opcodes: RegExp): ReadonlySet<number> {
  return new Set(program.filter(({ opcode }) => opcodes.test(opcode)).map(({ p1 }) => p1));
}

/** Whether long values, which a write may bring at any time, would take far longer than reading them. */
function mayBeSlow(program: readonly Instruction[], parameters: Parameters): boolean {
  return searchesSlowly(program, parameters) || repeatsColumns(program);
}

/** Only a whole result row can be measured, and one that repeats a value is many times larger than a table's. */
function repeatsColumns(program: readonly Instruction[]): boolean {
  const tables = cursorsOf(program, /^(?:OpenRead|ReopenIdx)$/);
  const loads = program.filter(({ opcode, p1 }) => opcode === "Column" && tables.has(p1));
  const most = new Set(loads.map(({ p1, p2 }) => `${p1} ${p2}`)).size + mostRepeats;
  return program.some(({ opcode, p2 }) => opcode === "ResultRow" && p2 > most);
}

/** Whether a function may compare two long values at every position. */
function searchesSlowly(program: readonly Instruction[], parameters: Parameters): boolean {
  // `p1` of a call has a bit for each constant argument.
  if (program.some(({ p1, p4 }) => ((patternBits.get(p4 ?? "") ?? 0) & ~p1) !== 0)) return true;
  return patternBytes(program, parameters) > mostPatternBytes;
}

/** The length of all constants together, if any of them may be a pattern; else 0. */
function patternBytes(program: readonly Instruction[], parameters: Parameters): number {
  if (!program.some(({ p4 }) => patternBits.has(p4 ?? ""))) return 0;
  let bytes = 0;
  for (const value of Object.values<Value>(parameters))
    if (typeof value !== "number") bytes += sizeOf(value);
  for (const { opcode, p1, p4 } of program) {
    if (opcode === "String8") bytes += p4?.length ?? 0;
    else if (opcode === "Blob") bytes += p1;
  }
  return bytes;
}

function functionOf(instruction: Instruction | undefined): string | null {
  if (instruction === undefined || !instruction.opcode.includes("Func")) return null;
  return /^\w+/.exec(instruction.p4 ?? "")?.[0].toLowerCase() ?? null;
}

function count(program: readonly Instruction[], opcodes: RegExp): number {
  return program.filter(({ opcode }) => opcodes.test(opcode)).length;
}
