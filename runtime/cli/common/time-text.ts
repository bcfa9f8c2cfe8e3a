/** Parses an option such as `--at`. It takes every form in which this program prints a time, and a time before now. */
import { usageError } from "./exit-codes.ts";

const timeForm =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?))? ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)?$/i;
/** The time format in the names of backups, and of databases that were moved aside. */
const compactForm = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(?:\d{3})?Z?(?:-[0-9a-f]{8}-.+)?$/;
const spanPart = /(\d+(?:\.\d+)?) ?([a-z]+) ?/g;
const unitsMs: readonly (readonly [RegExp, number])[] = [
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];

/** A time without a zone is UTC, like all times that this program prints. @throws CliError */
export function parseTime(given: string, nowMs: number, option = "--at"): number {
  const text = given.trim();
  // Seconds since 1970, as in the metrics.
  if (/^@?\d{10}$/.test(text)) return Number(text.slice(-10)) * 1000;
  const ms = dateMs(text.replace(compactForm, "$1-$2-$3T$4:$5:$6")) ?? nowMs - spanMs(text);
  if (!Number.isNaN(new Date(ms).getTime())) return ms;
  throw usageError(
    `${option} must be a valid time such as "2026-12-24 03:00" (UTC) or 2026-12-24T03:00+01:00, or a time before now such as 10m, 2h or 1d`,
  );
}

function dateMs(text: string): number | null {
  const [, day, time = "00:00", hours = "+00", minutes = "00"] = timeForm.exec(text) ?? [];
  const ms = Date.parse(`${day}T${time}${hours}:${minutes}`);
  // Date.parse turns 30 February into a day in March.
  return !Number.isNaN(ms) && new Date(`${day}`).toISOString().startsWith(`${day}`) ? ms : null;
}

/** Parses a duration such as "10m", "1h30m" or "2 min 10 s ago". Returns NaN for anything else. */
function spanMs(text: string): number {
  let ms = 0;
  const rest = text.replace(/^-| ago$/g, "").replace(spanPart, (_, count: string, unit: string) => {
    ms += Number(count) * (unitsMs.find(([form]) => form.test(unit))?.[1] ?? Number.NaN);
    return "";
  });
  return rest === "" && /\d/.test(text) ? ms : Number.NaN;
}

/** Formats a time as "2026-12-24 03:00:00 UTC". */
export function timeText(ms: number): string {
  return new Date(ms)
    .toISOString()
    .replace("T", " ")
    .replace(/\.\d+Z$/, " UTC");
}
