/**
 * Turns the console's column filters into SQL conditions. SQLite compares any two values, and ranks every number below every text,
 * so a condition with a value of the wrong type gives all rows or none. A filter therefore refuses what does not fit its column,
 * and applies `<` and `>` only to values of the same type.
 */
import { affinityOf } from "../../../core/crdt/affinity.ts";
import { storageClassOf, type Value } from "../../../core/crdt/value.ts";
import { quoteText } from "../../../core/sql/quoting.ts";
import { literalText } from "../../../runtime/client/wire/row-writer.ts";
import { booleanOf, declaredClass, guessValue, kindOf, numberOf, parseValue } from "../values.ts";
import { dayMs, instantSql, type Period, periodOf, type TimeKind } from "./periods.ts";

const comparisons = { "=": "=", "≠": "IS NOT", "<": "<", "≤": "<=", ">": ">", "≥": ">=" } as const;
type Comparison = keyof typeof comparisons;

export const operators = [
  ...(Object.keys(comparisons) as Comparison[]),
  "contains",
  "starts with",
  "is NULL",
  "is not NULL",
] as const;

export type Filter = readonly [column: string, operator: (typeof operators)[number], text: string];

/** Adds a parameter to the statement, and returns its placeholder. */
type Bind = (value: Value) => string;

const wanted = {
  date: "a date such as 2024-01-31, a month such as 2024-01, or a year",
  timestamp: "a time such as 2024-01-31 14:30, a date, a month such as 2024-01, or a year",
  time: "a time such as 14:30",
  boolean: "true or false",
  number: "a number such as 1.5",
  blob: "bytes such as x'00ff'",
};

/** @param left the column, as SQL @throws RangeError with a message for the user */
export function conditionOf(filter: Filter, left: string, declared: string, bind: Bind): string {
  const [name, operator, text] = filter;
  if (operator === "is NULL" || operator === "is not NULL") return `${left} ${operator}`;
  if (operator === "contains" || operator === "starts with")
    return `${left} ${patternOf(text, bind, operator)}`;
  if (declaredClass(declared) === "text") return `${left} ${comparisons[operator]} ${bind(text)}`;
  const word = text.trim();
  const literal = literalOf(word);
  if (literal !== undefined) return valueCondition(left, operator, literal, declared, bind);
  const kind = filterKindOf(declared);
  if (kind === null) return valueCondition(left, operator, guessValue(text), declared, bind);
  const refuse = (): never => {
    throw new RangeError(
      `Compare ${name} with ${wanted[kind]}. To compare it with text, put the text in single quotes.`,
    );
  };
  if (kind === "date" || kind === "timestamp" || kind === "time")
    return timeCondition(left, operator, periodOf(word, kind) ?? refuse(), kind, bind);
  const value = kind === "boolean" ? booleanOf(word) : kind === "number" ? numberOf(word) : null;
  return valueCondition(left, operator, value ?? refuse(), declared, bind);
}

/** The text by which a filter with `=` finds this stored value. */
export function filterText(value: NonNullable<Value>, declared: string): string {
  if (typeof value !== "string") return literalText(value);
  return declaredClass(declared) === "text" ? value : quoteText(value);
}

/** Null if the declared type says nothing about the values. */
function filterKindOf(declared: string): keyof typeof wanted | null {
  const kind = kindOf(declared);
  if (kind !== undefined) return kind === "json" ? null : kind;
  const meant = declaredClass(declared);
  return meant === null ? null : meant === "blob" ? "blob" : "number";
}

/** Text or bytes, written as in SQL. */
function literalOf(word: string): Value | undefined {
  const [, hex] = /^x'((?:[\da-f]{2})*)'$/i.exec(word) ?? [];
  if (hex !== undefined) return parseValue(hex, "blob");
  return /^'((?:[^']|'')*)'$/.exec(word)?.[1]?.replaceAll("''", "'");
}

function valueCondition(
  left: string,
  operator: Comparison,
  value: Value,
  declared: string,
  bind: Bind,
): string {
  // The column would turn such text into a number. `+` prevents that, but also the use of an index.
  const isConverted =
    typeof value === "string" &&
    numberOf(value.trim()) !== undefined &&
    affinityOf(declared) !== "blob";
  const condition = `${isConverted ? "+" : ""}${left} ${comparisons[operator]} ${bind(value)}`;
  if (operator === "=" || operator === "≠") return condition;
  const type = storageClassOf(value);
  const types = type === "text" || type === "blob" ? `'${type}'` : "'integer', 'real'";
  return `${condition} AND typeof(${left}) IN (${types})`;
}

function timeCondition(
  left: string,
  operator: Comparison,
  { from, to }: Period,
  kind: TimeKind,
  bind: Bind,
): string {
  const instant = instantSql(left, kind);
  if (operator === "≠")
    return `ifnull(${instant} NOT BETWEEN ${bind(from)} AND ${bind(to - 1)}, 1)`;
  const low = { "=": from, "≥": from, ">": to, "<": null, "≤": null }[operator];
  const high = { "=": to, "≤": to, "<": from, ">": null, "≥": null }[operator];
  const exact = [
    ...(low === null ? [] : [`${instant} >= ${bind(low)}`]),
    ...(high === null ? [] : [`${instant} < ${bind(high)}`]),
  ].join(" AND ");
  if (kind === "time") return exact;
  // Two ranges that an index can seek to: all numbers, and the text of those days. A zone moves a time by less than a day.
  const first = bind(low === null ? "" : dayText(low - dayMs));
  const last = bind(high === null ? afterDigits : dayText(high + 2 * dayMs));
  return `(${left} BETWEEN -9e999 AND 9e999 OR ${left} BETWEEN ${first} AND ${last}) AND ${exact}`;
}

const afterDigits = ":";

function dayText(ms: number): string {
  const text = new Date(ms).toISOString();
  // Years before 0 and after 9999 have a sign.
  if (/^[+-]/.test(text)) return ms < 0 ? "" : afterDigits;
  return text.slice(0, 10);
}

/** The operator and pattern that find this text in any case. */
export function patternOf(text: string, bind: Bind, how: "contains" | "starts with"): string {
  const isAnywhere = how === "contains";
  if (/\P{ASCII}/u.test(text)) return `GLOB ${bind(`${isAnywhere ? "*" : ""}${anyCase(text)}*`)}`;
  const escaped = text.replace(/[\\%_]/g, "\\$&");
  return `LIKE ${bind(`${isAnywhere ? "%" : ""}${escaped}%`)} ESCAPE '\\'`;
}

/** A pattern for GLOB, since LIKE ignores case only in ASCII. */
function anyCase(text: string): string {
  return text.replace(/[\p{L}*?[]/gu, (letter) => {
    const forms = new Set([letter, letter.toLowerCase(), letter.toUpperCase()]);
    return `[${[...forms].filter(({ length }) => length === letter.length).join("")}]`;
  });
}
