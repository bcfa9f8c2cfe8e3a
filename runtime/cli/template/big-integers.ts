/**
 * Makes Liquid's filters work with integers beyond 2^53, which rows hold as bigints. As they come, the filters throw on
 * them or round them.
 */
import type { Engine, Filter } from "./liquid.ts";

const { rawJSON } = JSON as unknown as { rawJSON(this: void, text: string): unknown };

/** Returns null if the result is no integer. @param c the filter's second argument. */
type Exact = (a: bigint, b: bigint, c: unknown) => bigint | null;

const modulo = (a: bigint, b: bigint): bigint => ((a % b) + b) % b;

const arithmetic: Readonly<Record<string, Exact>> = {
  abs: (a) => (a < 0n ? -a : a),
  at_least: (a, b) => (a > b ? a : b),
  at_most: (a, b) => (a < b ? a : b),
  ceil: (a) => a,
  floor: (a) => a,
  to_integer: (a) => a,
  round: (a, digits) => (digits < 0n ? null : a),
  plus: (a, b) => a + b,
  minus: (a, b) => a - b,
  times: (a, b) => a * b,
  modulo: (a, b) => (b === 0n ? null : modulo(a, b)),
  divided_by: (a, b, floors) => {
    if (b === 0n) return null;
    const rest = modulo(a, b);
    return rest === 0n || Boolean(floors) ? (a - rest) / b : null;
  },
};

export function keepIntegersExact(liquid: Engine): void {
  const wrap = (name: string, make: (usual: Filter) => Filter): void =>
    liquid.registerFilter(name, make(liquid.filters[name] as Filter));
  for (const name of ["json", "jsonify", "inspect"]) liquid.registerFilter(name, json);
  for (const [name, exact] of Object.entries(arithmetic)) {
    wrap(name, (usual) => exactly(exact, usual));
  }
  const { map } = liquid.filters as { readonly map: Filter };
  wrap("sum", (usual) => sumOf(map, usual));
}

function json(value: unknown, space: unknown): string {
  const exact = (_: string, one: unknown): unknown => (isBig(one) ? rawJSON(String(one)) : one);
  return JSON.stringify(value, exact, space as number | undefined);
}

/** Uses `exact` for integers of which one is a bigint, and otherwise `usual`, which computes in floating point. */
function exactly(exact: Exact, usual: Filter): Filter {
  return function (...values) {
    if (!values.some(isBig)) return usual.apply(this, values);
    const [a, b] = [integerOf(values[0]), integerOf(values[1])];
    const result = a === null || b === null ? null : exact(a, b, values[2]);
    if (result !== null) return shown(result);
    return usual.apply(
      this,
      values.map((value) => (isBig(value) ? Number(value) : value)),
    );
  };
}

function sumOf(map: Filter, usual: Filter): Filter {
  return function* (list, column): Generator<unknown, unknown, unknown[]> {
    const values = column === undefined ? [list].flat() : yield map.call(this, list, column);
    const integers = values.map(integerOf).filter((value) => value !== null);
    if (integers.length < values.length) return yield usual.call(this, values);
    return shown(integers.reduce((a, b) => a + b, 0n));
  };
}

function isBig(value: unknown): value is bigint {
  return typeof value === "bigint";
}

/** Liquid counts nil as 0, and reads numbers in text. @returns null if the value is no exact integer. */
function integerOf(value: unknown): bigint | null {
  if (isBig(value)) return value;
  if (value === null || value === undefined) return 0n;
  if (typeof value === "string") return /^-?\d+$/.test(value) ? BigInt(value) : null;
  return Number.isSafeInteger(value) ? BigInt(value as number) : null;
}

/** Small results become numbers, so that they equal the numbers of rows and templates. */
function shown(value: bigint): bigint | number {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}
