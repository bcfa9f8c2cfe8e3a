/** Parses and prints integers, floats and `numeric` values as PostgreSQL does, with its range checks. */
import { isInt64 } from "../../../../core/crdt/value.ts";
import { invalidInput, notSupported, PgError, quoted, trimmed } from "./pg-error.ts";

/** Each type's values are at least the first and less than the second. */
const integerRanges = {
  smallint: [-(2n ** 15n), 2n ** 15n],
  integer: [-(2n ** 31n), 2n ** 31n],
  bigint: [-(2n ** 63n), 2n ** 63n],
  oid: [0n, 2n ** 32n],
} as const;
export type IntegerType = keyof typeof integerRanges;
export type FloatType = "real" | "double precision";

/** The decimal digits that survive a conversion to a double and back. */
const exactDigits = 15;

export function checkedInteger(n: bigint, type: IntegerType): bigint {
  const [least, beyond] = integerRanges[type];
  if (n < least || n >= beyond) throw new PgError("22003", `${type} out of range`);
  return n;
}

const outOfRange = (text: string, type: string): PgError =>
  new PgError("22003", `value ${quoted(text)} is out of range for type ${type}`);

export function parseInteger(text: string, type: IntegerType): bigint {
  const found = /^([+-]?)(\d+)$/.exec(trimmed(text));
  if (found === null) throw invalidInput(type, text);
  const digits = (found[2] as string).replace(/^0+/, "");
  const [least, beyond] = integerRanges[type];
  const n = digits.length > 19 ? beyond : BigInt(`${found[1]}0${digits}`);
  if (n < least || n >= beyond) throw outOfRange(text, type);
  return n;
}

const decimalSyntax = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
const infinitySyntax = /^[+-]?inf(?:inity)?$/i;

export const refusedNaN = (): PgError =>
  notSupported("NaN is not supported", "SQLite cannot store it; use NULL");

export function parseFloating(text: string, type: FloatType): number {
  const bare = trimmed(text);
  if (infinitySyntax.test(bare)) return bare.startsWith("-") ? -Infinity : Infinity;
  if (/^[+-]?nan$/i.test(bare)) throw refusedNaN();
  const decimal = decimalOf(bare);
  if (decimal === null) throw invalidInput(type, text);
  const n = type === "real" ? Math.fround(Number(bare)) : Number(bare);
  if (!Number.isFinite(n) || (n === 0 && decimal.digits !== "")) throw outOfRange(text, type);
  return n;
}

/** The shortest text that reads back as `n`, with an exponent where PostgreSQL writes one. */
export function floatingText(n: number, type: FloatType): string {
  if (!Number.isFinite(n) || n === 0) return String(n);
  let shortest = n;
  if (type === "real") {
    for (let digits = 1; digits <= 9; digits++) {
      shortest = Number(n.toPrecision(digits));
      if (Math.fround(shortest) === Math.fround(n)) break;
    }
  }
  const size = Math.abs(shortest);
  if (size >= 1e-4 && size < (type === "real" ? 1e6 : 1e15)) return String(shortest);
  return shortest.toExponential().replace(/(?<=e[+-])\d$/, "0$&");
}

/** The number 0.`digits` × 10^`point`. */
export interface Decimal {
  readonly negative: boolean;
  /** Without leading or trailing zeros; empty for zero. */
  readonly digits: string;
  readonly point: number;
  /** How many digits were written after the decimal point. */
  readonly scale: number;
}

export function decimalOf(text: string): Decimal | null {
  const found = decimalSyntax.exec(text);
  if (found === null) return null;
  const [, sign, whole = "", fraction = "", exponent = "0"] = found;
  const all = whole + fraction;
  const scale = Math.max(0, fraction.length - Number(exponent));
  const first = all.search(/[1-9]/);
  if (first < 0) return { negative: false, digits: "", point: 0, scale };
  let end = all.length;
  while (all[end - 1] === "0") end--;
  const point = whole.length - first + Number(exponent);
  return { negative: sign === "-", digits: all.slice(first, end), point, scale };
}

export function decimalText({ negative, digits, point, scale }: Decimal): string {
  const whole = point > 0 ? digits.slice(0, point).padEnd(point, "0") : "0";
  const fraction = point < 0 ? "0".repeat(-point) + digits : digits.slice(point);
  return `${negative ? "-" : ""}${whole}${scale > 0 ? `.${fraction.padEnd(scale, "0")}` : ""}`;
}

/** A `numeric` is stored as an INTEGER or a REAL. A REAL stands for its shortest text, and any other number is refused. */
export function parseNumeric(text: string): bigint | number {
  const bare = trimmed(text);
  const decimal = decimalOf(bare);
  if (decimal === null) {
    if (infinitySyntax.test(bare) || /^nan$/i.test(bare)) return parseFloating(bare, "real");
    throw invalidInput("numeric", text);
  }
  if (decimal.point >= decimal.digits.length && decimal.point <= 19) {
    const n = BigInt(decimalText({ ...decimal, scale: 0 }));
    if (isInt64(n)) return n;
  }
  const stored = decimalOf(String(Number(bare)));
  if (stored?.digits === decimal.digits && stored.point === decimal.point) return Number(bare);
  throw new PgError("22003", `numeric value ${quoted(text)} cannot be stored exactly`, {
    hint: `round it to ${exactDigits} significant digits, or store it as text`,
  });
}

/** Rounds as a cast from `double precision` does, so that 0.1 + 0.2 is 0.3. */
export function toNumeric(n: number): number {
  const rounded = Number(n.toPrecision(exactDigits));
  return Number.isFinite(rounded) ? rounded : n;
}

/** The digits that a `numeric` may have on each side of the point, which bounds the work of an operation. */
export const maxDigits = 1000;

/** The value without an exponent. Text keeps all its digits and trailing zeros. */
export function numericText(n: bigint | number | string): string {
  const text = String(n);
  if (typeof n !== "string" && !text.includes("e")) return text;
  const decimal = decimalOf(trimmed(text));
  if (decimal === null) return String(parseNumeric(text));
  if (decimal.point <= maxDigits && decimal.scale <= maxDigits) return decimalText(decimal);
  throw new PgError(
    "22003",
    `a numeric can have at most ${maxDigits} digits on each side of the point`,
  );
}

/** Rounds half to even, as C's `rint` does. */
export function roundEven(n: number): number {
  const rounded = Math.round(n);
  return rounded - n === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}
