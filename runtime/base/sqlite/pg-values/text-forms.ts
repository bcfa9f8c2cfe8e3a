/** For each of PostgreSQL's types, how its text becomes a stored value and back. */
import { isUtf8 } from "node:buffer";
import { intervalText, isoIntervalText, parseInterval } from "./intervals.ts";
import { checkJson, normalJsonb } from "./json.ts";
import { inetOf, inetText, parseInet } from "./inet.ts";
import {
  checkedInteger,
  floatingText,
  type FloatType,
  type IntegerType,
  numericText,
  parseFloating,
  parseInteger,
  parseNumeric,
} from "./numbers.ts";
import { invalidInput, notSupported, PgError, trimmed } from "./pg-error.ts";
import {
  clockText,
  dateText,
  parseInstant,
  parseTime,
  storedInstant,
  timestampText,
  zonedClockText,
  zonedText,
} from "./times.ts";
import { utc } from "./time-zones.ts";

/** A value other than NULL as SQL functions see it: an INTEGER is a bigint, a REAL a number. */
export type Stored = bigint | number | string | Uint8Array;

export interface TextForm {
  /** Reads a client's text. */
  parse(text: string): Stored;
  /** Accepts whatever can be read as the type, since other front ends can store any value in any column. */
  format(value: Stored): string;
}

export const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

const notText = (): PgError => new PgError("22021", 'invalid byte sequence for encoding "UTF8"');

export function decodeUtf8(bytes: Buffer): string {
  if (!isUtf8(bytes) || bytes.includes(0)) throw notText();
  return bytes.toString();
}

export function textOf(value: Stored): string {
  if (typeof value === "object") return decodeUtf8(bufferOf(value));
  if (typeof value === "number") return floatingText(value, "double precision");
  if (typeof value === "string" && value.includes("\0")) throw notText();
  return String(value);
}

export function integerOf(value: Stored, type: IntegerType = "bigint"): bigint {
  if (typeof value === "bigint") return checkedInteger(value, type);
  if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) {
    // SQLite turns an integer that overflows into a REAL.
    throw new PgError("22003", `${type} out of range`);
  }
  return parseInteger(typeof value === "number" ? String(value) : textOf(value), type);
}

export const floatOf = (value: Stored): number =>
  isNumber(value) ? Number(value) : parseFloating(textOf(value), "double precision");

export const numericOf = (value: Stored): bigint | number | string =>
  isNumber(value) ? value : numericText(textOf(value));

export const instantOf = (value: Stored): bigint =>
  storedInstant(isNumber(value) ? value : textOf(value));

export function booleanOf(value: Stored): boolean {
  if (isNumber(value)) return Number(value) !== 0;
  const word = trimmed(textOf(value)).toLowerCase();
  if (/^(?:t(?:r(?:ue?)?)?|y(?:es?)?|on|1)$/.test(word)) return true;
  if (/^(?:f(?:a(?:l(?:se?)?)?)?|no?|off?|0)$/.test(word)) return false;
  throw invalidInput("boolean", textOf(value));
}

export const bytesOf = (value: Stored): Buffer =>
  typeof value === "object" ? bufferOf(value) : Buffer.from(String(value));

const isNumber = (value: Stored): value is bigint | number =>
  typeof value === "bigint" || typeof value === "number";

function parseBytea(text: string): Buffer {
  if (text.startsWith("\\x")) {
    const pairs = text.slice(2).split(/[ \t\r\n]+/);
    if (pairs.some((run) => run.length % 2 === 1 || /[^\da-f]/i.test(run)))
      throw new PgError("22023", "invalid hexadecimal data");
    return Buffer.from(pairs.join(""), "hex");
  }
  const latin1 = Buffer.from(text).toString("latin1");
  const unescaped = latin1.replace(/\\(\\|[0-3][0-7]{2})?/g, (_, escape?: string) => {
    if (escape === undefined) throw invalidInput("bytea", text);
    return escape === "\\" ? escape : String.fromCharCode(Number.parseInt(escape, 8));
  });
  return Buffer.from(unescaped, "latin1");
}

const escapedBytea = (value: Stored): string =>
  bytesOf(value)
    .toString("latin1")
    .replace(
      /[^ -~]|\\/g,
      (byte) => `\\${byte === "\\" ? byte : byte.charCodeAt(0).toString(8).padStart(3, "0")}`,
    );

function uuidOf(value: Stored): string {
  const isBytes = typeof value === "object" && value.length === 16;
  const text = isBytes ? bufferOf(value).toString("hex") : textOf(value);
  const bare = text.startsWith("{") && text.endsWith("}") ? text.slice(1, -1) : text;
  if (!/^(?:[\da-f]{4}-?){7}[\da-f]{4}$/i.test(bare)) throw invalidInput("uuid", text);
  const digits = bare.replaceAll("-", "").toLowerCase();
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** For a type that is stored as its own text. */
const normalized = (normal: (value: Stored) => string): TextForm => ({
  parse: normal,
  format: normal,
});
const integer = (type: IntegerType): TextForm => ({
  parse: (text) => parseInteger(text, type),
  // A larger value, written over HTTP, stays readable.
  format: (value) => String(integerOf(value)),
});
const floating = (type: FloatType): TextForm => ({
  parse: (text) => parseFloating(text, type),
  format: (value) => floatingText(floatOf(value), type),
});
const zoned = (zone: string): TextForm => ({
  parse: (text) => timestampText(parseInstant(text, "timestamp with time zone", zone)),
  format: (value) => zonedText(instantOf(value), zone),
});
/** @param zone in any but UTC, the offset of a time without one would depend on the date */
const zonedClock = (zone: string): TextForm => ({
  parse(text) {
    if (text.includes("/") || (zone !== utc && parseTime(text, "time").offset === null))
      throw notSupported("a time with time zone needs an offset", "Write it as in 09:30+02.");
    return this.format(text);
  },
  format: (value) => zonedClockText(parseTime(textOf(value), "time")),
});
const plainText = normalized(textOf);

export const textForms = {
  bool: {
    parse: (text) => (booleanOf(text) ? 1n : 0n),
    format: (value) => (booleanOf(value) ? "t" : "f"),
  },
  int2: integer("smallint"),
  int4: integer("integer"),
  int8: integer("bigint"),
  oid: integer("oid"),
  float4: floating("real"),
  float8: floating("double precision"),
  numeric: { parse: parseNumeric, format: (value) => numericText(numericOf(value)) },
  text: plainText,
  varchar: plainText,
  bpchar: plainText,
  name: plainText,
  char: plainText,
  bytea: { parse: parseBytea, format: (value) => `\\x${bytesOf(value).toString("hex")}` },
  date: {
    parse: (text) => dateText(parseTime(text, "date").midnight),
    format: (value) => dateText(instantOf(value)),
  },
  time: normalized((value) => clockText(parseTime(textOf(value), "time").clock)),
  timetz: zonedClock(utc),
  timestamp: {
    parse(text) {
      // PostgreSQL ignores the offset of a timestamp without time zone.
      const { midnight, clock } = parseTime(text, "timestamp");
      return timestampText(midnight + clock);
    },
    format: (value) => timestampText(instantOf(value)),
  },
  timestamptz: zoned(utc),
  interval: normalized((value) => intervalText(parseInterval(textOf(value)))),
  json: normalized((value) => checkJson(textOf(value))),
  jsonb: normalized((value) => normalJsonb(textOf(value))),
  uuid: normalized(uuidOf),
  inet: {
    parse: (text) => inetText(parseInet(text)),
    format(value) {
      const inet = inetOf(textOf(value));
      return inet === null ? textOf(value) : inetText(inet);
    },
  },
  void: normalized(() => ""),
} satisfies Record<string, TextForm>;

export type ScalarName = keyof typeof textForms;

/** A session's TimeZone, IntervalStyle and bytea_output. Stored values do not depend on them. */
export interface TimeStyle {
  readonly zone: string;
  readonly intervals: string;
  readonly bytea: string;
}

export const usualStyle: TimeStyle = { zone: utc, intervals: "postgres", bytea: "hex" };

/** Whether the style changes the text of this type, which may be an array. */
export const isStyled = (type: string, { zone, intervals, bytea }: TimeStyle): boolean =>
  (bytea === "escape" && type === "bytea") ||
  (zone !== utc && /^time(?:stamp)?tz\b/.test(type)) ||
  (intervals === "iso_8601" && /^interval\b/.test(type));

export function styledForm(type: ScalarName, style: TimeStyle): TextForm {
  if (!isStyled(type, style)) return textForms[type];
  if (type === "bytea") return { parse: parseBytea, format: escapedBytea };
  if (type === "timetz") return zonedClock(style.zone);
  if (type === "timestamptz") return zoned(style.zone);
  return {
    ...textForms.interval,
    format: (value) => isoIntervalText(parseInterval(textOf(value))),
  };
}
