/**
 * Bounds the bytes that a query works on for one row, by following the sizes of values through its bytecode
 * (sqlite.org/opcode.html). A short query can double a value thirty times, or copy a long parameter for every row.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import type { Parameters } from "../../../service/node-service.ts";
import { numberBytes, resultBytes, type Size, sizeOfText } from "./function-sizes.ts";
import type { Instruction } from "./nondeterminism.ts";

/** The size that a column of a table is taken to have. Wider rows are counted as several (`table-sizes.ts`). */
export const columnBytes = 200;

type Registers = Map<number, Size>;

const computed = (bytes: number): Size => ({ bytes, padding: Infinity });
const aNumber = computed(numberBytes);

/** The opcodes that put a number or NULL into the register `p2`, and those that put one into `p3`. */
const numberInP2 = /^(?:Integer|Int64|Real|Rowid|IdxRowid|IntCopy|Not|BitNot|IsTrue|ZeroOrNull)$/;
const numberInP3 = /^(?:Add|Subtract|Multiply|Divide|Remainder|(?:Bit)?(?:And|Or)|Shift\w+)$/;

/** If each instruction runs once. Infinity if there is no bound. */
export function bytesOfRound(program: readonly Instruction[], parameters: Parameters): number {
  const flow = new Flow(parameters);
  // The first instruction jumps to the constants, which stand at the end.
  const constantsAt = program[0]?.p2 ?? 0;
  for (let i = 0; i < program.length && flow.bytes < Infinity; i++) {
    const at = (constantsAt + i) % program.length;
    flow.step(at, program[at] as Instruction);
  }
  return flow.bytes;
}

class Flow {
  /** Worked on so far. */
  bytes = 0;
  readonly #parameters: Parameters;
  readonly #registers: Registers = new Map();
  /** What jumps bring to the addresses ahead. */
  readonly #ahead = new Map<number, Registers>();
  /** What coroutines have yielded. The arms of a UNION ALL yield in the same registers. */
  readonly #yielded: Registers = new Map();
  readonly #tables = new Set<number>();
  /** The longest value that a temporary table or a sorter may hold. */
  #storedBytes = columnBytes;

  constructor(parameters: Parameters) {
    this.#parameters = parameters;
  }

  step(at: number, instruction: Instruction): void {
    const { opcode, p1, p2, p3 } = instruction;
    merge(this.#ahead.get(at), this.#registers);
    this.#ahead.delete(at);
    if (this.#loads(instruction) || this.#computes(instruction)) return;
    if (opcode === "OpenRead" || opcode === "ReopenIdx") this.#tables.add(p1);
    else if (opcode === "EndCoroutine") merge(this.#yielded, this.#registers);
    else if (opcode !== "Init") {
      if (opcode === "Yield") merge(this.#registers, this.#yielded);
      // Any other instruction may read the registers that it names, and may jump. A wrong guess only raises the bound.
      this.#read([this.#at(p1), this.#at(p3)]);
      if (p2 <= at) return;
      const there = this.#ahead.get(p2) ?? new Map<number, Size>();
      this.#ahead.set(p2, merge(this.#registers, there));
    }
  }

  /** @returns false for another kind of instruction. */
  #loads({ opcode, p1, p2, p3, p4 }: Instruction): boolean {
    const registers = this.#registers;
    switch (opcode) {
      case "Null":
        for (let at = p2; at <= Math.max(p2, p3); at++) registers.set(at, aNumber);
        return true;
      case "String8":
        registers.set(p2, sizeOfText(p4 ?? ""));
        return true;
      case "Blob":
        registers.set(p2, computed(p1));
        return true;
      case "Variable":
        registers.set(p2, this.#variable(p1));
        return true;
      case "Column":
        registers.set(p3, computed(this.#tables.has(p1) ? columnBytes : this.#storedBytes));
        this.#read([this.#at(p3)]);
        return true;
      default: {
        const to = numberInP2.test(opcode) ? p2 : numberInP3.test(opcode) ? p3 : null;
        if (to === p3) this.#read([this.#at(p1), this.#at(p2)]);
        if (to !== null) registers.set(to, aNumber);
        return to !== null;
      }
    }
  }

  /** @returns false for another kind of instruction. */
  #computes({ opcode, p1, p2, p3, p4 }: Instruction): boolean {
    switch (opcode) {
      case "SCopy":
      case "Copy":
      case "Move": {
        const sizes = this.#range(p1, opcode === "SCopy" ? 1 : opcode === "Copy" ? p3 + 1 : p3);
        this.#read(sizes);
        sizes.forEach((size, i) => this.#registers.set(p2 + i, size));
        return true;
      }
      case "MakeRecord": {
        const sizes = this.#range(p1, p2);
        this.#read(sizes);
        for (const { bytes } of sizes) this.#storedBytes = Math.max(this.#storedBytes, bytes);
        return true;
      }
      case "Concat":
        this.#result(p3, this.#at(p1).bytes + this.#at(p2).bytes, 0);
        return true;
      case "Function":
      case "PureFunc":
      case "AggStep":
        this.#call(opcode === "AggStep" ? 0 : p1, p2, p3, p4 ?? "");
        return true;
      default:
        return false;
    }
  }

  #call(constants: number, from: number, to: number, called: string): void {
    const [, name = "", count = ""] = /^(.+)\((-?\d+)\)$/.exec(called) ?? [];
    // The bytecode does not count arguments whose number varies. They end at an unused register, or before it.
    let end = from + Math.max(0, Number(count));
    if (Number(count) < 0) while (this.#registers.has(end)) end++;
    const args = this.#range(from, end - from);
    const read = args.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#result(to, resultBytes(name.toLowerCase(), args, constants), read);
  }

  #result(register: number, bytes: number, read: number): void {
    this.#registers.set(register, computed(bytes));
    this.bytes += Math.max(bytes, read);
  }

  /** Handling a value of a column's size is part of what an instruction costs anyway. */
  #read(sizes: readonly Size[]): void {
    for (const { bytes } of sizes) this.bytes += Math.max(0, bytes - columnBytes);
  }

  #at(register: number): Size {
    return this.#registers.get(register) ?? aNumber;
  }

  #range(from: number, count: number): Size[] {
    return Array.from({ length: count }, (_, i) => this.#at(from + i));
  }

  #variable(number: number): Size {
    const parameters = this.#parameters;
    if (Array.isArray(parameters)) return sizeOfValue((parameters as readonly Value[])[number - 1]);
    return Object.values<Value>(parameters).map(sizeOfValue).reduce(larger, sizeOfValue(null));
  }
}

function sizeOfValue(value: Value | undefined): Size {
  if (typeof value === "string") return sizeOfText(value);
  return value instanceof Uint8Array ? computed(value.length) : { bytes: numberBytes, padding: 0 };
}

function larger(a: Size, b: Size): Size {
  return { bytes: Math.max(a.bytes, b.bytes), padding: Math.max(a.padding, b.padding) };
}

function merge(from: Registers | undefined, into: Registers): Registers {
  for (const [register, size] of from ?? [])
    into.set(register, larger(size, into.get(register) ?? size));
  return into;
}
