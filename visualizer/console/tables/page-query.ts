/** Builds the SQL with which the console pages through a table. A page starts after a key, not at an offset, so all cost the same. */
import type { Value } from "../../../core/crdt/value.ts";
import { consoleMark } from "../../../runtime/client/wire/plan-lines.ts";
import { valueText } from "../../../runtime/client/wire/value-text.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Statement } from "../follow.ts";
import type { Cell, GridRow } from "../grid.ts";
import type { Table } from "../session.ts";
import { parseValue } from "../values.ts";
import { conditionOf, type Filter, patternOf } from "./filters.ts";

export const pageSize = 100;
/** A row's form shows values up to this size. Larger ones are for download. */
export const wholeBytes = 2 ** 20;

/** Which rows are shown, and in which order. */
export interface Selection {
  /** Text that some column must contain. */
  readonly search: string;
  readonly filters: readonly Filter[];
  /** Null: by key. */
  readonly sort: string | null;
  readonly descending: boolean;
}

export const allRows: Selection = { search: "", filters: [], sort: null, descending: false };

export interface Position {
  /** Whether the page is read backward: it then ends before `after`, or at the end of the table. */
  readonly backward: boolean;
  /** The sorted column's value, if there is one, and the key of the row next to the page. */
  readonly after: readonly Value[] | null;
  /** Only for views, which have no key. */
  readonly offset: number;
}

export const firstPage: Position = { backward: false, after: null, offset: 0 };

export interface TableRow extends GridRow {
  readonly key: readonly Value[];
}

/** The columns that identify a row; none for a view. The primary key of a local table may be missing or NULL. */
export function keyOf({ kind, without_rowid, columns }: Table): string[] {
  if (kind === "view") return [];
  if (kind !== "replicated" && !without_rowid) return ["_rowid_"];
  const keys = columns.filter(({ key }) => key > 0).sort((a, b) => a.key - b.key);
  return keys.map(({ name }) => name);
}

/** A name that is qualified is an error when the column is gone. In quotes alone, SQLite may take it for a string. */
const column = (name: string): string => `t.${quoteName(name)}`;
const from = ({ name }: Table): string => `FROM ${quoteName(name)} AS t`;

/** Collects parameters while a statement is put together. */
class Bound {
  readonly values: Value[] = [];
  readonly add = (value: Value): string => `?${this.values.push(value)}`;
}

/** @throws RangeError if a filter's value does not fit its column */
function conditionsOf(table: Table, { search, filters }: Selection, { add }: Bound): string[] {
  const conditions = filters.map((filter) => {
    const [name] = filter;
    const declared = table.columns.find((one) => one.name === name)?.type ?? "";
    return conditionOf(filter, column(name), declared, add);
  });
  if (search === "") return conditions;
  const pattern = patternOf(search, add, "contains");
  return [
    ...conditions,
    `(${table.columns.map(({ name }) => `${column(name)} ${pattern}`).join(" OR ")})`,
  ];
}

/** Why these filters cannot be applied; null if they can. The functions below throw for such filters. */
export function refusalOf(table: Table, filters: readonly Filter[]): string | null {
  try {
    conditionsOf(table, { ...allRows, filters }, new Bound());
    return null;
  } catch (error) {
    if (error instanceof RangeError) return error.message;
    throw error;
  }
}

function where(conditions: readonly string[]): string {
  return conditions.length === 0 ? "" : ` WHERE ${conditions.join(" AND ")}`;
}

/** Two results per column: the value or its start, and its size if it is cut. JSON has no infinity, so that comes as text. */
function cellsSql(table: Table, maxBytes: number): string[] {
  return table.columns.flatMap(({ name }) => {
    const [value, size] = [column(name), `octet_length(${column(name)})`];
    const infinite = `typeof(${value}) = 'real' AND abs(${value}) = 9e999`;
    return [
      `iif(${size} > ${maxBytes}, substr(${value}, 1, 200), ${value})`,
      `CASE WHEN ${size} > ${maxBytes} THEN ${size} WHEN ${infinite} THEN iif(${value} > 0, 'Inf', '-Inf') END`,
    ];
  });
}

/** Decodes a result of `pageQuery` or `rowQuery`. @param at identifies the row if it has no key. */
export function rowOf(table: Table, values: readonly Value[], at = 0): TableRow {
  const cells = table.columns.map((_, i): Cell => {
    const [value = null, note] = values.slice(2 * i, 2 * i + 2);
    if (typeof note === "string") return { value: parseValue(note, "real") };
    return typeof note === "number" ? { value, size: note } : { value };
  });
  const key = values.slice(2 * cells.length);
  return { id: key.length === 0 ? String(at) : idOf(key), key, cells };
}

export function idOf(key: readonly Value[]): string {
  return key.map(valueText).join();
}

/** Reads one row more than a page, to tell whether another follows. A backward page comes in reverse. */
export function pageQuery(
  table: Table,
  selection: Selection,
  position: Position,
  most = { rows: pageSize + 1, bytes: 400 },
): Statement {
  const bound = new Bound();
  const conditions = conditionsOf(table, selection, bound);
  const keys = keyOf(table).map(column);
  const sorted = selection.sort === null ? [] : [column(selection.sort)];
  const isDown = selection.descending !== position.backward;
  const terms = [...new Set([...sorted, ...keys])].map((term) => (isDown ? `${term} DESC` : term));
  const tail = `${terms.length === 0 ? "" : ` ORDER BY ${terms.join(", ")}`} LIMIT ${most.rows}`;
  const select = `${consoleMark} SELECT ${[...cellsSql(table, most.bytes), ...keys].join(", ")} ${from(table)}`;
  if (keys.length === 0)
    return [`${select}${where(conditions)}${tail} OFFSET ${position.offset}`, bound.values];
  const ranges =
    position.after === null ? [[]] : rangesAfter(position.after, sorted[0], keys, isDown, bound);
  if (sorted.length === 0)
    return [`${select}${where([...conditions, ...ranges.flat()])}${tail}`, bound.values];
  // Keys first: without an index SQLite sorts the table, and should not compute every row's cells for that.
  const parts = ranges.map(
    (range) =>
      `SELECT * FROM (SELECT ${keys.join(", ")} ${from(table)}${where([...conditions, ...range])}${tail})`,
  );
  const found = `SELECT * FROM (${parts.join(" UNION ALL ")})`;
  return [`${select} WHERE (${keys.join(", ")}) IN (${found})${tail}`, bound.values];
}

/** The rows after a row, as ranges that an index can seek to. Joined by OR, they would need a scan. NULL sorts first. */
function rangesAfter(
  after: readonly Value[],
  sorted: string | undefined,
  keys: readonly string[],
  isDown: boolean,
  { add }: Bound,
): string[][] {
  const sign = isDown ? "<" : ">";
  const byKey = `(${keys.join(", ")}) ${sign} (${after.slice(-keys.length).map(add).join(", ")})`;
  if (sorted === undefined) return [[byKey]];
  const [value = null] = after;
  if (value === null)
    return [[`${sorted} IS NULL`, byKey], ...(isDown ? [] : [[`${sorted} IS NOT NULL`]])];
  const mark = add(value);
  return [
    [`${sorted} = ${mark}`, byKey],
    [`${sorted} ${sign} ${mark}`],
    ...(isDown ? [[`${sorted} IS NULL`]] : []),
  ];
}

/** Counts the selected rows, and those before `start`: the first row of a page as `after`, or a view's offset. */
export function countQuery(table: Table, selection: Selection, start = firstPage): Statement {
  const bound = new Bound();
  const conditions = conditionsOf(table, selection, bound);
  const counted = (range: readonly string[]): string =>
    `(SELECT count(*) ${from(table)}${where([...conditions, ...range])})`;
  const sorted = selection.sort === null ? undefined : column(selection.sort);
  const keys = keyOf(table).map(column);
  const before =
    start.after === null
      ? [start.offset]
      : rangesAfter(start.after, sorted, keys, !selection.descending, bound).map(counted);
  return [`SELECT ${counted([])}, ${before.join(" + ")}`, bound.values];
}

/** All selected rows with their whole values. */
export function exportQuery(table: Table, selection: Selection): Statement {
  const bound = new Bound();
  const { sort, descending } = selection;
  const order = sort === null ? "" : ` ORDER BY ${column(sort)}${descending ? " DESC" : ""}`;
  return [
    `SELECT * ${from(table)}${where(conditionsOf(table, selection, bound))}${order}`,
    bound.values,
  ];
}

/** The condition that finds a row by its key, with one `?` per key column. */
export function keyCondition(table: Table): string {
  return keyOf(table)
    .map((name) => `${column(name)} = ?`)
    .join(" AND ");
}

export function rowQuery(table: Table, key: readonly Value[]): Statement {
  const results = [...cellsSql(table, wholeBytes), ...keyOf(table).map(column)];
  return [`SELECT ${results.join(", ")} ${from(table)} WHERE ${keyCondition(table)}`, key];
}

export function valueQuery(table: Table, key: readonly Value[], name: string): Statement {
  return [`SELECT ${column(name)} ${from(table)} WHERE ${keyCondition(table)}`, key];
}

/**
 * The table that holds the rows which stand aside (are kept out by a conflict). It exists only once there has been one, and lacks
 * some generated columns.
 */
export function asideOf(table: Table): Table {
  const columns = table.columns.filter(({ generated }) => !generated);
  return { ...table, name: `patina_aside_${table.name}`, columns };
}
