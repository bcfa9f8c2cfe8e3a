/** Arithmetic that fails where PostgreSQL's does. SQLite gives NULL for a division by zero and a REAL for an overflow. */
import { integerNameOf, numericResult } from "./casts.ts";
import {
  decimalArithmetic,
  divisionByZero,
  isInfinite,
  roundNumeric,
  squareRoot,
} from "./decimals.ts";
import { checkedInteger, maxDigits, numericText, refusedNaN, roundEven } from "./numbers.ts";
import { notSupported, PgError, quoted } from "./pg-error.ts";
import { floatOf, integerOf, numericOf, type Stored } from "./text-forms.ts";

const unknown = (name: string): PgError => notSupported(`${quoted(name)} is not supported`);

function apply<N extends number | bigint>(operator: string, a: N, b: N): N {
  // The operators work alike on both types, which TypeScript cannot express.
  const [x, y] = [a as number, b as number];
  if (operator === "+") return (x + y) as N;
  if (operator === "-") return (x - y) as N;
  if (operator === "*") return (x * y) as N;
  if (operator !== "/" && operator !== "%") throw unknown(operator);
  if (Number(b) === 0) throw divisionByZero();
  return (operator === "/" ? x / y : x % y) as N;
}

/** @param canBeZero false if a zero can only be an underflow */
function checkedFloat(result: number, operands: readonly number[], canBeZero = true): number {
  if (Number.isNaN(result)) throw refusedNaN();
  if (!operands.every(Number.isFinite)) return result;
  if (!Number.isFinite(result)) throw new PgError("22003", "value out of range: overflow");
  if (result === 0 && !canBeZero) throw new PgError("22003", "value out of range: underflow");
  return result;
}

export function arithmetic(operator: string, type: string, a: Stored, b: Stored): Stored {
  const integer = integerNameOf(type);
  if (integer !== undefined)
    return checkedInteger(apply(operator, integerOf(a), integerOf(b)), integer);
  if (type === "numeric" && operator !== "^") {
    const operands = [numericOf(a), numericOf(b)] as const;
    if (!operands.some(isInfinite)) return decimalArithmetic(operator, ...operands);
  }
  const [x, y] = [floatOf(a), floatOf(b)];
  const exact = operator === "^" ? power(x, y) : apply(operator, x, y);
  const result = type === "float4" ? Math.fround(exact) : exact;
  checkedFloat(result, [x, y], x === 0 || y === 0 || !"*/^".includes(operator));
  return type === "numeric" ? approximated(result) : result;
}

function power(x: number, y: number): number {
  if (x === 0 && y < 0) throw new PgError("2201F", "zero raised to a negative power is undefined");
  if (x < 0 && Math.floor(y) !== y) {
    const message = "a negative number raised to a non-integer power yields a complex result";
    throw new PgError("2201F", message);
  }
  return x === 1 || (x === -1 && !Number.isFinite(y)) ? 1 : x ** y;
}

/** Powers and logarithms have the 15 digits of a double. They must at least cover the whole part. */
function approximated(result: number): Stored {
  if (Math.abs(result) < 1e15 || !Number.isFinite(result)) return numericResult(result);
  throw notSupported(
    "this numeric result would have only 15 correct digits",
    "Cast to double precision.",
  );
}

export function math(name: string, type: string, value: Stored, places: Stored = 0n): Stored {
  const isNumeric = type === "numeric";
  if (isNumeric && name === "abs") return numericText(numericOf(value)).replace("-", "");
  if (isNumeric && /^(?:round|trunc|floor|ceil)$/.test(name)) {
    const digits = Math.max(-maxDigits - 1, Math.min(maxDigits + 1, Number(integerOf(places))));
    return roundNumeric(numericOf(value), digits, name);
  }
  const x = floatOf(value);
  if (isNumeric && name === "sqrt" && x >= 0 && x < Infinity) return squareRoot(numericOf(value));
  const result = checkedFloat(floatMath(name, x), [x], name !== "exp");
  return isNumeric ? approximated(result) : result;
}

export const noDeviations = { count: 0, sum: 0, squares: 0 };

/** A step of Youngs and Cramer's method, which PostgreSQL uses for the variance of floats. */
export function withDeviation(before: typeof noDeviations, value: Stored | null = null) {
  if (value === null) return before;
  const x = floatOf(value);
  const [count, sum] = [before.count + 1, before.sum + x];
  const gap = x * count - sum;
  const squares = before.squares + (gap * gap) / (count * before.count || 1);
  return { count, sum, squares: checkedFloat(squares, [x]) };
}

function floatMath(name: string, x: number): number {
  switch (name) {
    case "round":
      return roundEven(x);
    case "trunc":
    case "floor":
    case "ceil":
    case "exp":
      return Math[name](x);
    case "sqrt":
      if (x < 0) throw new PgError("2201F", "cannot take square root of a negative number");
      return Math.sqrt(x);
    case "ln":
    case "log10":
      if (x > 0) return name === "ln" ? Math.log(x) : Math.log10(x);
      throw new PgError(
        "2201E",
        `cannot take logarithm of ${x < 0 ? "a negative number" : "zero"}`,
      );
    default:
      throw unknown(name);
  }
}
