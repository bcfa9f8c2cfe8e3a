/** Dates and times in filters. What is typed names a period, such as a month, and what is stored names an instant. */
import type { Kind } from "../values.ts";

/** In ms since 1970, with `to` excluded. For a time of day, in ms since midnight. */
export interface Period {
  readonly from: number;
  readonly to: number;
}

export type TimeKind = Extract<Kind, "date" | "timestamp" | "time">;

export const dayMs = 86_400_000;
/** The end of the year 9999 in seconds. A larger number can only be in milliseconds. */
const maxSeconds = 253_402_300_799;

const dateForm = /^(\d{4})(?:-(\d\d)(?:-(\d\d)(?:[ T](.+))?)?)?$/;
const timeForm =
  /^([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(\.\d+)?)?(?:Z|([+-])(0\d|1[0-4]):([0-5]\d))?$/;

/** Null unless the text is in the order of ISO 8601, in which day and month cannot be confused. */
export function periodOf(text: string, kind: TimeKind): Period | null {
  if (kind !== "time") return unixPeriod(text) ?? datePeriod(text);
  const period = timePeriod(text);
  if (period === null) return null;
  const from = (period.from + dayMs) % dayMs;
  return { from, to: from + period.to - period.from };
}

/** Reads a Unix time of at least nine digits. A shorter number is more likely a date without its dashes. */
function unixPeriod(text: string): Period | null {
  if (!/^\d{9,14}$/.test(text)) return null;
  const unitMs = Number(text) > maxSeconds ? 1 : 1000;
  return { from: Number(text) * unitMs, to: (Number(text) + 1) * unitMs };
}

function datePeriod(text: string): Period | null {
  const [, year, month, day, time] = dateForm.exec(text) ?? [];
  const first = `${year}-${month ?? "01"}-${day ?? "01"}`;
  const from = year === undefined ? NaN : Date.parse(first);
  if (Number.isNaN(from) || !new Date(from).toISOString().startsWith(first)) return null;
  if (time !== undefined) {
    const period = timePeriod(time);
    return period && { from: from + period.from, to: from + period.to };
  }
  if (day !== undefined) return { from, to: from + dayMs };
  const start = new Date(from);
  return { from, to: start.setUTCMonth(start.getUTCMonth() + (month === undefined ? 12 : 1)) };
}

function timePeriod(text: string): Period | null {
  const parts = timeForm.exec(text);
  if (parts === null) return null;
  const [, hours, minutes, seconds, fraction, sign = "+", zoneHours = 0, zoneMinutes = 0] = parts;
  const zone = Number(`${sign}1`) * (Number(zoneHours) * 60 + Number(zoneMinutes));
  const wholeMinutes = Number(hours) * 60 + Number(minutes) - zone;
  // SQLite rounds a stored fraction in this way.
  const ms = Math.min(999, Math.round(Number(fraction ?? 0) * 1000));
  const from = (wholeMinutes * 60 + Number(seconds ?? 0)) * 1000 + ms;
  const unitMs = seconds === undefined ? 60_000 : fraction === undefined ? 1000 : 1;
  return { from, to: from + unitMs };
}

/**
 * SQL for a stored value's instant, in the units of `Period`; NULL if it is no time. Programs store text, with `T` or a
 * space and with or without a zone, or a number: a Julian day, or Unix time in seconds or milliseconds.
 */
export function instantSql(value: string, kind: TimeKind): string {
  const ofText = `round(1000 * unixepoch(${value}, 'subsec'))`;
  if (kind === "time") return `iif(typeof(${value}) = 'text', ${ofText} % ${dayMs}, NULL)`;
  const ofNumber = `round(1000 * unixepoch(${value}, 'auto', 'subsec'))`;
  return `CASE WHEN typeof(${value}) = 'text' THEN ${ofText} WHEN typeof(${value}) = 'blob' THEN NULL
    WHEN ${value} > ${maxSeconds} THEN ${value} ELSE ${ofNumber} END`;
}
