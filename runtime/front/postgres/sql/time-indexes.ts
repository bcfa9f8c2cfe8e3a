/**
 * Lets SQLite use an index on a time column. The index holds times in whatever format clients wrote, so it is only roughly in time
 * order. Each condition here selects the index ranges that can matter, and the normalized values then decide.
 */
import { timeBounds } from "../../../base/sqlite/pg-values/spellings.ts";
import { julianDaysBelow } from "../../../base/sqlite/pg-values/times.ts";
import type { Context } from "./context.ts";
import { type Expr, isVolatile, storedColumn, times } from "./typed.ts";

export const isTimeColumn = ({ stored, type }: Expr): boolean =>
  stored !== undefined && times.includes(type);

/** Whether the SQL gives the same value each time, and is short enough to be printed again. */
export const isRepeatable = (sql: string): boolean => sql.length < 10_000 && !isVolatile(sql);

/** By how many days a column's instant may differ from its value: a date loses its time of day. */
const slackOf = ({ type }: Expr): number => Number(type === "date");

const boundOf = (context: Context, time: Expr, form: string, side: number, slack: number): string =>
  context.call("pg_time_bound", "text", time, form, side, slack).sql;

/** A range test that is declared to match only `share` of the rows. SQLite would otherwise think it too wide for the index. */
export const within = (
  stored: string | undefined,
  low: string,
  high: string,
  share = 0.001,
): string =>
  `(likelihood(${stored} >= ${low}, ${share}) AND likelihood(${stored} <= ${high}, ${share}))`;

/**
 * Conditions that a comparison implies, and that are NULL where it is.
 * @param converted the column as it is compared, perhaps in another zone
 * @returns those to test before the comparison, and those that only an index needs
 */
export function implied(
  context: Context,
  column: Expr,
  converted: Expr,
  operator: string,
  time: Expr,
): [string[], string[]] {
  const isCheap =
    time.known !== undefined ||
    (operator === "=" && isRepeatable(time.sql) && !time.sql.includes("SELECT "));
  if (!isTimeColumn(column) || !isCheap) return [[], []];
  const { stored } = column;
  const slack = slackOf(column) + Number(converted.sql !== column.sql);
  const bound = (form: string, side: number): string => boundOf(context, time, form, side, slack);
  // SQLite reads most spellings itself, much faster than a call of pg_cast().
  const later = `(unixepoch(${stored}, 'auto') - unixepoch(${time.stored ?? time.sql}, 'auto'))`;
  const excess = operator === "=" ? `abs${later}` : operator.startsWith("<") ? later : `-${later}`;
  const mayHold = `coalesce(${excess} <= ${1 + slack * 86_400}, 1)`;
  // Numbers sort before all text.
  if (operator.startsWith("<")) return [[`likely(${stored} < ${bound("text", 1)})`, mayHold], []];
  if (operator !== "=")
    return [
      [`(${stored} >= ${bound("text", -1)} OR likelihood(${stored} < '', 0.0))`, mayHold],
      [],
    ];
  // Within each range too, or a join would compute the other side's ranges for every entry that it passes.
  const ranges = Object.keys(timeBounds).map(
    (form) => `${mayHold} AND ${within(stored, bound(form, -1), bound(form, 1))}`,
  );
  return [[mayHold], [`(${ranges.join(" OR ")})`]];
}

/** `column IN (query)`, with the spellings that the table has for the query's times added to them. */
export function amongTimes(context: Context, column: Expr, query: string): string {
  const { table, name } = column.indexed as NonNullable<Expr["indexed"]>;
  const [keys, range, row] = [context.alias(), context.alias(), context.alias()];
  const { sql, stored } = storedColumn(`${row}.${name}`, column.type, false, false);
  const ranges = `json_each((SELECT pg_time_ranges(json_group_array(c0), ${slackOf(column)}) FROM ${keys}))`;
  const isNear = within(stored, `${range}.value ->> 0`, `${range}.value ->> 1`);
  const spelled = `SELECT +${stored} FROM ${ranges} AS ${range} CROSS JOIN ${table} AS ${row} WHERE ${isNear} AND ${sql} IN ${keys}`;
  return `(${column.stored} IN (WITH ${keys} (c0) AS MATERIALIZED (${query}) SELECT c0 FROM ${keys} UNION ALL ${spelled}))`;
}

/** The ranges of an index that hold each format of times (text, Unix time, Julian day), as format, lowest and highest value. */
const extents = [
  ["text", "''", "x'ff'"],
  ["unix", `${julianDaysBelow}`, "9e999"],
  ["julian", "0", `${julianDaysBelow}`],
  ["unix", "-9e999", "0"],
] as const;

/** The rows with the earliest or latest values of a column. */
export interface End {
  readonly column: Expr;
  readonly latest: boolean;
  /** SQL for how many; negative for all. */
  readonly count: string;
  readonly withNulls?: boolean;
}

/**
 * FROM and WHERE for a query that needs only its latest (or earliest) rows. It first samples `count` rows from that end of the
 * index. The truly latest rows cannot be earlier than the earliest of the sample, so only the ranges from that time on are read.
 * @param where with its keyword, or empty
 */
export function nearEnds(
  context: Context,
  from: string,
  where: string,
  ends: readonly End[],
): string {
  const and = where === "" ? " WHERE" : `${where} AND`;
  const ranges: string[] = [];
  const edges = ends.map(({ column, latest, count, withNulls }) => {
    const { stored, type, notNull } = column;
    const edge = context.alias();
    const sample = `SELECT ${stored} AS c0 FROM ${from}${and} ${stored} IS NOT NULL ORDER BY 1${latest ? " DESC" : ""} LIMIT ${count}`;
    const time = {
      sql: `${latest ? "min" : "max"}(${storedColumn("c0", type, false, false).sql})`,
      type,
    };
    const bounds = Object.keys(timeBounds).map(
      (form) => `${boundOf(context, time, form, latest ? -1 : 1, slackOf(column))} AS ${form}`,
    );
    for (const [form, least, most] of extents) {
      const bound = `${edge}.${form}`;
      // Few rows of a selective filter can span most of the index, so its own index must look better.
      const share = form === "text" ? 0.2 : undefined;
      ranges.push(
        latest
          ? within(stored, `max(${least}, ${bound})`, most, share)
          : within(stored, least, `min(${most}, ${bound})`, share),
      );
    }
    if (withNulls && !notNull) ranges.push(`likelihood(${stored} IS NULL, 0.0)`);
    return `(SELECT ${bounds.join(", ")} FROM (${sample})) AS ${edge}`;
  });
  return ` FROM ${[...edges, from].join(" CROSS JOIN ")}${and} (${ranges.join(" OR ")})`;
}
