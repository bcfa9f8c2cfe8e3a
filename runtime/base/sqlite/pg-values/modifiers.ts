/** The sizes in `NUMERIC(10, 2)` and `VARCHAR(20)`, which SQLite ignores. */
import { decimalOf, parseNumeric, roundNumeric } from "./numbers.ts";
import { PgError } from "./pg-error.ts";
import { left } from "./strings.ts";
import { numericOf, type Stored, textOf } from "./text-forms.ts";

export interface Modifier {
  readonly size: number;
  /** Null for `VARCHAR`. */
  readonly scale: number | null;
}

export function modifierOf(declared: string): Modifier | null {
  const text = /\b(?:VARCHAR|CHARACTER\s+VARYING)\s*\(\s*([1-9]\d{0,6})\s*\)/i.exec(declared);
  if (text !== null) return { size: Number(text[1]), scale: null };
  const [, size, scale = 0] =
    /\b(?:NUMERIC|DECIMAL)\s*\(\s*([1-9]\d{0,2})\s*(?:,\s*(\d{1,3})\s*)?\)/i.exec(declared) ?? [];
  return size === undefined ? null : { size: Number(size), scale: Number(scale) };
}

/** The value that a column with this modifier stores. @throws PgError if it does not fit */
export function fit(value: Stored, { size, scale }: Modifier): Stored {
  if (scale === null) {
    const text = textOf(value);
    const kept = left(text, size);
    if (!/[^ ]/.test(text.slice(kept.length))) return kept;
    throw new PgError("22001", `value too long for type character varying(${size})`);
  }
  const rounded = roundNumeric(numericOf(value), scale);
  const decimal = decimalOf(rounded);
  if (decimal !== null && (decimal.digits === "" || decimal.point <= size - scale)) {
    return parseNumeric(rounded);
  }
  throw new PgError("22003", "numeric field overflow", {
    hint: `numeric(${size}, ${scale}) holds values below 10^${size - scale}`,
  });
}

/** Adds zeros up to `scale` decimal places. It never rounds, since other clients may have stored more. */
export function withZeros(text: string, scale: number): string {
  if (scale === 0 || text.endsWith("Infinity")) return text;
  const [whole, fraction = ""] = text.split(".");
  return `${whole}.${fraction.padEnd(scale, "0")}`;
}
