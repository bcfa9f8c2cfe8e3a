/** Converts SQLite's values to text that the console shows and edits, and back. Nothing is rounded on the way. */
import { affinityOf, normalise } from "../../core/crdt/affinity.ts";
import {
  integerValue,
  isInt64,
  isReal,
  realValue,
  type StorageClass,
  storageClassOf,
  type Value,
} from "../../core/crdt/value.ts";
import { hexText } from "../../runtime/client/wire/row-writer.ts";
import { isExact, realText } from "../../runtime/client/wire/value-text.ts";

/** The complete value: a BLOB in hexadecimal, NULL as nothing. */
export function textOf(value: Value): string {
  if (value === null) return "";
  if (value instanceof Uint8Array) return hexText(value);
  if (!isReal(value)) return String(value);
  if (Number.isFinite(value.real)) return realText(value.real);
  return value.real > 0 ? "Inf" : "-Inf";
}

const integerForm = /^[+-]?\d+$/;
const realForm = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;

/** @throws RangeError with a message for the user */
export function parseValue(text: string, type: StorageClass): Value {
  const word = text.trim();
  switch (type) {
    case "null":
      return null;
    case "text":
      return text;
    case "integer":
      if (!integerForm.test(word)) throw new RangeError("Enter a whole number, such as 42.");
      if (!isInt64(BigInt(word))) throw new RangeError("This number does not fit in 64 bits.");
      return integerValue(BigInt(word));
    case "real":
      if (/^-?Inf$/.test(word)) return { real: Number(`${word}inity`) };
      if (!realForm.test(word)) throw new RangeError("Enter a number, such as 1.5.");
      return realValue(Number(word));
    case "blob": {
      const hex = word.replace(/\s/g, "");
      if (hex.length % 2 === 1 || /[^\da-f]/i.test(hex))
        throw new RangeError("Enter pairs of hexadecimal digits, such as 00ff.");
      return Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
    }
  }
}

/** The type that a column is meant for, by the rules of SQLite's affinities; null if it takes any. */
export function declaredClass(declared: string): StorageClass | null {
  if (/INT/i.test(declared)) return "integer";
  if (/CHAR|CLOB|TEXT/i.test(declared)) return "text";
  if (/BLOB/i.test(declared)) return "blob";
  return /REAL|FLOA|DOUB/i.test(declared) ? "real" : null;
}

/** Undefined unless the text is a number. */
export function numberOf(word: string): Value | undefined {
  if (!realForm.test(word) && !/^-?Inf$/.test(word)) return undefined;
  return parseValue(word, integerForm.test(word) && isInt64(BigInt(word)) ? "integer" : "real");
}

/** A number if the text is one in its usual form, so that 007 stays text. */
export function guessValue(text: string): Value {
  if (!realForm.test(text) || /^(?:\+|-?0\d)/.test(text)) return text;
  if (!integerForm.test(text)) return parseValue(text, "real");
  return isInt64(BigInt(text)) ? parseValue(text, "integer") : text;
}

/** Declared types that mean more than SQLite checks. */
const kinds = {
  boolean: /^BOOL(EAN)?\b/i,
  timestamp: /^(DATETIME|TIMESTAMP)/i,
  date: /^DATE\b/i,
  time: /^TIME(TZ)?\b/i,
  json: /^JSONB?\b/i,
  number: /^(NUMERIC|NUMBER|DEC(IMAL)?|MONEY)\b/i,
};
export type Kind = keyof typeof kinds;

export function kindOf(declared: string): Kind | undefined {
  return (Object.keys(kinds) as Kind[]).find((kind) => kinds[kind].test(declared));
}

export function booleanOf(text: string): 0 | 1 | undefined {
  if (/^(1|t|true|y|yes|on)$/i.test(text)) return 1;
  return /^(0|f|false|n|no|off)$/i.test(text) ? 0 : undefined;
}

const timeForm = /^([01]\d|2[0-3]):[0-5]\d(:[0-5]\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)?$/;

/** A day of the calendar, perhaps with a time, as SQLite's date functions read it. */
function isDate(text: string): boolean {
  const [, day = "?", time = "00:00"] = /^(\d{4}-\d\d-\d\d)(?:[ T](.+))?$/.exec(text) ?? [];
  const ms = Date.parse(day);
  return !Number.isNaN(ms) && new Date(ms).toISOString().startsWith(day) && timeForm.test(time);
}

/** @throws RangeError with a message for the user */
function valueOfKind(text: string, kind: Kind, old: Value): Value {
  const word = text.trim();
  const refuse = (wanted: string): never => {
    throw new RangeError(`Enter ${wanted}.`);
  };
  if (word === "") return null;
  if (kind === "boolean") return booleanOf(word) ?? refuse("true or false");
  if (kind === "json") {
    try {
      JSON.parse(text);
      return text;
    } catch (error) {
      return refuse(`valid JSON: ${(error as Error).message}`);
    }
  }
  // Some programs store times as numbers.
  if (kind === "number" || (/integer|real/.test(storageClassOf(old)) && realForm.test(word)))
    return parseValue(word, integerForm.test(word) ? "integer" : "real");
  if (kind === "time") return timeForm.test(word) ? word : refuse("a time, such as 14:30:00");
  return isDate(word)
    ? word
    : refuse(`a date, such as 2024-01-31${kind === "date" ? "" : " 14:30:00"}`);
}

/** Returns the value, unless the column would round it or turn its text into other digits. @throws RangeError */
export function unaltered(value: Value, text: string, declared: string): Value {
  const word = text.trim();
  // In a STRICT table, ANY converts nothing.
  const stored = /^ANY$/i.test(declared) ? value : normalise(value, affinityOf(declared));
  const shown = textOf(stored);
  if (!realForm.test(word) || stored instanceof Uint8Array || shown.trim() === word) return value;
  const isRounded = [value, stored].some((one) => storageClassOf(one) === "real") && !isExact(word);
  if (typeof value !== "string" && !isRounded) return value;
  throw new RangeError(`This would be stored as ${shown}. Enter that, or use a TEXT column.`);
}

/** What text typed into a cell means, given the column's type and the value that it replaces. @throws RangeError */
export function typedValue(text: string, declared: string, old: Value): Value {
  return unaltered(meantValue(text, declared, old), text, declared);
}

function meantValue(text: string, declared: string, old: Value): Value {
  const kind = kindOf(declared);
  if (kind !== undefined) return valueOfKind(text, kind, old);
  const meant = declaredClass(declared);
  if (meant === "text" || typeof old === "string") return text;
  if (text.trim() === "") return null;
  if (meant === null) return guessValue(text);
  return parseValue(text, old === null ? meant : storageClassOf(old));
}

/** Options of a request whose rows must arrive as they are stored, infinite numbers included. */
export const asStored = { exact: true, infinity: true } as const;
