/**
 * Replaces the floating-point arithmetic of `liquidjs` with that of the Liquid template language: integers have any size and
 * divide to integers, and floats are added and multiplied as decimals (0.1 plus 0.2 is 0.3).
 */
import { type Engine, type Filter, liquidPackage } from "./liquid.ts";

const { Drop, Tokenizer } = liquidPackage;
const { rawJSON } = JSON as unknown as { rawJSON(this: void, text: string): unknown };

/** A float without a fraction, such as 4.0, which JavaScript cannot distinguish from an integer. It is written as `4`. */
export class WholeFloat extends Drop {
  readonly #value: number;

  constructor(value: number) {
    super();
    this.#value = value;
  }

  override valueOf(): number {
    return this.#value;
  }

  override toString(): string {
    return String(this.#value);
  }

  toJSON(): number {
    return this.#value;
  }
}

export function withoutWholeFloat(value: unknown): unknown {
  return value instanceof WholeFloat ? value.valueOf() : value;
}

// The engine has no option for how it reads literals.
const { readNumber } = Tokenizer.prototype;
Tokenizer.prototype.readNumber = function () {
  const token = readNumber.call(this);
  const number = token && decimalOf(token.getText());
  if (token && number) token.content = valueOf(number);
  return token;
};

/** A decimal number with the value `digits` / 10^`scale`. */
interface Decimal {
  readonly digits: bigint;
  readonly scale: number;
  readonly isFloat: boolean;
}

/** Liquid counts nil as 0, and reads numbers in text. @returns null if the value is not a finite number. */
function decimalOf(value: unknown): Decimal | null {
  const text = String((value ?? 0) as string | number).trim();
  const parts = /^([+-]?\d+)(?:\.(\d*))?(?:e([+-]?\d{1,3}))?$/.exec(text);
  if (parts === null) return null;
  const [, whole = "", fraction = "", exponent = "0"] = parts;
  const scale = fraction.length - Number(exponent);
  const digits = BigInt(whole + fraction) * 10n ** BigInt(Math.max(0, -scale));
  return {
    digits,
    scale: Math.max(0, scale),
    isFloat: value instanceof WholeFloat || text !== whole,
  };
}

/** Small integers become numbers, so that they equal the numbers of rows and templates. */
function valueOf({ digits, scale, isFloat }: Decimal): bigint | number | WholeFloat {
  const number = Number(`${digits}e-${scale}`);
  if (!isFloat) return Number.isSafeInteger(number) ? number : digits;
  return Number.isInteger(number) ? new WholeFloat(number) : number;
}

/** Both operands have `scale` digits after the point. @returns the digits, and their scale if it differs */
type Operation = (a: bigint, b: bigint, scale: number) => readonly [digits: bigint, scale?: number];

function remainder(a: bigint, b: bigint): bigint {
  if (b === 0n) throw new Error("division by zero");
  return ((a % b) + b) % b;
}

const plus: Operation = (a, b) => [a + b];
const floorDivision: Operation = (a, b) => [(a - remainder(a, b)) / b, 0];
const floatDivision: Operation = (a, b) => {
  // Enough digits that the quotient is rounded only once.
  const scale = 40 + String(b).length;
  return [floorDivision(a * 10n ** BigInt(scale), b, 0)[0], scale];
};

const operations: Readonly<Record<string, Operation>> = {
  plus,
  minus: (a, b) => [a - b],
  times: (a, b, scale) => [a * b, 2 * scale],
  modulo: (a, b) => [remainder(a, b)],
  abs: (a) => [a < 0n ? -a : a],
};

function compute(operation: Operation, a: Decimal, b: Decimal): Decimal {
  const common = Math.max(a.scale, b.scale);
  const aligned = (one: Decimal): bigint => one.digits * 10n ** BigInt(common - one.scale);
  const [digits, scale = common] = operation(aligned(a), aligned(b), common);
  return { digits, scale, isFloat: a.isFloat || b.isFloat };
}

export function useLiquidNumbers(liquid: Engine): void {
  /** @param exact returns null to fall back to the engine's own filter, which also handles values that are not numbers. */
  const replace = (
    name: string,
    exact: (a: Decimal, b: Decimal, third: unknown) => Decimal | null,
  ): void => {
    const usual = liquid.filters[name] as Filter;
    liquid.registerFilter(name, function (...values) {
      const [a, b] = [decimalOf(values[0]), decimalOf(values[1])];
      const result = a && b && exact(a, b, values[2]);
      if (result !== null) return valueOf(result);
      return usual.apply(
        this,
        values.map((one) => (typeof one === "bigint" ? Number(one) : one)),
      );
    });
  };
  for (const [name, operation] of Object.entries(operations))
    replace(name, (a, b) => compute(operation, a, b));
  replace("divided_by", (a, b, floors) => {
    if ((a.isFloat || b.isFloat) && !floors) return compute(floatDivision, a, b);
    return { ...compute(floorDivision, a, b), isFloat: false };
  });
  const isLess = (a: Decimal, b: Decimal): boolean => compute((x, y) => [x - y], a, b).digits < 0n;
  replace("at_least", (a, b) => (isLess(a, b) ? b : a));
  replace("at_most", (a, b) => (isLess(b, a) ? b : a));
  for (const name of ["ceil", "floor", "to_integer"]) replace(name, (a) => (a.isFloat ? null : a));
  replace("round", (a, places) => {
    if (!a.isFloat) return places.digits < 0n ? null : a;
    return places.digits > 0n && a.scale === 0 ? a : null;
  });
  liquid.registerFilter(
    "sum",
    sumOf(liquid.filters["map"] as Filter, liquid.filters["sum"] as Filter),
  );
  for (const name of ["json", "jsonify", "inspect"]) liquid.registerFilter(name, json);
}

/**
 * Parses JSON text into values like those of rows: integers keep all their digits, and `4.0` stays a float.
 * @param float returns the one object for this float @throws SyntaxError
 */
export function parseJson(text: string, float: (value: number) => WholeFloat): unknown {
  return JSON.parse(text, (_: string, value: unknown, context?: { source?: string }) => {
    if (typeof value !== "number") return value;
    const source = context?.source ?? "";
    if (!/^-?\d+$/.test(source)) return Number.isInteger(value) ? float(value) : value;
    return Number.isSafeInteger(value) ? value : BigInt(source);
  });
}

function json(value: unknown, space: unknown): string {
  const exact = (_: string, one: unknown): unknown =>
    typeof one === "bigint" ? rawJSON(String(one)) : one;
  return JSON.stringify(value, exact, space as number | undefined);
}

function sumOf(map: Filter, usual: Filter): Filter {
  return function* (list, column): Generator<unknown, unknown, unknown[]> {
    const values = column === undefined ? [list].flat() : yield map.call(this, list, column);
    const numbers = values.map(decimalOf).filter((value) => value !== null);
    if (numbers.length < values.length) return yield usual.call(this, values);
    return valueOf(
      numbers.reduce((a, b) => compute(plus, a, b), { digits: 0n, scale: 0, isFloat: false }),
    );
  };
}
