/** Arithmetic on times and intervals, `date_trunc` and `extract`. A time without a zone is computed as one in UTC. */
import { divisionByZero } from "./decimals.ts";
import {
  addIntervals,
  type Interval,
  microsIn,
  monthsIn,
  parseInterval,
  scaleInterval,
  unitOf,
} from "./intervals.ts";
import { notSupported, type PgError, quoted } from "./pg-error.ts";
import { floatOf, instantOf, type Stored, textOf } from "./text-forms.ts";
import {
  dateOf,
  day,
  daysInMonth,
  floorTo,
  hour,
  midnightOf,
  minute,
  parseTime,
  second,
} from "./times.ts";
import { fromLocal, offsetAt, toLocal, utc } from "./time-zones.ts";

export const intervalOf = (value: Stored): Interval => parseInterval(textOf(value));

/** In microseconds. As in PostgreSQL's comparisons, a month has 30 days. */
export function intervalLength(value: Stored): bigint {
  const { months, days, micros } = intervalOf(value);
  return BigInt(months * 30 + days) * day + micros;
}

/** Adds months, then days, both by the zone's calendar, and then the rest. */
export function addToInstant(
  instant: bigint,
  { months, days, micros }: Interval,
  sign: bigint,
  zone: string,
): bigint {
  let sum = instant;
  if (months !== 0) sum = fromLocal(zone, addMonths(toLocal(zone, sum), Number(sign) * months));
  if (days !== 0) sum = fromLocal(zone, toLocal(zone, sum) + sign * BigInt(days) * day);
  return sum + sign * micros;
}

/** A day that the new month lacks becomes its last. */
function addMonths(local: bigint, months: number): bigint {
  const date = dateOf(local);
  const [year, month] = [date.getUTCFullYear(), date.getUTCMonth() + 1 + months];
  const midnight = midnightOf(year, month, Math.min(date.getUTCDate(), daysInMonth(year, month)));
  return midnight + local - floorTo(local, day);
}

export function intervalArithmetic(operator: string, a: Interval, b: Stored): Interval {
  if (operator === "+") return addIntervals(a, intervalOf(b));
  if (operator === "-") {
    const { months, days, micros } = intervalOf(b);
    return addIntervals(a, { months: -months, days: -days, micros: -micros });
  }
  const factor = floatOf(b);
  if (operator === "/" && factor === 0) throw divisionByZero();
  return scaleInterval(a, (n) => (operator === "/" ? n / factor : n * factor));
}

const unknownUnit = (field: string): PgError =>
  notSupported(`unit ${quoted(field)} is not supported for this type`);

/** Monday is 0. */
const weekday = (instant: bigint): number => (dateOf(instant).getUTCDay() + 6) % 7;

/** Units below a day keep the offset, so an hour that the clocks repeat stays two hours. */
export function truncateIn(zone: string, field: string, instant: bigint): bigint {
  const offset = offsetAt(zone, instant);
  const local = truncate(field, instant + offset);
  return (unitOf(field) ?? "") in microsIn ? local - offset : fromLocal(zone, local);
}

function truncate(field: string, instant: bigint): bigint {
  const unit = unitOf(field);
  if (unit === undefined) throw unknownUnit(field);
  if (unit === "week") return floorTo(instant, day) - BigInt(weekday(instant)) * day;
  const step = monthsIn[unit];
  if (step === undefined) return floorTo(instant, microsIn[unit] ?? day);
  const date = dateOf(instant);
  // Centuries and millennia begin with the year 1, decades with the year 0.
  const firstYear = step > 120 ? 1 : 0;
  const months = (date.getUTCFullYear() - firstYear) * 12 + date.getUTCMonth();
  return midnightOf(firstYear, months - (months % step) + 1, 1);
}

/** @returns an INTEGER if the result is whole */
export function extract(field: string, type: string, value: Stored, zone = utc): bigint | number {
  const name = unitOf(field) ?? field.toLowerCase();
  let found: bigint | number | undefined;
  if (type === "interval") found = intervalField(name, intervalOf(value));
  else if (type === "time") found = clockField(name, parseTime(textOf(value), "time").clock);
  else {
    const instant = type === "date" ? floorTo(instantOf(value), day) : instantOf(value);
    const offset = name === "epoch" ? 0n : offsetAt(zone, instant);
    const local = instant + offset;
    found = dateField(name, local);
    if (type !== "date") found ??= clockField(name, local - floorTo(local, day));
    if (type === "timestamptz") found ??= zoneField(name, offset);
  }
  if (found === undefined) throw unknownUnit(field);
  return Number.isInteger(found) ? BigInt(found) : found;
}

const secondsIn = (micros: bigint): number => Number(`${micros}e-6`);

function clockField(name: string, micros: bigint): bigint | number | undefined {
  if (name === "epoch") return secondsIn(micros);
  if (name === "hour") return micros / hour;
  if (name === "minute") return (micros % hour) / minute;
  if (name === "second") return secondsIn(micros % minute);
  if (name === "millisecond") return Number(micros % minute) / 1000;
  return name === "microsecond" ? micros % minute : undefined;
}

function zoneField(name: string, offset: bigint): bigint | undefined {
  if (name === "timezone_hour") return offset / hour;
  if (name === "timezone_minute") return (offset % hour) / minute;
  return name === "timezone" ? offset / second : undefined;
}

function intervalField(name: string, of: Interval): bigint | number | undefined {
  const [years, months] = [Math.trunc(of.months / 12), of.months % 12];
  if (name === "year") return years;
  if (name === "month") return months;
  if (name === "day") return of.days;
  if (name !== "epoch") return clockField(name, of.micros);
  const days = 365.25 * years + 30 * months + of.days;
  return secondsIn(BigInt(days * 86_400) * second + of.micros);
}

function dateField(name: string, instant: bigint): bigint | number | undefined {
  const date = dateOf(instant);
  const year = date.getUTCFullYear();
  const dayOfYear = (of: bigint): bigint => (of - truncate("year", of)) / day + 1n;
  // A week belongs to the year of its Thursday.
  const thursday = (): bigint => truncate("week", instant) + 3n * day;
  switch (name) {
    case "epoch":
      return secondsIn(instant);
    case "millennium":
      return Math.ceil(year / 1000);
    case "century":
      return Math.ceil(year / 100);
    case "decade":
      return Math.floor(year / 10);
    case "year":
      return year;
    case "isoyear":
      return dateOf(thursday()).getUTCFullYear();
    case "quarter":
      return Math.floor(date.getUTCMonth() / 3) + 1;
    case "month":
      return date.getUTCMonth() + 1;
    case "week":
      return (dayOfYear(thursday()) + 6n) / 7n;
    case "day":
      return date.getUTCDate();
    case "dow":
      return date.getUTCDay();
    case "isodow":
      return weekday(instant) + 1;
    case "doy":
      return dayOfYear(instant);
    default:
      return undefined;
  }
}
