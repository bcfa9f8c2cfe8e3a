/** Encodes statement parameters as JSON. A value that SQLite cannot represent is rejected, never stored as another. */
import { isInt64, isReal, type Value } from "../../core/crdt/value.ts";
import { valueText } from "./wire/value-text.ts";
import { PatinaError } from "./connection.ts";

/**
 * A statement parameter. Besides SQLite's own values: a boolean is stored as 0 or 1, a Date as ISO 8601 text in UTC, an
 * array or plain object as JSON text, and a buffer or typed array as its bytes.
 */
export type Parameter =
  | Value
  | boolean
  | Date
  | ArrayBuffer
  | ArrayBufferView
  | readonly unknown[]
  | { readonly [name: string]: unknown };

/**
 * @param name the name for error messages, such as "parameter 2".
 * @throws PatinaError `bad_parameter`, before anything is sent.
 */
export function parameterText(value: Parameter, name: string): string {
  switch (typeof value) {
    case "string":
      return JSON.stringify(value);
    case "boolean":
      return String(value);
    case "number":
      return numberText(value, name);
    case "bigint":
      if (!isInt64(value))
        throw refused(name, `${value} does not fit in 64 bits`, "send it as text");
      return value.toString();
    case "object":
      return value === null ? "null" : objectText(value, name);
    default:
      throw refused(name, `it is ${typeof value}`, "send null for NULL");
  }
}

function numberText(value: number, name: string): string {
  if (Number.isNaN(value)) throw refused(name, "it is NaN", "send null for NULL");
  // JSON has no infinity, but a number too large for a double parses as infinity.
  if (!Number.isFinite(value)) return value > 0 ? "1e999" : "-1e999";
  if (!Number.isInteger(value) || Number.isSafeInteger(value)) return String(value);
  // `String` would not print all digits of an integer this large.
  const whole = BigInt(value);
  return isInt64(whole) ? whole.toString() : `${whole}.0`;
}

function objectText(value: Exclude<Parameter & object, null>, name: string): string {
  if (value instanceof Uint8Array) return valueText(value);
  if (value instanceof ArrayBuffer) return valueText(new Uint8Array(value));
  if (ArrayBuffer.isView(value))
    return valueText(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  if (value instanceof Date) {
    if (Number.isNaN(value.getTime()))
      throw refused(name, "it is an invalid date", "validate the date first");
    return JSON.stringify(value.toISOString());
  }
  if (isRealOnly(value)) return numberOfReal(value.real, name);
  if (!isPlain(value) && !("toJSON" in value)) {
    const kind = value.constructor?.name ?? "an object";
    throw refused(name, `SQLite has no type for a ${kind}`, "send text, a number or bytes");
  }
  const text = jsonOf(value, name);
  // `toJSON` may return a plain string, as that of a URL does.
  return text.startsWith('"') ? text : JSON.stringify(text);
}

/** Whether the value is of the form `{ real: 1 }`, which results use with `exact`. */
function isRealOnly(value: object): value is { readonly real: number } {
  return (
    isReal(value as Value) &&
    typeof (value as { real?: unknown }).real === "number" &&
    Object.keys(value).length === 1
  );
}

function numberOfReal(real: number, name: string): string {
  const text = numberText(real, name);
  return /^-?\d+$/.test(text) ? `${text}.0` : text;
}

function jsonOf(value: object, name: string): string {
  try {
    const text = JSON.stringify(value, refuseLoss) as string | undefined;
    if (text !== undefined) return text;
  } catch (error) {
    throw refused(name, (error as Error).message.split("\n")[0] ?? "", "send its JSON as text");
  }
  throw refused(name, "it cannot be converted to JSON", "send text, a number or bytes");
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return Array.isArray(value) || prototype === Object.prototype || prototype === null;
}

/** JSON would write a Map or a Set as `{}`, and NaN or an invalid date as null. */
function refuseLoss(this: Readonly<Record<string, unknown>>, key: string, value: unknown): unknown {
  const isObject = typeof value === "object" && value !== null;
  if (isObject && !isPlain(value) && Symbol.iterator in value)
    throw new Error(`it contains a ${value.constructor.name}, which JSON cannot represent`);
  if (typeof value === "number" && !Number.isFinite(value))
    throw new Error(`it contains ${value}, which JSON cannot represent`);
  if (value === null && this[key] instanceof Date) throw new Error("it contains an invalid date");
  return value;
}

function refused(name: string, why: string, hint: string): PatinaError {
  return new PatinaError("bad_parameter", `${name} cannot be stored: ${why}`, 0, { hint });
}
