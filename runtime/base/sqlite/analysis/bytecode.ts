/**
 * SQLite's bytecode for a statement (sqlite.org/opcode.html). It is not a stable interface, so only this folder reads
 * it: check these files when SQLite is upgraded.
 */
import type { Value } from "../../../../core/crdt/value.ts";

/** A line of `EXPLAIN`. */
export interface Instruction {
  readonly opcode: string;
  readonly p1: number;
  readonly p2: number;
  readonly p3: number;
  readonly p4: string | null;
  readonly p5: number;
}

export type Program = readonly Instruction[];

/** The values of a statement's variables, by position or by name. */
export type Bindings = readonly Value[] | Readonly<Record<string, Value>>;

/** A connection of better-sqlite3 or of `node:sqlite`. */
export interface Preparer {
  prepare(sql: string): { all(...values: never[]): unknown[] };
}

/**
 * @returns a function that gives the statement's program for these parameter values, on which the plan may depend.
 * @throws SQLite's error if the statement cannot be prepared.
 */
export function explain(db: Preparer, sql: string): (...values: unknown[]) => Program {
  const statement = db.prepare(explainSql(sql));
  return (...values) => statement.all(...(values as never[])) as Instruction[];
}

/** The EXPLAIN statement for `sql`, for a caller that runs it in another process. Pass its rows to `instructionOf`. */
export function explainSql(sql: string): string {
  return `EXPLAIN ${sql}`;
}

export function instructionOf([, opcode, p1, p2, p3, p4, p5]: readonly unknown[]): Instruction {
  return { opcode, p1, p2, p3, p4, p5 } as Instruction;
}

/** The name of the scalar function that the instruction calls, in lower case; null if it calls none. */
export function functionOf({ opcode, p4 }: Instruction): string | null {
  return opcode.includes("Func") ? (/^\w+/.exec(p4 ?? "")?.[0].toLowerCase() ?? null) : null;
}

/** Whether the program calls an SQL function. The `||` operator counts as one. */
export function callsFunctions(program: Program): boolean {
  return program.some(({ opcode }) => opcode.includes("Func") || opcode === "Concat");
}

/** Which tables and indexes the program opens, and how it finds their rows. Equal for programs with the same plan. */
export function accessesOf(program: Program): string {
  const accesses = program.flatMap(({ opcode, p2 }) => {
    if (opcode === "OpenRead" || opcode === "ReopenIdx") return [`${opcode} ${p2}`];
    return /^(?:Seek|Idx[GL]|Rewind$|Last$|Open|Sorter)/.test(opcode) ? [opcode] : [];
  });
  return accesses.join();
}

export function hasAggregates(program: Program): boolean {
  return program.some(({ opcode }) => /^(?:Agg|Count$)/.test(opcode));
}
