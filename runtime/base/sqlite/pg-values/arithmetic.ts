/** Arithmetic that fails where PostgreSQL's does. SQLite gives NULL for a division by zero and a REAL for an overflow. */
import { isInt64 } from "../../../../core/crdt/value.ts";
import { integerNameOf, numericResult } from "./casts.ts";
import {
  checkedInteger,
  type Decimal,
  decimalOf,
  numericText,
  parseNumeric,
  refusedNaN,
  roundEven,
  roundNumeric,
} from "./numbers.ts";
import { notSupported, PgError, quoted } from "./pg-error.ts";
import { floatOf, integerOf, numericOf, type Stored } from "./text-forms.ts";

export const divisionByZero = (): PgError => new PgError("22012", "division by zero");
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
  const [x, y] = [floatOf(a), floatOf(b)];
  if (type === "numeric" && operator !== "^" && Number.isFinite(x) && Number.isFinite(y))
    return decimalArithmetic(operator, numericOf(a), numericOf(b));
  const exact = operator === "^" ? power(x, y) : apply(operator, x, y);
  const result = type === "float4" ? Math.fround(exact) : exact;
  checkedFloat(result, [x, y], x === 0 || y === 0 || !"*/^".includes(operator));
  return type === "numeric" ? numericResult(result) : result;
}

function power(x: number, y: number): number {
  if (x === 0 && y < 0) throw new PgError("2201F", "zero raised to a negative power is undefined");
  if (x < 0 && Math.floor(y) !== y) {
    const message = "a negative number raised to a non-integer power yields a complex result";
    throw new PgError("2201F", message);
  }
  return x === 1 || (x === -1 && !Number.isFinite(y)) ? 1 : x ** y;
}

/** Computes in decimal and rounds once: in binary, 1.1 - 1 and 0.3 % 0.1 are wrong within 15 digits. */
function decimalArithmetic(operator: string, a: bigint | number, b: bigint | number): Stored {
  const decimals = [a, b].map((n) => decimalOf(numericText(n)) as Decimal);
  const scale = Math.max(...decimals.map((decimal) => decimal.scale));
  const [x = 0n, y = 0n] = decimals.map(({ negative, digits, point }) =>
    BigInt(`${negative ? "-" : ""}0${digits.padEnd(point + scale, "0")}`),
  );
  // A quotient gets enough places for 20 significant digits.
  const places = operator === "/" ? 20 + String(y).length : operator === "*" ? 2 * scale : scale;
  const unit = 10n ** BigInt(places);
  const units = apply(operator, operator === "/" ? x * unit : x, y);
  if (units % unit === 0n && isInt64(units / unit)) return units / unit;
  return numericResult(checkedFloat(Number(`${units}e-${places}`), []));
}

export function math(name: string, type: string, value: Stored, places: Stored = 0n): Stored {
  const isNumeric = type === "numeric";
  if (isNumeric && (name === "round" || name === "trunc")) {
    const digits = Math.max(-400, Math.min(400, Number(integerOf(places))));
    return parseNumeric(roundNumeric(numericOf(value), digits, name === "trunc"));
  }
  if (isNumeric && typeof value === "bigint" && (name === "floor" || name === "ceil")) return value;
  const x = isNumeric ? Number(numericResult(numericOf(value))) : floatOf(value);
  const result = checkedFloat(floatMath(name, x), [x], name !== "exp");
  return isNumeric ? numericResult(result) : result;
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
