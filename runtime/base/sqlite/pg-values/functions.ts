/**
 * The SQL functions that statements translated from PostgreSQL call. Each depends on its arguments alone (the time and
 * random bytes are passed in), so a transaction that is run again gets the same results. A NULL argument gives NULL.
 */
import { hash } from "node:crypto";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { arithmetic, math, noDeviations, withDeviation } from "./arithmetic.ts";
import { combineArrays, flat, storedArray } from "./arrays.ts";
import { arrayOrder, elementKey } from "./array-keys.ts";
import { cast, labelled, toJson } from "./casts.ts";
import { numericKey, Sum, spread } from "./decimals.ts";
import { compareNetworks, hostOf, inetKey, parseInet } from "./inet.ts";
import { hashtext } from "./hashtext.ts";
import { intervalText } from "./intervals.ts";
import { type Json, jsonbText, parseJson, stringOf } from "./json.ts";
import {
  atPath,
  concatenated,
  contains,
  jsonbKey,
  keysOf,
  without,
  withValue,
} from "./jsonb-operators.ts";
import { distinctDocuments, longerPrefixes } from "./jsonb-spellings.ts";
import { fit, withZeros } from "./modifiers.ts";
import { checkedInteger, parseNumeric, roundEven } from "./numbers.ts";
import { PgError } from "./pg-error.ts";
import { quoteIdentifier, quoteLiteral } from "./quoting.ts";
import { matches } from "./regular-expressions.ts";
import { rowLockingFunctions } from "./row-locking.ts";
import {
  changeCase,
  globOf,
  join,
  left,
  pad,
  repeat,
  replaceInAnyCase,
  right,
  splitInAnyCase,
  splitPart,
  substring,
} from "./strings.ts";
import {
  booleanOf,
  bytesOf,
  floatOf,
  instantOf,
  integerOf,
  numericOf,
  type Stored,
  textForms,
  textOf as text,
  type TimeStyle,
  usualStyle,
} from "./text-forms.ts";
import {
  addToInstant,
  extract,
  intervalArithmetic,
  intervalLength,
  intervalOf,
  truncateIn,
} from "./time-arithmetic.ts";
import { formatTime } from "./time-format.ts";
import { clockText, dateText, day, floorTo, parseTime, second, timestampText } from "./times.ts";
import { fromLocal, toLocal, utc, zoneAtOffset, zoneCalled } from "./time-zones.ts";
import { spellingsOf, timeBounds, timeRanges } from "./spellings.ts";
import { currentValueFunctions, sequenceError } from "../current-values.ts";
import { sequenceWriters } from "../text/sequence-calls.ts";
import { resetFunction } from "../text/counter-reset.ts";
import { nextSpellings } from "./letter-case.ts";

const int = (value: Stored): number => Number(integerOf(value, "integer"));
const json = (value: Stored): Json => parseJson(text(value));
/** The elements of a `text[]` that are not NULL. */
const strings = (array: Stored): string[] =>
  (json(array).items ?? []).filter((item) => item.text !== "null").map(stringOf);

const styleOf = ([zone, intervals = "", bytea = ""]: readonly Stored[]): TimeStyle =>
  zone === undefined
    ? usualStyle
    : { zone: text(zone), intervals: text(intervals), bytea: text(bytea) };

/** The strict functions, which give NULL for a NULL argument. Parameters with a default are optional. */
const strict = {
  pg_cast: (value, from, to, ...style) => cast(value, text(from), text(to), styleOf(style)),
  pg_arith: (operator, type, a, b) => arithmetic(text(operator), text(type), a, b),
  pg_math: (name, type, x, places = 0n) => math(text(name), text(type), x, places),
  pg_xor: (a, b) => integerOf(a) ^ integerOf(b),
  /** As in C, on the processors that PostgreSQL runs on: the count wraps around, and so does the result. */
  pg_shift(operator, type, value, count) {
    const by = integerOf(count) & (type === "int8" ? 63n : 31n);
    const bits = type === "int8" ? 64 : type === "int4" ? 32 : 16;
    return BigInt.asIntN(bits, integerOf(value) << (operator === "<<" ? by : -by));
  },
  pg_fit: (value, type, size, scale = "") =>
    fit(value, text(type), {
      size: int(size),
      scale: scale === "" || int(scale) < 0 ? null : int(scale),
      keepsPadding: Number(scale) < 0,
    }),
  pg_numeric_text: (value, scale) => withZeros(value, int(scale)),
  /** Converts an exact result to a SQLite number. Its fraction may be rounded if it has at most `wholeDigits` before it. */
  pg_number(value, wholeDigits) {
    const text = textForms.numeric.format(value);
    const isExact = (/^-?(\d+)\./.exec(text)?.[1]?.length ?? Infinity) > Number(wholeDigits);
    return parseNumeric(isExact ? text : String(Number(text)));
  },
  /** GREATEST or LEAST, with empty text for NULL. Of equal values the first counts. */
  pg_numeric_extreme(name, ...values) {
    const present = values.filter((value) => value !== "");
    const keys = present.map((value) => numericKey(numericOf(value)));
    return present[keys.indexOf(keys.toSorted().at(name === "LEAST" ? 0 : -1) ?? "")] ?? null;
  },
  pg_numeric_key: (value) => numericKey(numericOf(value)),
  pg_spread: (name, count, sum, squares) =>
    spread(text(name), integerOf(count), numericOf(sum), numericOf(squares)),
  pg_fail(code, message) {
    throw new PgError(text(code), text(message));
  },

  pg_time_add: (time, interval, sign, zone = utc) =>
    timestampText(addToInstant(instantOf(time), intervalOf(interval), integerOf(sign), text(zone))),
  pg_clock_add(time, interval, sign) {
    const micros =
      parseTime(text(time), "time").clock + integerOf(sign) * intervalOf(interval).micros;
    return clockText(micros - floorTo(micros, day));
  },
  pg_time_diff(a, b) {
    const micros = instantOf(a) - instantOf(b);
    return intervalText({ months: 0, days: Number(micros / day), micros: micros % day });
  },
  /** A sort key for `timetz`: by the time in UTC, and then from east to west. */
  pg_timetz_key(time) {
    const { clock, offset } = parseTime(text(time), "time");
    return String((clock - (offset ?? 0n) + 3n * day) * second - (offset ?? 0n) / second);
  },
  pg_date_add: (date, days) => dateText(instantOf(date) + integerOf(days) * day),
  pg_interval: (operator, a, b) =>
    intervalText(intervalArithmetic(text(operator), intervalOf(a), b)),
  pg_interval_us: (interval) => checkedInteger(intervalLength(interval), "bigint"),
  pg_date_trunc: (field, time, zone = utc) =>
    timestampText(truncateIn(text(zone), text(field), instantOf(time))),
  /** The zone that an argument of the type `text` or `interval` means. */
  pg_zone(given, type) {
    if (type === "text") return zoneCalled(text(given));
    const { months, days, micros } = intervalOf(given);
    if (months === 0 && days === 0) return zoneAtOffset(micros);
    throw new PgError("22023", "an interval time zone must not include months or days");
  },
  pg_at_zone: (time, type, zone) =>
    timestampText((type === "timestamp" ? fromLocal : toLocal)(text(zone), instantOf(time))),
  pg_extract(field, type, value, result = "", zone = utc) {
    const found = extract(text(field), text(type), value, text(zone));
    if (result === "float8") return Number(found);
    if (result !== "numeric" || type === "date") return found;
    const name = text(field).toLowerCase();
    return withZeros(
      String(found),
      /^(?:epoch|s)/.test(name) ? 6 : /^(?:millis|ms)/.test(name) ? 3 : 0,
    );
  },
  pg_to_char: (time, format, zone = utc) => formatTime(instantOf(time), text(format), text(zone)),
  pg_spellings: (value, type, size) =>
    JSON.stringify(
      spellingsOf(text(cast(value, text(type), text(type)) as Stored), text(type), Number(size)),
    ),
  pg_time_bound: (time, form, side, days) =>
    timeBounds[form === "unix" || form === "julian" ? form : "text"](
      instantOf(time) + integerOf(side) * integerOf(days) * day,
      integerOf(side),
    ),
  pg_time_ranges: (times, days) =>
    JSON.stringify(timeRanges(strings(times).map(instantOf), integerOf(days) * day)),
  pg_to_timestamp(value) {
    // PostgreSQL rounds after moving to its own epoch. Clamping keeps infinity out of range.
    const epoch = 946_684_800;
    const seconds = Math.max(-1e12, Math.min(1e12, floatOf(value))) - epoch;
    return timestampText(BigInt(roundEven(seconds * 1e6)) + BigInt(epoch) * second);
  },

  pg_upper: (s) => changeCase(text(s), "toUpperCase"),
  pg_lower: (s) => changeCase(text(s), "toLowerCase"),
  pg_next_spellings: (s, from, folding) =>
    JSON.stringify(nextSpellings(text(s), int(from), folding === "upper" ? "upper" : "lower")),
  pg_glob: (pattern, escape) => globOf(text(pattern), text(escape)),
  pg_matches: (s, pattern, ignoresCase) =>
    BigInt(matches(text(s), text(pattern), booleanOf(ignoresCase))),
  pg_substr: (s, from, count = "") =>
    substring(text(s), int(from), count === "" ? Infinity : int(count)),
  pg_left: (s, count) => left(text(s), int(count)),
  pg_right: (s, count) => right(text(s), int(count)),
  pg_split_part: (s, separator, n) => splitPart(text(s), text(separator), int(n)),
  pg_citext_part: (s, separator, n) => splitInAnyCase(text(s), text(separator))[int(n) - 1] ?? null,
  pg_citext_replace: (s, from, to) => replaceInAnyCase(text(s), text(from), text(to)),
  pg_lpad: (s, length, fill) => pad(text(s), int(length), text(fill), "left"),
  pg_rpad: (s, length, fill) => pad(text(s), int(length), text(fill), "right"),
  pg_reverse: (s) => Array.from(text(s)).reverse().join(""),
  pg_repeat: (s, count) => repeat(text(s), int(count)),
  pg_quote_ident: (s) => quoteIdentifier(text(s)),
  pg_quote_literal: (s) => quoteLiteral(text(s)),
  pg_join: (array, separator) => join(strings(flat(array)), text(separator)),
  pg_arrays: (operator, a, b, element = "text") =>
    combineArrays(text(operator), a, b, (item) => elementKey(text(element), item)),
  pg_flat: flat,
  pg_array_key: (array, type) => arrayOrder(array, text(type)),
  pg_enum: (value, type) => labelled(value, text(type)),
  pg_host: (inet) => hostOf(parseInet(text(inet))),
  pg_inet_key: (inet) => inetKey(parseInet(text(inet))),
  pg_subnet: (operator, a, b) =>
    BigInt(compareNetworks(text(operator), parseInet(text(a)), parseInet(text(b)))),
  pg_hashtext: (value) => BigInt(hashtext(text(value))),
  pg_md5: (value) => hash("md5", bytesOf(value)),

  /** `->` and `->>`; with `isPath`, `#>` and `#>>`, in which a string may also be an index. */
  pg_json_get(document, type, asText, steps, isPath = 0n) {
    let found: Json | undefined = parseJson(text(document));
    for (const step of parseJson(text(steps)).items ?? []) {
      if (step.text === "null") return null;
      const [key, isKey] = [stringOf(step), step.text.startsWith('"')];
      const isIndex = (!isKey || booleanOf(isPath)) && /^[+-]?\d+$/.test(key);
      // To `->`, a jsonb scalar is an array of one.
      const isScalar: boolean = type === "jsonb" && !isKey && found.members === undefined;
      const items: readonly Json[] | undefined = found.items ?? (isScalar ? [found] : undefined);
      const item: Json | undefined = isIndex ? items?.at(Number(key)) : undefined;
      found = item ?? (isKey ? found.members?.get(key) : undefined);
      if (found === undefined) return null;
    }
    if (booleanOf(asText) && found.text === "null") return null;
    if (booleanOf(asText) && found.text.startsWith('"')) return stringOf(found);
    return type === "jsonb" ? jsonbText(found) : found.text;
  },
  pg_json_elements(document, type, asText) {
    const { items } = json(document);
    if (items === undefined) throw new PgError("22023", "cannot extract elements from a non-array");
    return storedArray(
      items.map((item) => {
        const whole = type === "jsonb" ? jsonbText(item) : item.text;
        if (!booleanOf(asText)) return whole;
        return whole === "null" ? null : stringOf({ text: whole });
      }),
    );
  },
  pg_jsonb_contains: (a, b) => BigInt(contains(json(a), json(b))),
  pg_jsonb_has(quantifier, document, keys) {
    const found = keysOf(json(document));
    return BigInt(strings(keys)[quantifier === "all" ? "every" : "some"]((key) => found.has(key)));
  },
  pg_jsonb_key: (document) => jsonbKey(json(document)),
  pg_jsonb_distinct: (array) => distinctDocuments(text(array)),
  pg_jsonb_prefixes: (document, prefix) =>
    JSON.stringify(longerPrefixes(text(document), text(prefix))),
  pg_jsonb_path: (document, path) => atPath(json(document), text(path))[0]?.text ?? null,
  pg_jsonb_concat: (a, b) => jsonbText(concatenated(json(a), json(b))),
  pg_jsonb_delete: (document, what) =>
    jsonbText(
      without(json(document), typeof what === "string" ? new Set(strings(what)) : int(what)),
    ),
  pg_jsonb_set: (document, path, value, create = 1n) =>
    jsonbText(withValue(json(document), json(path).items ?? [], json(value), booleanOf(create))),
  pg_to_json: (value, type, ...style) => toJson(value, text(type), styleOf(style)),
  pg_uuid(random) {
    const digits = textForms.uuid.format(random);
    const variant = (8 | (Number.parseInt(digits[19] as string, 16) & 3)).toString(16);
    return `${digits.slice(0, 14)}4${digits.slice(15, 19)}${variant}${digits.slice(20)}`;
  },
} satisfies Record<string, (...values: Stored[]) => Stored | null>;

export type PgFunctionName = keyof typeof strict;
type PgFunction = (...values: (Stored | null)[]) => Stored | null;

/** An INTEGER is passed and returned as a bigint. @throws PgError */
export const pgFunctions = Object.fromEntries(
  Object.entries<(...values: Stored[]) => Stored | null>(strict).map(([name, run]) => {
    const checked: PgFunction = (...values) => {
      if (values.length < run.length)
        throw new PgError("42883", `wrong number of arguments to function ${name}()`);
      return values.includes(null) ? null : run(...(values as Stored[]));
    };
    return [name, checked];
  }),
) as Readonly<Record<PgFunctionName, PgFunction>>;

/** A connection of better-sqlite3 or of node:sqlite. */
interface Connection {
  function(name: string, options: object, run: unknown): unknown;
  aggregate(name: string, options: never): unknown;
}

export function addPgFunctions(db: Connection): void {
  // `directOnly` keeps them out of schemas, which nodes of other releases must be able to use.
  const options = { varargs: true, safeIntegers: true, deterministic: true, directOnly: true };
  for (const [name, run] of Object.entries(pgFunctions)) db.function(name, options, reporting(run));
  for (const [name, run] of Object.entries(rowLockingFunctions))
    db.function(name, { ...options, deterministic: false }, run);
  // Triggers may call it. It is not declared deterministic, which keeps it out of indexes and generated columns.
  db.function(resetFunction, { safeIntegers: true }, (value: unknown) => value);
  // The store replaces these on the connection that writes.
  const varying = { varargs: true, directOnly: true };
  for (const [name, run] of currentValueFunctions({})) db.function(name, varying, run);
  for (const name of sequenceWriters) {
    db.function(name, varying, (sequence: unknown) => {
      if (sequence === null) return null;
      throw sequenceError("0A000", "the name of a sequence must be a string constant");
    });
  }
  const [step, inverse] = [1n, -1n].map((sign) =>
    reporting((sum: Sum, value: Stored | null = null) => {
      if (value !== null) sum.add(numericOf(value), sign);
      return sum;
    }),
  );
  const result = reporting((sum: Sum) => sum.result());
  db.aggregate("pg_sum", { ...options, start: () => new Sum(), step, inverse, result } as never);
  db.aggregate("pg_squared_deviations", {
    ...options,
    start: () => noDeviations,
    step: reporting(withDeviation),
    result: ({ count, squares }: typeof noDeviations) => (count === 0 ? null : squares),
  } as never);
  for (const name of ["sum", "avg"])
    db.aggregate(`pg_interval_${name}`, { ...options, ...ofIntervals(name) } as never);
}

function ofIntervals(name: string) {
  const none = { sum: { months: 0, days: 0, micros: 0n }, count: 0 };
  const by = (operator: string, rows: number) =>
    reporting(({ sum, count }: typeof none, value: Stored | null = null) =>
      value === null
        ? { sum, count }
        : { sum: intervalArithmetic(operator, sum, value), count: count + rows },
    );
  const result = reporting(({ sum, count }: typeof none) =>
    count === 0 ? null : intervalText(name === "sum" ? sum : intervalArithmetic("/", sum, count)),
  );
  return { start: () => none, step: by("+", 1), inverse: by("-", -1), result };
}

function reporting<Args extends unknown[]>(run: (...args: Args) => unknown): typeof run {
  return (...args) => {
    try {
      return run(...args);
    } catch (error) {
      // The statement is at fault, not the store. Only its message and hint reach the front end.
      const { code = "22000", message, fields } = error as Partial<PgError>;
      throw new OpError("SQLITE_ERROR", `${message} (SQLSTATE ${code})`, fields?.hint);
    }
  };
}
