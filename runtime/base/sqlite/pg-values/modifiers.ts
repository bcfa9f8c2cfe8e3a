/** Enforces PostgreSQL's type modifiers: the sizes in `NUMERIC(10, 2)`, `VARCHAR(20)` and `TIMESTAMP(3)`, which SQLite ignores. */
import { textToNumber } from "../../../../core/sql/sqlite-number.ts";
import { mapArrayText } from "./arrays.ts";
import { formOf } from "./casts.ts";
import { roundNumeric } from "./decimals.ts";
import { intervalText, parseInterval } from "./intervals.ts";
import { decimalOf, numericText, parseNumeric, toNumeric } from "./numbers.ts";
import { notSupported, PgError, quoted } from "./pg-error.ts";
import { left, unpadded } from "./strings.ts";
import { instantOf, numericOf, type Stored, textOf } from "./text-forms.ts";
import { clockText, day, parseTime, timestampText } from "./times.ts";

export interface Modifier {
  readonly size: number;
  /** Null except for `NUMERIC`. */
  readonly scale: number | null;
  /** A `character(n)` that is written with its full padding is stored so, as release 0.3.0 and its clients expect. */
  readonly keepsPadding?: boolean;
}

/** A pseudo-modifier for a text or JSON column whose affinity makes SQLite convert numeric text, and for an array without a size. */
export const numericAffinity: Modifier = { size: -1, scale: null };

/** @returns null if the type takes no such modifier */
export function modifierOf(type: string, size: number, scale = 0): Modifier | null {
  if (/^numeric\b/.test(type))
    return size >= 1 && size <= 1000 && scale >= 0 && scale <= 1000 ? { size, scale } : null;
  if (type.startsWith("time")) return size >= 0 ? { size: Math.min(size, 6), scale: null } : null;
  return /^(?:var|bp)char\b/.test(type) && size >= 1 && size <= 10_485_760
    ? { size, scale: null }
    : null;
}

/** What follows the value and the type in a call of `pg_fit`. */
export const fitArguments = ({ size, scale, keepsPadding }: Modifier): number[] =>
  keepsPadding ? [size, -1] : scale === null ? [size] : [size, scale];

/** PostgreSQL's `atttypmod`. */
export function typmodOf(type: string, modifier: Modifier | null): number {
  if (modifier === null || modifier.size < 0) return -1;
  const { size, scale } = modifier;
  return type.startsWith("time") ? size : 4 + (scale === null ? size : (size << 16) + scale);
}

/** The value that a column with this modifier stores. @throws PgError if it does not fit */
export function fit(value: Stored, type: string, modifier: Modifier): Stored {
  const { size, scale } = modifier;
  if (type.endsWith("[]")) {
    const [text, element] = [formOf(type).format(value), type.slice(0, -2)];
    if (size === numericAffinity.size) return text;
    return mapArrayText(text, (item) => formOf(element).format(fit(item, element, modifier)));
  }
  if (size === numericAffinity.size) return unconverted(textOf(value), type);
  if (scale !== null) return fitNumeric(value, size, scale);
  if (type === "time") return clockText(roundMicros(parseTime(textOf(value), "time").clock, size));
  if (type === "interval") {
    const interval = parseInterval(textOf(value));
    return intervalText({ ...interval, micros: roundMicros(interval.micros, size) });
  }
  if (type === "timetz")
    return textOf(value).replace(/^[\d:.]+/, (clock) => textOf(fit(clock, "time", modifier)));
  if (type.startsWith("timestamp")) {
    // PostgreSQL rounds a half away from the year 2000.
    const epoch = 10_957n * day;
    return timestampText(epoch + roundMicros(instantOf(value) - epoch, size));
  }
  const text = textOf(value);
  const kept = left(text, size);
  const trims = type === "bpchar" && !(modifier.keepsPadding && left(kept, size - 1) !== kept);
  if (!/[^ ]/.test(text.slice(kept.length))) return trims ? unpadded(kept) : kept;
  const name = type === "bpchar" ? "character" : "character varying";
  throw new PgError("22001", `value too long for type ${name}(${size})`);
}

function roundMicros(micros: bigint, places: number): bigint {
  const unit = 10n ** BigInt(6 - places);
  return ((micros + (micros < 0n ? -unit : unit) / 2n) / unit) * unit;
}

function unconverted(text: string, type: string): string {
  const n = textToNumber(text);
  if (n === null || (textOf(n) === text && !text.includes("e"))) return text;
  const [given, kept] = [decimalOf(text.trim()), decimalOf(textOf(n))];
  if (type !== "text" && given?.digits === kept?.digits && given?.point === kept?.point)
    return text;
  throw notSupported(
    `the column's declared type would store ${quoted(text)} as the number ${textOf(n)}`,
    `Declare the column ${type === "text" ? "" : `${type.toUpperCase()} `}TEXT.`,
  );
}

function fitNumeric(value: Stored, size: number, scale: number): Stored {
  const rounded = roundNumeric(numericOf(value), scale);
  const decimal = decimalOf(rounded);
  if (decimal !== null && (decimal.digits === "" || decimal.point <= size - scale)) {
    return parseNumeric(rounded);
  }
  throw new PgError("22003", "numeric field overflow", {
    hint: `numeric(${size}, ${scale}) holds values below 10^${size - scale}`,
  });
}

/**
 * Adds zeros up to `scale` decimal places. Other clients may have stored more places. Those are kept, apart from the
 * error that SQLite's binary arithmetic leaves beyond 15 digits.
 */
export function withZeros(value: Stored, scale: number): string {
  const exact = numericText(numericOf(value));
  const isLonger =
    scale > 0 && typeof value === "number" && (exact.split(".")[1] ?? "").length > scale;
  const text = isLonger ? numericText(toNumeric(value)) : exact;
  if (scale === 0 || text.endsWith("Infinity")) return text;
  const [whole, fraction = ""] = text.split(".");
  return `${whole}.${fraction.padEnd(scale, "0")}`;
}
