/**
 * Exact arithmetic on PostgreSQL's `numeric`. A result is text, with the digits and the scale that PostgreSQL gives it. It becomes
 * one of SQLite's numbers only where it is stored, or where SQLite itself computes with it.
 *
 * decimal.js is not used because it keeps no scale, and takes twice as long for a sum of prices and ten times as long for one of
 * integers.
 */
import { type Decimal, decimalOf, decimalText, numericText, refusedNaN } from "./numbers.ts";
import { PgError } from "./pg-error.ts";

type Numeric = bigint | number | string;

/** The number `units` / 10^`scale`. */
interface Fixed {
  readonly units: bigint;
  readonly scale: number;
}

export const divisionByZero = (): PgError => new PgError("22012", "division by zero");
export const isInfinite = (n: Numeric): boolean => String(n).endsWith("Infinity");

function fixedOf(n: Numeric): Fixed {
  if (typeof n === "bigint") return { units: n, scale: 0 };
  const [whole = "", fraction = ""] = numericText(n).split(".");
  return { units: BigInt(whole + fraction), scale: fraction.length };
}

const decimal = ({ units, scale }: Fixed): Decimal => decimalOf(`${units}e${-scale}`) as Decimal;
const written = (n: Fixed): string => decimalText(decimal(n));
const unitsAt = ({ units, scale }: Fixed, wanted: number): bigint =>
  wanted === scale ? units : units * 10n ** BigInt(wanted - scale);

function add(a: Fixed, b: Fixed, sign: bigint): Fixed {
  const scale = Math.max(a.scale, b.scale);
  return { units: unitsAt(a, scale) + sign * unitsAt(b, scale), scale };
}

/** Divides integers. `mode` is round (halves away from zero), trunc, floor or ceil. */
function quotient(a: bigint, b: bigint, mode: string): bigint {
  if (mode === "round") return (2n * a) / b - a / b;
  const sign = a < 0n === b < 0n ? 1n : -1n;
  return a / b + (a % b !== 0n && mode === (sign > 0n ? "ceil" : "floor") ? sign : 0n);
}

/** The first digit in base 10,000, and its position. */
function leading(n: Fixed): { digit: number; weight: number } {
  const { digits, point } = decimal(n);
  if (digits === "") return { digit: 0, weight: 0 };
  const weight = Math.ceil(point / 4) - 1;
  return { digit: Number(digits.padEnd(4, "0").slice(0, point - 4 * weight)), weight };
}

/** PostgreSQL estimates the quotient's size in base 10,000, and gives it at least 16 significant digits. */
function divide(a: Fixed, b: Fixed): Fixed {
  const [x, y] = [leading(a), leading(b)];
  const weight = x.weight - y.weight - Number(x.digit <= y.digit);
  const scale = Math.max(Math.min(16 - 4 * weight, 1000), a.scale, b.scale);
  return { units: quotient(unitsAt(a, scale + b.scale), b.units, "round"), scale };
}

/** One of `+ - * / %` on finite values. */
export function decimalArithmetic(operator: string, left: Numeric, right: Numeric): string {
  const [a, b] = [fixedOf(left), fixedOf(right)];
  if (operator === "+" || operator === "-") return written(add(a, b, operator === "+" ? 1n : -1n));
  if (operator === "*") return written({ units: a.units * b.units, scale: a.scale + b.scale });
  if (b.units === 0n) throw divisionByZero();
  if (operator === "/") return written(divide(a, b));
  const scale = Math.max(a.scale, b.scale);
  return written({ units: unitsAt(a, scale) % unitsAt(b, scale), scale });
}

/** Rounds in decimal: in binary, 1.005 is below the half. @param mode round, trunc, floor or ceil */
export function roundNumeric(n: Numeric, places: number, mode = "round"): string {
  if (isInfinite(n)) return String(n);
  const given = fixedOf(n);
  const units =
    places >= given.scale
      ? unitsAt(given, places)
      : quotient(given.units, 10n ** BigInt(given.scale - places), mode);
  return written({ units, scale: places });
}

/** A variance or standard deviation of `count` finite values. @param name the aggregate's, such as stddev_pop */
export function spread(name: string, count: bigint, sum: Numeric, squares: Numeric): string | null {
  const divisor = count * (name.endsWith("_pop") ? count : count - 1n);
  if (divisor <= 0n) return null;
  if (isInfinite(squares)) throw refusedNaN();
  const dividend = fixedOf(
    decimalArithmetic(
      "-",
      decimalArithmetic("*", count, squares),
      decimalArithmetic("*", sum, sum),
    ),
  );
  if (dividend.units <= 0n) return "0";
  const variance = divide(dividend, fixedOf(divisor));
  return name.startsWith("var") ? written(variance) : rootAt(variance, variance.scale);
}

/** The square root, with at least 16 digits, which PostgreSQL estimates from the groups of four before the point. */
export function squareRoot(value: Numeric): string {
  const x = fixedOf(value);
  return rootAt(x, Math.max(15 - 2 * leading(x).weight, x.scale));
}

function rootAt(x: Fixed, scale: number): string {
  if (x.units < 0n) throw new PgError("2201F", "cannot take square root of a negative number");
  // Newton's method finds twice the root, so that it can be rounded.
  const square = 4n * unitsAt(x, 2 * scale);
  let root = 1n << BigInt(2 * square.toString(16).length);
  while (root * root > square) root = (root + square / root) / 2n;
  return written({ units: (root + 1n) / 2n, scale });
}

/** Text that sorts as the numbers do: a class (0 to 4, from -Infinity up), the exponent, the digits; complemented if negative. */
export function numericKey(n: Numeric): string {
  if (isInfinite(n)) return Number(n) < 0 ? "0" : "4";
  const { negative, digits, point } = decimalOf(numericText(n)) as Decimal;
  if (digits === "") return "2";
  const size = `${5000 + point}${digits}`;
  return negative ? `1${size.replace(/\d/g, (digit) => String(9 - Number(digit)))}~` : `3${size}`;
}

/** The state of `sum()`. Values can be taken out again, as a window's frame moves. */
export class Sum {
  #total: Fixed = { units: 0n, scale: 0 };
  #count = 0n;
  readonly #infinite = { positive: 0n, negative: 0n };

  add(n: Numeric, sign: bigint): void {
    this.#count += sign;
    if (isInfinite(n)) this.#infinite[Number(n) < 0 ? "negative" : "positive"] += sign;
    else this.#total = add(this.#total, fixedOf(n), sign);
  }

  result(): string | null {
    const { positive, negative } = this.#infinite;
    if (positive && negative) throw refusedNaN();
    if (positive || negative) return positive ? "Infinity" : "-Infinity";
    return this.#count === 0n ? null : written(this.#total);
  }
}
