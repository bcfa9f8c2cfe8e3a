/**
 * PostgreSQL's dates and times, computed as microseconds since 1970 in UTC. They are stored as `YYYY-MM-DD HH:MM:SS[.ffffff]`,
 * which sorts correctly for the years 1 to 9999; other years are refused.
 */
import { roundEven } from "./numbers.ts";
import { notSupported, PgError, quoted, trimmed } from "./pg-error.ts";
import { fromLocal, offsetAt, offsetText, utc, zoneCalled } from "./time-zones.ts";

export const second = 1_000_000n;
export const minute = 60n * second;
export const hour = 60n * minute;
export const day = 24n * hour;
const [firstDay, dayBeyond] = [-719_162n, 2_932_897n];

export const floorTo = (n: bigint, unit: bigint): bigint => n - (((n % unit) + unit) % unit);

/** Months and days beyond their range carry over. */
export function midnightOf(year: number, month: number, dayOfMonth: number): bigint {
  const ms = new Date(0).setUTCFullYear(year, month - 1, dayOfMonth);
  if (Number.isNaN(ms)) throw timestampOutOfRange();
  return BigInt(ms) * 1000n;
}

export const daysInMonth = (year: number, month: number): number =>
  Number((midnightOf(year, month + 1, 1) - midnightOf(year, month, 1)) / day);

const timestampOutOfRange = (): PgError =>
  new PgError("22008", "timestamp out of range", { hint: "the years 1 to 9999 are supported" });

export const isInRange = (micros: bigint): boolean =>
  micros >= firstDay * day && micros < dayBeyond * day;

export function dateOf(micros: bigint): Date {
  if (!isInRange(micros)) throw timestampOutOfRange();
  return new Date(Number(floorTo(micros, 1000n) / 1000n));
}

export const dateText = (micros: bigint): string => dateOf(micros).toISOString().slice(0, 10);

export const timestampText = (micros: bigint): string =>
  `${dateText(micros)} ${clockText(micros - floorTo(micros, day))}`;

/** The local time with its offset. Programs use the first and last day for "never", and a zone moves those out of the range. */
export function zonedText(instant: bigint, zone: string): string {
  dateOf(instant);
  const offset = offsetAt(zone, instant);
  const local = instant + offset;
  const clock = clockText(local - floorTo(local, day)) + offsetText(offset);
  if (local < firstDay * day) return `0001-12-31 ${clock} BC`;
  return `${local < dayBeyond * day ? dateText(local) : "10000-01-01"} ${clock}`;
}

/** @param micros not negative; may be more than a day. */
export function clockText(micros: bigint): string {
  const two = (n: bigint): string => String(n).padStart(2, "0");
  const whole = `${two(micros / hour)}:${two((micros / minute) % 60n)}:${two((micros / second) % 60n)}`;
  const fraction = micros % second;
  if (fraction === 0n) return whole;
  return `${whole}.${String(fraction).padStart(6, "0").replace(/0+$/, "")}`;
}

export function zonedClockText({ clock, offset }: Omit<TimeParts, "midnight">): string {
  const east = offset ?? 0n;
  return (
    clockText(clock) +
    (east < 0n ? `-${clockText(-east)}` : `+${clockText(east)}`).replace(/(?::00)+$/, "")
  );
}

const datePart = String.raw`(?<year>\d{4,6})[-/](?<month>\d\d?)[-/](?<date>\d\d?)`;
const clockPart = String.raw`(?<h>\d\d?):(?<m>\d\d?)(?::(?<s>\d\d?)(?<fraction>\.\d*)?)?(?: ?(?<half>[ap])m(?![a-y]))?`;
const zonePart = String.raw`(?: ?(?:(?<zone>z|[a-z]{3,4}|[a-z]{2,12}/[\w/+-]{1,40})|(?<sign>[+-])(?<zh>\d\d?)(?::(?<zm>\d\d)(?::(?<zs>\d\d))?)?|(?<sign4>[+-])(?<zh4>\d\d)(?<zm4>\d\d)))?`;
const timestampSyntax = new RegExp(`^${datePart}(?:(?:t| +)${clockPart})?${zonePart}$`, "i");
const timeSyntax = new RegExp(`^(?:${datePart} +)?${clockPart}${zonePart}$`, "i");
const specialValues = /^(?:[+-]?infinity|now|today|tomorrow|yesterday|epoch|allballs)$| bc$/i;

export interface TimeParts {
  readonly midnight: bigint;
  readonly clock: bigint;
  /** East of Greenwich. Null if the text has neither an offset nor a zone. */
  readonly offset: bigint | null;
}

/** Reads ISO 8601 and the variants of it that drivers send. */
export function parseTime(text: string, type: string): TimeParts {
  const bare = trimmed(text).replace(/^(\d{4})(\d\d)(\d\d)$/, "$1-$2-$3");
  const found = (type === "time" ? timeSyntax : timestampSyntax).exec(bare)?.groups;
  if (found === undefined) {
    const hint = "write it as in 2024-01-31 23:59:59.5+01:00, or use now()";
    if (specialValues.test(bare))
      throw notSupported(`${type} ${quoted(text)} is not supported`, hint);
    throw new PgError("22007", `invalid input syntax for type ${type}: ${quoted(text)}`, { hint });
  }
  const field = (name: string, absent = 0): number => Number(found[name] ?? absent);
  const [year, month, date] = [field("year", 1970), field("month", 1), field("date", 1)];
  const half = found["half"]?.toLowerCase();
  const hours = half === undefined ? field("h") : (field("h") % 12) + (half === "p" ? 12 : 0);
  const micros = roundEven(Number(`0${found["fraction"] ?? ""}`) * 1e6);
  const clock = BigInt(((hours * 60 + field("m")) * 60 + field("s")) * 1e6 + micros);
  const isDate = year >= 1 && month >= 1 && month <= 12 && date >= 1;
  const isClock = field("m") < 60 && field("s") <= 60 && clock <= day;
  const isHalf = half === undefined || field("h") <= 12;
  if (!isDate || !isClock || !isHalf || (date > 28 && date > daysInMonth(year, month))) {
    throw new PgError("22008", `date/time field value out of range: ${quoted(text)}`);
  }
  const [zh, zm, zs] = [field("zh") + field("zh4"), field("zm") + field("zm4"), field("zs")];
  if (zh > 15 || zm > 59 || zs > 59) {
    throw new PgError("22009", `time zone displacement out of range: ${quoted(text)}`);
  }
  const east = BigInt((zh * 60 + zm) * 60 + zs) * second;
  const [sign, zone] = [found["sign"] ?? found["sign4"], found["zone"]];
  const midnight = midnightOf(year, month, date);
  if (sign !== undefined) return { midnight, clock, offset: sign === "-" ? -east : east };
  if (zone === undefined) return { midnight, clock, offset: null };
  return {
    midnight,
    clock,
    offset: midnight + clock - fromLocal(zoneCalled(zone), midnight + clock),
  };
}

/** @param zone applies if the text names none */
export function parseInstant(text: string, type: string, zone: string): bigint {
  // The one day before the year 1 that `zonedText` writes.
  const [, early] = /^0001-12-31([ T].{1,30}) BC$/.exec(text) ?? [];
  if (early !== undefined) return parseInstant(`0001-01-01${early}`, type, zone) - day;
  const { midnight, clock, offset } = parseTime(text, type);
  return offset === null ? fromLocal(zone, midnight + clock) : midnight + clock - offset;
}

export const julianDaysBelow = 5_373_484.5;

const plainSyntax =
  /^([1-9]\d{3}-(?!02-29|02-30)(?:(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|30)|(?:0[13578]|1[02])-31))(?:[ T]((?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d)(?:(\.\d{0,5}[1-9])0*|\.0+)?Z?)?$/;

/** The usual form of a stored time. Sorting calls it for every row, so a text that is plainly in UTC is not computed. */
export function usualTimestamp(value: string | number | bigint): string {
  const found = typeof value === "string" ? plainSyntax.exec(value) : null;
  if (found === null) return timestampText(storedInstant(value));
  return `${found[1]} ${found[2] ?? "00:00:00"}${found[3] ?? ""}`;
}

/**
 * The instant in a column, whoever wrote it. A number is read as SQLite's modifier `auto` reads it: as a Julian day if
 * it can be one, else as seconds since 1970.
 */
export function storedInstant(value: string | number | bigint): bigint {
  if (typeof value === "string") return parseInstant(value, "timestamp", utc);
  const n = Number(value);
  if (!Number.isFinite(n)) throw timestampOutOfRange();
  if (n < 0 || n >= julianDaysBelow) return BigInt(Math.round(n * 1e6));
  return BigInt(Math.round((n - 2_440_587.5) * 86_400_000)) * 1000n;
}
