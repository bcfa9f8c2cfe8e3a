/**
 * Reports the values that an import stores otherwise than the file has them. This is separate from the code that converts, so that
 * no conversion goes unreported, not even one that SQLite makes for a column's affinity.
 */
import { affinityOf, normalise } from "../../../core/crdt/affinity.ts";
import type { Affinity } from "../../../core/crdt/schema.ts";
import { isReal, type Value } from "../../../core/crdt/value.ts";
import { isExact, valueText } from "../../client/wire/value-text.ts";
import { plainDigits } from "./numbers.ts";
import { shownText, type Typed } from "./formats/records.ts";

export class Conversions {
  readonly #affinity: Affinity;
  readonly #reported = new Set<string>();

  /** @param type the column's declared type */
  constructor(type: string) {
    this.#affinity = affinityOf(type);
  }

  /** Describes the first conversion of each kind in the column. Otherwise null. */
  add(cell: string | Typed, value: Value): string | null {
    const text = typeof cell === "string" ? cell : (cell.written ?? cell.digits ?? cell.value);
    if (typeof text !== "string" || text === "") return null;
    const stored = normalise(value, this.#affinity);
    if (stored === text || (isReal(stored) && String(stored.real) === text)) return null;
    const isNumber =
      stored !== null && typeof stored !== "string" && !(stored instanceof Uint8Array);
    if (isNumber && shown(stored) === text) return null;
    const kind = kindOfConversion(text, stored);
    if (this.#reported.has(kind)) return null;
    this.#reported.add(kind);
    return `${shownText(text)} is stored as ${shown(stored)} (${kind})`;
  }
}

function shown(value: Value): string {
  if (value === null) return "NULL";
  if (typeof value === "string") return shownText(value);
  if (value instanceof Uint8Array) return "a BLOB";
  if (isReal(value) && !Number.isFinite(value.real)) return value.real > 0 ? "1e999" : "-1e999";
  return valueText(value);
}

function kindOfConversion(cell: string, stored: Value): string {
  const text = cell.trim();
  if (stored === null || stored === text) return "spaces are removed";
  if (stored instanceof Uint8Array) return "bytes are decoded";
  if (typeof stored === "string") {
    return cell === `'${stored}`
      ? "the apostrophe that an export puts before a formula is removed"
      : "dates are converted to ISO 8601";
  }
  if (/^[a-z]/i.test(text)) return "booleans are converted to 1 and 0";
  if (/^[-+]?0\d/.test(text)) return "leading zeros are dropped";
  const digits = plainDigits(text, "point") ?? plainDigits(text, "comma") ?? "";
  if (typeof stored !== "bigint" && !isExact(digits)) {
    if (!Number.isFinite(Number(digits))) return "numbers too large for a REAL become infinite";
    return Number(digits) === 0 ? "numbers too small for a REAL become 0" : "numbers are rounded";
  }
  if (Number(text) === Number(isReal(stored) ? stored.real : stored))
    return "numbers lose their formatting";
  return Number(plainDigits(text, "point") ?? NaN) === Number(isReal(stored) ? stored.real : stored)
    ? "thousands separators are removed"
    : "numbers are read with a decimal comma";
}
