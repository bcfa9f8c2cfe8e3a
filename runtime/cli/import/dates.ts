/** Converts the dates in an imported file, as people write them, to ISO 8601, which SQLite's functions read and which sorts. */
export type Order = "dmy" | "mdy";

const months =
  "january february march april may june july august september october november december".split(
    " ",
  );
const iso = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)? ?(?:Z|[-+]\d\d(?::?\d\d)?)?)?$/;
const written =
  /^(\d{1,4}|[a-z]{3,9})([-/. ]) ?(\d{1,2}|[a-z]{3,9})(?:\2 ?|, )(\d{1,4})(?:,? (\d{1,2}):(\d\d)(:\d\d(?:\.\d+)?)?(?: ?([ap])m)?)?$/i;

export function isIsoDate(text: string): boolean {
  return iso.test(text) && dayOf(+text.slice(0, 4), +text.slice(5, 7), +text.slice(8, 10)) !== null;
}

/**
 * @param allowsShortYear reads 69 to 99 as 1969 to 1999, and 00 to 68 as 2000 to 2068.
 * @returns null if it is no date in this order. The order does not matter if the year comes first or the month is named.
 */
export function isoDate(text: string, order: Order, allowsShortYear: boolean): string | null {
  const match = written.exec(text);
  if (match === null) return null;
  const [, a = "", , b = "", c = "", hour, minute = "", second = ":00", half] = match;
  const isNamed = (part: string): boolean => /^\D/.test(part);
  const isMonthFirst = isNamed(a) || (order === "mdy" && !isNamed(b));
  const [year, month, day] = /^\d{4}$/.test(a) ? [a, b, c] : isMonthFirst ? [c, a, b] : [c, b, a];
  if (year.length !== 4 && !(year.length === 2 && allowsShortYear)) return null;
  const fullYear = year.length === 4 ? +year : +year + (+year < 69 ? 2000 : 1900);
  const named = months.findIndex((name) => name.startsWith(month.toLowerCase())) + 1;
  const date = dayOf(fullYear, isNamed(month) ? named : +month, +day);
  if (date === null || hour === undefined) return date;
  if (+hour > (half === undefined ? 23 : 12) || +minute > 59) return null;
  const hours = half === undefined ? +hour : (+hour % 12) + (/p/i.test(half) ? 12 : 0);
  return `${date} ${padded(hours, 2)}:${minute}${second}`;
}

function dayOf(year: number, month: number, day: number): string | null {
  const isLeap = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
  const days = [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month - 1] ?? 0;
  if (!(day >= 1 && day <= days)) return null;
  return `${padded(year, 4)}-${padded(month, 2)}-${padded(day, 2)}`;
}

function padded(n: number, length: number): string {
  return String(n).padStart(length, "0");
}
