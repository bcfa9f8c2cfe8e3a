/** Implements PostgreSQL's `to_char()` for dates and timestamps. */
import { notSupported, quoted } from "./pg-error.ts";
import { extract } from "./time-arithmetic.ts";
import { dateOf, floorTo, minute, second, timestampText } from "./times.ts";
import { offsetAt, offsetText } from "./time-zones.ts";

const months =
  "January February March April May June July August September October November December";
const days = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday";

/** Longer patterns come first. SSSS and IDDD are matched only to be refused. */
const pattern =
  /"([^"\\]*)"|(FM)?(SSSS|IDDD|YYYY|IYYY|YY|MONTH|MON|MM|MI|MS|DAY|DY|DDD|DD|D|HH24|HH12|HH|SS|US|IW|ID|Q|OF|TZH|TZM|[AP]M)|[a-z"\\]/gi;

export function formatTime(instant: bigint, format: string, zone: string): string | null {
  if (format === "") return null;
  const offset = offsetAt(zone, instant);
  const date = dateOf(instant + offset);
  const field = (name: string): number =>
    Number(extract(name, "timestamp", timestampText(instant + offset)));
  const [year, hours] = [date.getUTCFullYear(), date.getUTCHours()];
  const micros = Number(instant - floorTo(instant, second));
  const month = months.split(" ")[date.getUTCMonth()] as string;
  const weekday = days.split(" ")[date.getUTCDay()] as string;
  const numbers: Readonly<Record<string, () => readonly [value: number, width: number]>> = {
    YYYY: () => [year, 4],
    YY: () => [year % 100, 2],
    IYYY: () => [field("isoyear"), 4],
    Q: () => [field("quarter"), 1],
    MM: () => [date.getUTCMonth() + 1, 2],
    IW: () => [field("week"), 2],
    DDD: () => [field("doy"), 3],
    DD: () => [date.getUTCDate(), 2],
    D: () => [date.getUTCDay() + 1, 1],
    ID: () => [date.getUTCDay() || 7, 1],
    HH24: () => [hours, 2],
    HH12: () => [hours % 12 || 12, 2],
    HH: () => [hours % 12 || 12, 2],
    MI: () => [date.getUTCMinutes(), 2],
    SS: () => [date.getUTCSeconds(), 2],
    MS: () => [date.getUTCMilliseconds(), 3],
    US: () => [micros, 6],
  };
  const words: Readonly<Record<string, string>> = {
    MONTH: month.padEnd(9),
    MON: month.slice(0, 3),
    DAY: weekday.padEnd(9),
    DY: weekday.slice(0, 3),
    AM: hours < 12 ? "AM" : "PM",
    PM: hours < 12 ? "AM" : "PM",
  };
  const OF = offsetText(offset - (offset % minute));
  const offsets: Readonly<Record<string, string>> = {
    OF,
    TZH: OF.slice(0, 3),
    TZM: OF.slice(4) || "00",
  };
  return format.replace(pattern, (all, literal?: string, fill?: string, name: string = "") => {
    if (literal !== undefined) return literal;
    const [upper, lower] = [name.toUpperCase(), name.toLowerCase()];
    const word = fill === undefined ? words[upper] : words[upper]?.trimEnd();
    if (name === upper || name === lower) {
      if (fill === undefined && offsets[upper] !== undefined) return offsets[upper];
      if (word !== undefined) return name === upper ? word.toUpperCase() : word.toLowerCase();
      const [value, width] = numbers[upper]?.() ?? [];
      const isPadded = fill === undefined || upper === "MS" || upper === "US";
      if (width !== undefined) return String(value).padStart(isPadded ? width : 0, "0");
    } else if (word !== undefined && /^[MD][a-z]+$/.test(name)) return word;
    throw notSupported(
      `${quoted(all)} in the format of to_char() is not supported`,
      'Put text in double quotes, as in YYYY-MM-DD"T"HH24:MI:SS.',
    );
  });
}
