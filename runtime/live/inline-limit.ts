/**
 * Decides whether a query may run in the process that all subscriptions share. SQLite cannot be interrupted, and one
 * write can make a quick query slow, so the last run proves nothing. The bytecode (sqlite.org/opcode.html) bounds the
 * worst case instead: every loop is taken to run inside every other.
 */
import type { Value } from "../../core/crdt/value.ts";
import { lengthOf } from "../readers/bounded-query.ts";
import { sizeOf } from "../service/query-rules.ts";
import type { Instruction } from "./nondeterminism.ts";

/** SQLite runs this many instructions in some ten milliseconds. */
const mostInstructions = 1_000_000;
/** The SQL function that joins call for each table row that they visit. It throws after too many. */
export const visitFunction = "patina_visit";
/** The SQL function that is given the length of each value before any other function gets the value. It throws too. */
export const widthFunction = "patina_width";

/** A width or precision of `printf` that is an argument, or large. */
const wideFormat = /%[-+ #!,.\d]*(?:\*|\d{4})/;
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
/** Each of these may double the length of a value, and they may be nested. */
const doubling = new Set(["hex", "quote", "unistr_quote", "json_quote"]);
const mostDoublings = 6;
/** What may precede the call of `visitFunction` in a loop: none of these skips a row. */
const loopHead =
  /^(?:Idx(?:GT|GE|LT|LE|Rowid)|DeferredSeek|Rowid|Column|RealAffinity|S?Copy|Noop|Explain)$/;

/** What a query is made of besides its bytecode. */
export interface QueryTexts {
  /** Of the query, and of the views that it may use. */
  readonly sql: readonly string[];
  readonly parameters: readonly Value[];
}

/**
 * How many rows each table of the query may have. Infinity if the work between two result rows is bounded anyway; null
 * if the query may be slow on tables of any size. Not for recursive queries.
 */
export function mostRowsInline(program: readonly Instruction[], texts: QueryTexts): number | null {
  if (mayBeSlow(program, texts) || count(program, /^VOpen/) > 0) return null;
  if (lengthOf(program) !== "long") return Infinity;
  // A window reads its rows with several cursors, in loops that the bytecode does not show as such.
  if (count(program, /^OpenDup$/) > 0) return null;
  const loops = loopsOf(program);
  const overTables = loops.filter(({ isOverTable }) => isOverTable).length;
  // A temporary table may hold a row for each round of all loops over tables.
  const times = 1 + loops.length - overTables;
  // A list of VALUES is a coroutine that yields each of its rows.
  const values = count(program, /^Yield$/) ** count(program, /^InitCoroutine$/);
  // A row of 200 bytes takes up to four more instructions for each byte of a pattern.
  const instructions = program.length + 4 * patternBytes(program, texts);
  const rounds = mostInstructions / instructions / values ** times;
  return rounds < 1 ? null : Math.floor(rounds ** (1 / (Math.max(1, overTables) * times)));
}

/** Whether a re-run for one key is short or stops itself: each of its loops over a table counts the rows it visits. */
export function countsVisits(program: readonly Instruction[], texts: QueryTexts): boolean {
  if (mayBeSlow(program, texts)) return false;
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

export function callsFunctions(program: readonly Instruction[]): boolean {
  return program.some((instruction) => functionOf(instruction) !== null);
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

/**
 * Whether a function may make a huge value from small ones, or compare two long values at every position. The others
 * take about as long as reading their input.
 */
function mayBeSlow(program: readonly Instruction[], texts: QueryTexts): boolean {
  // `p1` of a call has a bit for each constant argument.
  if (program.some(({ p1, p4 }) => ((patternBits.get(p4 ?? "") ?? 0) & ~p1) !== 0)) return true;
  if (patternBytes(program, texts) > mostPatternBytes) return true;
  const called = program.map(functionOf);
  if (called.includes("zeroblob")) return true;
  if (called.filter((name) => name === "replace").length > 2) return true;
  if (called.filter((name) => doubling.has(name ?? "")).length > mostDoublings) return true;
  const formats = called.includes("printf") || called.includes("format");
  const all = [...texts.sql, ...texts.parameters];
  return formats && all.some((text) => typeof text === "string" && wideFormat.test(text));
}

/** The length of all constants together, if any of them may be a pattern; else 0. */
function patternBytes(program: readonly Instruction[], { parameters }: QueryTexts): number {
  if (!program.some(({ p4 }) => patternBits.has(p4 ?? ""))) return 0;
  let bytes = 0;
  for (const value of parameters) if (typeof value !== "number") bytes += sizeOf(value);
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
