/**
 * PostgreSQL's time zones, using the rules that Node.js has. A zone is passed around as its name. An instant and the reading of a
 * local clock are both microseconds since 1970, and an offset is microseconds east of Greenwich.
 */
import { PgError, quoted } from "./pg-error.ts";

export const utc = "UTC";

const utcNames = /^(?:(?:etc\/)?(?:utc|uct|gmt|zulu|universal|greenwich)|z)$/i;
/** As in `UTC+3` or `<-03>+03`. POSIX counts hours west. */
const posixSyntax =
  /^(?:[a-z]{1,9}|<[\w:+-]{1,12}>)?([+-]?)(\d\d?)(?::([0-5]\d)(?::([0-5]\d))?)?$/i;
/** Names that only Node.js takes for zones. Its BST is Bangladesh, and its +0300 is east. */
const foreignNames = /^(?![cemw]et|[ehm]st|prc|ro[ck])[a-z]{3}$|^[^a-z]|^systemv/i;
/** The offsets of abbreviations, in hours east. An abbreviation has no daylight saving, even if a zone has the same name. */
// biome-ignore format: a table
const abbreviations = new Map(
  Object.entries({
    hst: -10, akst: -9, akdt: -8, pst: -8, pdt: -7, mst: -7, mdt: -6, cst: -6, cdt: -5,
    est: -5, edt: -4, wet: 0, bst: 1, cet: 1, met: 1, cest: 2, eet: 2, eest: 3, jst: 9,
    kst: 9, aest: 10, aedt: 11, nzst: 12, nzdt: 13,
  }),
);
const dayMicros = 86_400_000_000n;
/** A cache by zone name. It needs no limit, since there are only about 600 names. */
const formats = new Map<string, Intl.DateTimeFormat>();

const unknownZone = (zone: string): PgError =>
  new PgError("22023", `time zone ${quoted(zone)} not recognized`, {
    hint: "Use a name such as Europe/Paris, or an offset of less than 16 hours.",
  });

function formatOf(zone: string): Intl.DateTimeFormat {
  const timeZone = zone.toLowerCase();
  let format = formats.get(timeZone);
  if (format !== undefined) return format;
  if (foreignNames.test(zone)) throw unknownZone(zone);
  try {
    format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  } catch {
    throw unknownZone(zone);
  }
  formats.set(timeZone, format);
  return format;
}

function signedMicros([, sign, h = "0", m = "0", s = "0"]: readonly string[]): bigint {
  return (
    BigInt((Number(h) * 60 + Number(m)) * 60 + Number(s)) *
    (sign === "-" ? -1_000_000n : 1_000_000n)
  );
}

/** Null for a zone with rules. */
function fixedOffset(zone: string): bigint | null {
  if (zone === utc || utcNames.test(zone)) return 0n;
  const found = posixSyntax.exec(zone);
  if (found === null) return null;
  if (Number(found[2]) > 15) throw unknownZone(zone);
  return -signedMicros(found);
}

export const isUtc = (zone: string): boolean => fixedOffset(zone) === 0n;

/** The name as SHOW prints it. @throws PgError if there is no such zone */
export function checkedZone(zone: string): string {
  if (fixedOffset(zone) !== null) return /^(?:utc|gmt)/i.test(zone) ? zone.toUpperCase() : zone;
  const { timeZone } = formatOf(zone).resolvedOptions();
  return timeZone.toLowerCase() === zone.toLowerCase() ? timeZone : zone;
}

/** `+05`, `+05:30` or `-04:56:02`. */
export function offsetText(offset: bigint): string {
  const clock = new Date(Math.abs(Number(offset / 1000n))).toISOString().slice(11, 19);
  return `${offset < 0n ? "-" : "+"}${clock.replace(/(?::00)+$/, "")}`;
}

/** The zone that always has this offset, under PostgreSQL's name for it. */
export function zoneAtOffset(offset: bigint): string {
  if (offset / dayMicros !== 0n) throw unknownZone(`${offset / dayMicros} days`);
  const text = offsetText(offset);
  return `<${text}>${offset < 0n ? "+" : "-"}${text.slice(1)}`;
}

/** The zone that a word means in AT TIME ZONE or after a time, where abbreviations come first. */
export function zoneCalled(word: string): string {
  const hours = abbreviations.get(word.toLowerCase());
  return hours === undefined ? word : zoneAtOffset(BigInt(hours * 3600e6));
}

export function offsetAt(zone: string, instant: bigint): bigint {
  const fixed = fixedOffset(zone);
  if (fixed !== null) return fixed;
  const ms = Number((instant < 0n ? instant - 999n : instant) / 1000n);
  // Beyond the years that a Date has, the caller refuses the time.
  const text = formatOf(zone).format(Math.max(-8e15, Math.min(8e15, ms)));
  return signedMicros(/GMT([+-])(\d\d):(\d\d)(?::(\d\d))?/.exec(text) ?? []);
}

export const toLocal = (zone: string, instant: bigint): bigint => instant + offsetAt(zone, instant);

/** As in PostgreSQL, a time that the clocks skip has the offset before the change, and one that they repeat the offset after it. */
export function fromLocal(zone: string, local: bigint): bigint {
  const after = offsetAt(zone, local + dayMicros);
  return (
    local - (offsetAt(zone, local - after) === after ? after : offsetAt(zone, local - dayMicros))
  );
}
