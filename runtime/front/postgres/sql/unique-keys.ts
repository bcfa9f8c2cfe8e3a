/**
 * SQLite compares keys as they are spelled. So a key that a row already has is written in that row's spelling, and the
 * table's own constraint then reports the conflict or starts ON CONFLICT.
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import type { Context } from "./context.ts";
import type { Relation, RelationColumn } from "./relations.ts";
import { isVolatile } from "./typed.ts";

type Key = readonly RelationColumn[];
/** The SQL of the value that a column gets; undefined if it cannot be computed in advance. */
type Written = (column: RelationColumn) => string | undefined;

const hasSpellings = ({ type }: RelationColumn): boolean =>
  /^(date|time(stamp(tz)?)?|uuid|interval|bpchar|inet)$|\]$/.test(type);
const of = (table: string, { name }: RelationColumn): string => `${table}.${quoteName(name)}`;
const [found, newRows, newRow] = ['"#found"', '"#rows"', '"#row"'];

function keysWith(
  { style }: Context,
  relation: Relation,
  column: RelationColumn,
  written: Written,
): Key[] {
  if (!hasSpellings(column) || (style.readable && !holds(style.readable, relation.name))) return [];
  return relation.uniqueKeys.filter(
    (key) =>
      key.includes(column) && key.every((one) => !one.generated && written(one) !== undefined),
  );
}

/** FROM and WHERE for the rows with this key. Intervals have too many spellings to look each up. */
function rowsWith(table: string, key: Key, written: Written): string {
  const source = `${table} AS ${found}`;
  const [lists, tests, shortcuts]: [string[], string[], string[]] = [[], [], []];
  for (const [i, column] of key.entries()) {
    const [stored, value] = [of(found, column), written(column)];
    if (column.type === "interval")
      tests.push(`pg_interval_us(${stored}) = pg_interval_us(${value})`);
    else if (!hasSpellings(column)) tests.push(`${stored} = ${value}`);
    else {
      // Without it, every combination of the columns' spellings would be tried.
      if (lists.length > 0)
        shortcuts.push(`(SELECT 1 FROM ${source} WHERE ${tests.join(" AND ")})`);
      lists.push(
        `json_each(pg_spellings(${value}, '${column.type}', ${column.modifier?.size ?? 0})) AS "#s${i}"`,
      );
      tests.push(`${stored} = "#s${i}".value`);
    }
  }
  return `FROM ${[...lists, source].join(" CROSS JOIN ")} WHERE ${[...shortcuts, ...tests].join(" AND ")}`;
}

const firstOf = (column: RelationColumn, searches: readonly string[], value: string): string =>
  searches.length === 0
    ? value
    : `coalesce(${searches.map((rows) => `(SELECT ${of(found, column)} ${rows})`).join(", ")}, ${value})`;

/** The text to put before and after the VALUES or SELECT of an INSERT into these columns. */
export function aroundInserted(
  context: Context,
  relation: Relation,
  columns: Key,
): readonly [string, string] {
  const isConstant = /^\(?('[^']*'|[\d.-]+|true|false)\s*\)?$/i;
  const written: Written = (column) =>
    columns.includes(column) ? of(newRow, column) : isConstant.exec(column.default)?.[0];
  const values = columns.map((column) => {
    const keys = keysWith(context, relation, column, written);
    // Only intervals can be spelled in two ways within the statement.
    const own = column.type === "interval" ? keys : [];
    const searches = [
      ...keys.map((key) => rowsWith(quoteName(relation.name), key, written)),
      ...own.map((key) =>
        rowsWith(
          newRows,
          key.filter((one) => columns.includes(one)),
          written,
        ),
      ),
    ];
    return firstOf(column, searches, of(newRow, column));
  });
  if (values.every((sql) => sql.startsWith(newRow))) return ["", ""];
  const names = columns.map(({ name }) => quoteName(name)).join(", ");
  return [
    `WITH ${newRows} (${names}) AS MATERIALIZED (`,
    `) SELECT ${values.join(", ")} FROM ${newRows} AS ${newRow} WHERE 1`,
  ];
}

/** The values for UPDATE to assign to these columns. A row may change its own spelling. */
export function respelled(
  context: Context,
  relation: Relation,
  columns: Key,
  values: readonly string[],
): string[] {
  const table = quoteName(relation.name);
  const written: Written = (column) => {
    const sql = values[columns.indexOf(column)] ?? of(table, column);
    return isVolatile(`(${sql}`) ? undefined : sql;
  };
  return columns.map((column, i) => {
    const searches = keysWith(context, relation, column, written).map((key) => {
      const [theirs, own] = [found, table].map((row) => key.map((one) => of(row, one)).join(", "));
      return `${rowsWith(table, key, written)} AND (${theirs}) IS NOT (${own})`;
    });
    return firstOf(column, searches, values[i] as string);
  });
}
