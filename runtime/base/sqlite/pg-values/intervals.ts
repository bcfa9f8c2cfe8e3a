/** Parses, prints and scales PostgreSQL's intervals. They are passed around as text, such as `1 year 2 mons 3 days 04:05:06`. */
import { roundEven } from "./numbers.ts";
import { PgError, quoted, trimmed } from "./pg-error.ts";
import { clockText, day, hour, minute, second } from "./times.ts";
import { isInt64 } from "../../../../core/crdt/value.ts";

export interface Interval {
  readonly months: number;
  readonly days: number;
  readonly micros: bigint;
}

const spellings = {
  microsecond: "us usec usecs usecond useconds",
  millisecond: "ms msec msecs msecond mseconds",
  second: "s sec secs",
  minute: "m min mins",
  hour: "h hr hrs",
  day: "d",
  week: "w",
  month: "mon mons",
  quarter: "qtr",
  year: "y yr yrs",
  decade: "dec decs",
  century: "c cent centuries",
  millennium: "mil mils millennia",
} as const;
export type Unit = keyof typeof spellings;

export function unitOf(word: string): Unit | undefined {
  const lower = word.toLowerCase();
  return (Object.keys(spellings) as Unit[]).find(
    (unit) => lower === unit || lower === `${unit}s` || spellings[unit].split(" ").includes(lower),
  );
}

export const microsIn: Partial<Record<Unit, bigint>> = {
  microsecond: 1n,
  millisecond: 1000n,
  second,
  minute,
  hour,
};
export const monthsIn: Partial<Record<Unit, number>> = {
  month: 1,
  quarter: 3,
  year: 12,
  decade: 120,
  century: 1200,
  millennium: 12_000,
};

const outOfRange = (): PgError => new PgError("22008", "interval out of range");

export function intervalText({ months, days, micros }: Interval): string {
  if ((months | 0) !== months || (days | 0) !== days || !isInt64(micros)) throw outOfRange();
  const parts: string[] = [];
  let followsNegative = false;
  const counts = { year: Math.trunc(months / 12), mon: months % 12, day: days };
  for (const [unit, n] of Object.entries(counts)) {
    if (n === 0) continue;
    parts.push(`${followsNegative && n > 0 ? "+" : ""}${n} ${unit}${n === 1 ? "" : "s"}`);
    followsNegative = n < 0;
  }
  if (micros < 0n) parts.push(`-${clockText(-micros)}`);
  else if (micros > 0n || parts.length === 0)
    parts.push(`${followsNegative ? "+" : ""}${clockText(micros)}`);
  return parts.join(" ");
}

/** As `IntervalStyle = iso_8601` writes it. */
export function isoIntervalText({ months, days, micros }: Interval): string {
  const written = (counts: Record<string, number | bigint>): string =>
    Object.entries(counts)
      .map(([letter, n]) => (n ? `${n}${letter}` : ""))
      .join("");
  const date = written({ Y: Math.trunc(months / 12), M: months % 12, D: days });
  const clock = written({
    H: micros / hour,
    M: (micros % hour) / minute,
    S: Number(micros % minute) / 1e6,
  });
  return clock === "" ? `P${date || "T0S"}` : `P${date}T${clock}`;
}

const amount = String.raw`([+-]?(?:\d{1,19}(?:\.\d{0,30})?|\.\d{1,30}))`;
const isoPart = (letter: string): string => `(?:${amount}${letter})?`;
const isoSyntax = new RegExp(
  `^P(?=.)${["Y", "M", "W", "D"].map(isoPart).join("")}(?:T${["H", "M", "S"].map(isoPart).join("")})?$`,
);
const isoUnits = ["year", "month", "week", "day", "hour", "minute", "second"] as const;
const partSyntax = new RegExp(
  String.raw`(?:([+-]?)(\d{1,10}):([0-5]?\d)(?::([0-5]?\d(?:\.\d{0,30})?))?(?= |$)|${amount}(?: *([a-z]+)(?![a-z])|(?= +[+-]?\d+:|$))) *`,
  "iy",
);

/** Reads PostgreSQL's own format (`1.5 hours`, `2 days 03:00 ago`) and that of ISO 8601 (`P1DT2H`). */
export function parseInterval(text: string): Interval {
  const parts = partsOf(trimmed(text));
  const units = new Set(parts?.map(([, unit]) => unit));
  if (parts === null || parts.length === 0 || units.size < parts.length) {
    throw new PgError("22007", `invalid input syntax for type interval: ${quoted(text)}`, {
      hint: "write it as in 1 year 2 months 3 days 04:05:06",
    });
  }
  const sum = parts.map(([count, unit]) => intervalOf(count, unit)).reduce(addIntervals);
  return / ago$/i.test(trimmed(text)) ? scaleInterval(sum, (n) => -n) : sum;
}

function partsOf(text: string): [count: string, unit: Unit][] | null {
  const iso = isoSyntax.exec(text);
  if (iso !== null) return isoUnits.flatMap((unit, i) => (iso[i + 1] ? [[iso[i + 1]!, unit]] : []));
  const rest = text.replace(/^@ */, "").replace(/ ago$/i, "");
  const parts: [string, Unit][] = [];
  for (partSyntax.lastIndex = 0; partSyntax.lastIndex < rest.length; ) {
    const found = parts.length < 20 ? partSyntax.exec(rest) : null;
    if (found === null) return null;
    const [, sign, h, m, s = "0", count, word] = found;
    if (count === undefined) {
      parts.push([`${sign}${h}`, "hour"], [`${sign}${m}`, "minute"], [`${sign}${s}`, "second"]);
      continue;
    }
    // A bare number counts days before a time of day, and seconds at the end.
    const unit = unitOf(word ?? (partSyntax.lastIndex < rest.length ? "day" : "second"));
    if (unit === undefined || unit === "quarter") return null;
    parts.push([count, unit]);
  }
  return parts;
}

/** A fraction of a year is rounded to months; any other spills into the smaller fields, at 30 days a month. */
function intervalOf(count: string, unit: Unit): Interval {
  const [digits = "", decimals = ""] = count.replace(/^[+-]/, "").split(".");
  const sign = count.startsWith("-") ? -1 : 1;
  const [whole, fraction] = [BigInt(sign) * BigInt(digits), sign * Number(`0.${decimals}`)];
  const [micros, months] = [microsIn[unit], monthsIn[unit]];
  // PostgreSQL rounds half a microsecond toward zero here.
  const rounded = (n: number): bigint => BigInt(sign * Math.ceil(Math.abs(n) - 0.5));
  if (micros !== undefined) {
    return { months: 0, days: 0, micros: whole * micros + rounded(fraction * Number(micros)) };
  }
  if (months !== undefined && months > 1) {
    return { months: Number(whole) * months + roundEven(fraction * months), days: 0, micros: 0n };
  }
  const daysEach = unit === "month" ? 30 : unit === "week" ? 7 : 1;
  const spilled = fraction * daysEach;
  return {
    months: unit === "month" ? Number(whole) : 0,
    days: (unit === "month" ? 0 : Number(whole) * daysEach) + Math.trunc(spilled),
    micros: rounded((spilled % 1) * Number(day)),
  };
}

export function addIntervals(a: Interval, b: Interval): Interval {
  return { months: a.months + b.months, days: a.days + b.days, micros: a.micros + b.micros };
}

/** Multiplies or divides each field. Fractions of months and days spill into the smaller fields. */
export function scaleInterval(of: Interval, scale: (n: number) => number): Interval {
  const toMicro = (n: number): number => roundEven(n * 1e6) / 1e6;
  const [months, days] = [scale(of.months), scale(of.days)];
  const spilledDays = toMicro((months % 1) * 30);
  const seconds = toMicro(((days % 1) + spilledDays - Math.trunc(spilledDays)) * 86_400);
  const micros = roundEven(scale(Number(of.micros)) + (seconds % 86_400) * 1e6);
  if (!Number.isFinite(micros)) throw outOfRange();
  return {
    months: Math.trunc(months),
    days: Math.trunc(days) + Math.trunc(spilledDays) + Math.trunc(seconds / 86_400),
    micros: BigInt(micros),
  };
}
