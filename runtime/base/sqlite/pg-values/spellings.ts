/**
 * Lists the forms in which a PostgreSQL value may be stored, so that a query can look it up in an index. Clients of other front
 * ends, such as HTTP, store values as they spell them: a time may be text with any offset, Unix time or a Julian day.
 */
import { elementsOf, hasOtherShape } from "./arrays.ts";
import { formOf } from "./casts.ts";
import { textOf } from "./text-forms.ts";
import {
  dateText,
  day,
  floorTo,
  hour,
  isInRange,
  second,
  storedInstant,
  timestampText,
} from "./times.ts";

const unixTime = (instant: bigint): number => Number(instant) / 1e6;
const julianDay = (instant: bigint): number => (Number(instant / 1000n) + 210_866_760e6) / 86_400e3;
/** No time zone's offset is this large. */
const maxOffset = 16n * hour;

/**
 * For each of the three ways to store a time, a lower (`side` -1) or upper (1) bound on all stored values that mean the instant. A
 * text begins with its local date, so its bounds must allow for any offset.
 */
export const timeBounds = {
  text(instant: bigint, side: bigint): string {
    const local = instant + side * maxOffset;
    return (
      (isInRange(local) ? dateText(local) : local < 0n ? "" : "9999-12-31") + (side < 0n ? "" : "~")
    );
  },
  unix: (instant: bigint, side: bigint) => unixTime(instant + side * second),
  julian: (instant: bigint, side: bigint) => julianDay(instant + side * second),
};

type Range = [low: string | number, high: string | number];

/** Ranges that hold every time from one of the instants to `length` after it. Those that overlap are joined. */
export function timeRanges(instants: readonly bigint[], length: bigint): Range[] {
  const sorted = BigInt64Array.from(instants).sort();
  return Object.values(timeBounds).flatMap((bound) => {
    const ranges: Range[] = [];
    for (const instant of sorted) {
      const [low, high, last] = [bound(instant, -1n), bound(instant + length, 1n), ranges.at(-1)];
      if (last !== undefined && low <= last[1]) last[1] = high;
      else ranges.push([low, high]);
    }
    return ranges;
  });
}

const two = (n: number): string => String(n).padStart(2, "0");
const hoursAndMinutes = (minutes: number): string =>
  `${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`;
const partHours = [-9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75];
/** The offsets that time zones have today, in minutes and as text. */
const offsets = [...Array.from({ length: 26 }, (_, i) => i - 11), ...partHours].map(
  (hours) => [hours * 60, (hours < 0 ? "-" : "+") + hoursAndMinutes(Math.abs(hours) * 60)] as const,
);

/** What may follow the minutes of a time of day: the shortest seconds, milliseconds, microseconds, or nothing. */
function secondsOf(clock: string): string[] {
  const shortest = clock.slice(5);
  const padded = [7, 10].map((length) =>
    (shortest.length > 3 ? shortest : `${shortest}.`).padEnd(length, "0"),
  );
  return [...new Set([shortest, ...padded]), ...(shortest === ":00" ? [""] : [])];
}

function inUtc(instant: bigint): (string | number)[] {
  const [date = "", clock = ""] = timestampText(instant).split(" ");
  const found: (string | number)[] = clock === "00:00:00" ? [date] : [];
  for (const seconds of secondsOf(clock)) {
    for (const zone of ["", "Z", "+00", "+00:00"]) {
      const time = clock.slice(0, 5) + seconds + zone;
      found.push(`${date} ${time}`, `${date}T${time}`);
    }
  }
  return found.concat(
    [unixTime(instant), julianDay(instant)].filter((n) => storedInstant(n) === instant),
  );
}

function withOffsets(instant: bigint): string[] {
  if (!isInRange(instant - day) || !isInRange(instant + day)) return [];
  const dates = [-day, 0n, day].map((shift) => dateText(instant + shift));
  const minutes = Number((instant - floorTo(instant, day)) / (60n * second));
  const [shortest, padded] = secondsOf(timestampText(instant).slice(11));
  const found: string[] = [];
  for (const [offset, zone] of offsets) {
    const local = 1440 + minutes + offset;
    const [date, clock] = [dates[Math.floor(local / 1440)], hoursAndMinutes(local % 1440)];
    found.push(`${date}T${clock}${shortest}${zone}`, `${date} ${clock}${shortest}${zone}`);
    if (padded !== undefined) found.push(`${date}T${clock}${padded}${zone}`);
  }
  return found;
}

/** Of a wide `character(n)`, only this many trailing spaces and the full padding are looked up. */
const fewSpaces = 8;

/**
 * How common libraries write a value.
 * @param usual its usual stored form, which comes first
 * @param size that of a `character(n)`
 */
export function spellingsOf(usual: string, type: string, size: number): (string | number)[] {
  if (type === "bpchar") {
    const room = usual.endsWith(" ") ? 0 : Math.max(0, size - Array.from(usual).length);
    return [...Array(Math.min(room, fewSpaces)).keys(), room].map((n) => usual + " ".repeat(n));
  }
  if (type === "inet") return [usual, `${usual}/32`, `${usual}/128`, usual.toUpperCase()];
  if (type.endsWith("[]")) {
    if (hasOtherShape(usual)) return [usual];
    const quoted = elementsOf(usual, "text").map((one) =>
      one === null ? "NULL" : `"${textOf(one).replace(/["\\]/g, "\\$&")}"`,
    );
    return [usual, formOf(type).format(usual), `{${quoted.join()}}`];
  }
  if (type === "bool") {
    const words = Number(usual)
      ? ["true", "t", "yes", "y", "on"]
      : ["false", "f", "no", "n", "off"];
    return [
      Number(usual),
      ...words,
      ...words.map((word) => word.toUpperCase()),
      Number(usual) ? "True" : "False",
    ];
  }
  if (type === "uuid")
    return [usual, usual.replaceAll("-", ""), `{${usual}}`].flatMap((text) => [
      text,
      text.toUpperCase(),
    ]);
  if (type === "timetz")
    return [usual, usual.replace(/\+00$/, ""), usual.replace(/:00(?=[+-])/, "")];
  if (type === "time") return secondsOf(usual).map((seconds) => usual.slice(0, 5) + seconds);
  const instant = storedInstant(usual);
  return [usual, ...inUtc(instant), ...(type === "date" ? [] : withOffsets(instant))];
}
