/** Translates PostgreSQL's current time, intervals added to it, and AT TIME ZONE 'UTC' in the expressions of a schema. */
import { intervalText, parseInterval } from "../../../base/sqlite/pg-values/intervals.ts";
import { marked } from "../marked-expressions.ts";
import { currentTime } from "../sql/defaults.ts";
import { type Clock, refuse, type Term } from "./term.ts";

export type TimeType = Pick<Term, "family" | "scale" | "isLocal">;

export function clockTerm({ family, scale, isLocal }: TimeType, clock: Clock): Term {
  const sql = currentTime(family, scale, clock.shifts);
  return { sql: marked({ kind: "clock", text: clock.text }, sql), family, scale, isLocal, clock };
}

export const isInstant = ({ family, isLocal }: TimeType): boolean =>
  family === "timestamp" && !isLocal;

/** Whether some of these are of type `timestamp` and others of type `timestamptz`. */
export const mixesZones = (terms: readonly Term[]): boolean =>
  terms.some(isInstant) && terms.some(({ family, isLocal }) => family === "timestamp" && isLocal);

/** @param by an interval, or a number of days */
export function shifted(time: TimeType, clock: Clock, operator: string, by: Term): Term {
  const [sign, isDays] = [operator === "-" ? -1 : 1, by.family === "int"];
  if (isDays && time.family !== "date") refuse(`operator ${operator} on ${time.family} and int`);
  const interval = parseInterval(`${by.literal}${isDays ? " days" : ""}`);
  const { months, days, micros } = interval;
  const isWidened = time.family === "date" && !isDays;
  const operand = isDays ? days : `'${intervalText(interval)}'::interval`;
  return clockTerm(isWidened ? { ...time, family: "timestamp", isLocal: true } : time, {
    text: `(${clock.text} ${operator} ${operand})`,
    shifts: [
      ...clock.shifts,
      ...(isWidened ? ["start of day"] : []),
      ...(months === 0 ? [] : [`${sign * months} months`, "floor"]),
      `${sign * (days * 86_400 + Number(micros) / 1e6)} seconds`,
    ],
  });
}

/** The comment that marks a value under `AT TIME ZONE 'UTC'`, which changes its PostgreSQL type but not its value in SQLite. */
export const inUtcMark = "/* AT TIME ZONE 'UTC' */";

/** @param zone a spelling of UTC */
export function inUtc(
  { sql, family, scale, isLocal, clock }: Term,
  zone: string,
  isCall: boolean,
): Term {
  const type = { family, scale, isLocal: !isLocal };
  if (clock === undefined) return { ...type, sql: `(${inUtcMark} ${sql})` };
  const text = isCall ? `timezone(${zone}, ${clock.text})` : `(${clock.text} AT TIME ZONE ${zone})`;
  return clockTerm(type, { ...clock, text });
}
