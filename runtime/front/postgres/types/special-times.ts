/** Evaluates the special words that PostgreSQL accepts as dates and times, such as `now`, `today` and `epoch`. */
import { dateText, day, zonedText } from "../../../base/sqlite/pg-values/times.ts";
import { toLocal } from "../../../base/sqlite/pg-values/time-zones.ts";

const days = ["yesterday", "today", "tomorrow"];

/** Whether the type has such words, and a text of this length may be one. */
export const mayBeSpecialTime = (type: string, length: number): boolean =>
  length < 64 && /^(date|time(stamp)?(tz)?)$/.test(type);

/** @returns a function that gives the value in ISO 8601; null if the text is no such word for this type */
export function specialTime(
  type: string,
  text: string,
): ((nowMs: number, zone: string) => string) | null {
  if (!mayBeSpecialTime(type, text.length)) return null;
  const word = text.trim().toLowerCase();
  if (word === "now" || word === "now()")
    return (nowMs, zone) => zonedText(BigInt(nowMs) * 1000n, zone);
  if (/^time(tz)?$/.test(type)) return word === "allballs" ? () => "00:00+00" : null;
  if (word === "epoch") return () => "1970-01-01 00:00+00";
  const [first = "", ...clock] = word.split(" ");
  if (!days.includes(first)) return null;
  const shift = BigInt(days.indexOf(first) - 1) * day;
  return (nowMs, zone) =>
    [dateText(toLocal(zone, BigInt(nowMs) * 1000n) + shift), ...clock].join(" ");
}
