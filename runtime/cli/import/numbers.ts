/** Parses the numbers in an imported file as people write them: with a decimal point or comma, and thousands separators. */
import { integerValue, isInt64, realValue, type Value } from "../../../core/crdt/value.ts";
import { isExact, significant } from "../../client/wire/value-text.ts";

export type Mark = "point" | "comma";

const patterns: Readonly<Record<Mark, RegExp>> = {
  point: /^([-+]?)(\d*|[1-9]\d{0,2}([, '’])(?:\d{3}\3|\d\d,)*\d{3})(?:\.(\d+))?(e[-+]?\d+)?$/i,
  comma: /^([-+]?)(\d*|[1-9]\d{0,2}([. '’])(?:\d{3}\3)*\d{3})(?:,(\d+))?(e[-+]?\d+)?$/i,
};

/** Rewrites a number as SQL would write it. @returns null if it is none with this decimal mark. */
export function plainDigits(text: string, mark: Mark): string | null {
  if (mark === "point" && /^-?\d+\.\d+$/.test(text)) return text;
  // Full-width digits, no-break spaces and the typographic minus; not superscripts or fractions.
  const usual = text.replace(/[\uff0b-\uff19\u00a0\u2009\u202f]/g, (c) => c.normalize("NFKC"));
  const match = patterns[mark].exec(usual.replace("\u2212", "-"));
  if (match === null) return null;
  const [, sign, whole = "", , fraction, exponent = ""] = match;
  if (whole === "" && fraction === undefined) return null;
  const digits = whole.replace(/\D/g, "") || "0";
  return `${sign === "-" ? "-" : ""}${digits}${fraction === undefined ? "" : `.${fraction}`}${exponent}`;
}

/** @param digits as `plainDigits` gives them. @returns null if SQLite cannot hold the number. */
export function plainNumber(digits: string): Exclude<Value, null> | null {
  if (/^-?\d+$/.test(digits)) {
    if (digits.length < 16) return Number(digits) || 0;
    const integer = BigInt(digits);
    return isInt64(integer) ? integerValue(integer) : null;
  }
  // Seventeen digits tell all doubles apart; more would be lost.
  if (digits.length > 18 && significant(digits).length > 17 && !isExact(digits)) return null;
  return realValue(Number(digits));
}

/** A number that reads the same everywhere, and is written back the same. */
export function isSmallInteger(text: string): boolean {
  return /^(?:0|-?[1-9]\d{0,14})$/.test(text);
}
