/**
 * Makes unique and foreign keys work for types whose values have several spellings (text forms), such as times and UUIDs. SQLite
 * compares the stored text. So a key that a row already has is written in that row's spelling, and the table's own constraint then
 * reports the conflict or starts ON CONFLICT. A foreign key takes its parent's spelling.
 */
import { quoteName } from "../../../../../core/sql/quoting.ts";
import { holds } from "../../../../engine/rights/authenticator.ts";
import type { Context } from "../context.ts";
import { columnNamed, type Relation, type RelationColumn } from "../relations.ts";
import { isVolatile } from "../typed.ts";
import { sameInAnyCase } from "../../../../base/sqlite/text/case-folding.ts";
import { equalityKey, keepsSpelling } from "../../../../base/sqlite/pg-values/equality.ts";
import { equalDocuments } from "../../../../base/sqlite/pg-values/jsonb-spellings.ts";
import { foldedKeysOf } from "./citext.ts";

type Key = readonly RelationColumn[];
/** The SQL of the value that a column gets; undefined if it cannot be computed in advance. */
type Written = (column: RelationColumn) => string | undefined;

const hasSpellings = ({ type }: RelationColumn): boolean =>
  /^(date|time(stamp)?(tz)?|uuid|interval|bpchar|inet|jsonb)$|\]$/.test(type);
/** These have too many spellings to look each up. */
const isScanned = ({ type }: RelationColumn): boolean => keepsSpelling(type) && type !== "jsonb";
const of = (table: string, { name }: RelationColumn): string => `${table}.${quoteName(name)}`;
const [found, newRows, newRow, bothSpellings] = ['"#found"', '"#rows"', '"#row"', '"#sent"'];

/** The unique keys in which to look for another spelling of the column's value. None if the token may not read the table. */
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

/** FROM and WHERE for the rows with this key. */
function rowsWith(table: string, key: Key, written: Written): string {
  const source = `${table} AS ${found}`;
  const [lists, tests, shortcuts]: [string[], string[], string[]] = [[], [], []];
  for (const [i, column] of key.entries()) {
    const [stored, value] = [of(found, column), written(column)];
    if (isScanned(column)) tests.push(`${meaning(column, stored)} = ${meaning(column, value)}`);
    else if (!hasSpellings(column)) tests.push(`${stored} = ${value}`);
    else {
      // Tests the earlier columns first. Otherwise every combination of the columns' spellings would be tried.
      if (lists.length > 0)
        shortcuts.push(`(SELECT 1 FROM ${source} WHERE ${tests.join(" AND ")})`);
      const spellings =
        column.type === "jsonb"
          ? equalDocuments(source, tests, stored, value)
          : `pg_spellings(${meaning(column, value)}, '${column.type}', ${column.modifier?.size ?? 0})`;
      lists.push(`json_each(${spellings}) AS "#s${i}"`);
      tests.push(`${stored} = "#s${i}".value`);
    }
  }
  return `FROM ${[...lists, source].join(" CROSS JOIN ")} WHERE ${[...shortcuts, ...tests].join(" AND ")}`;
}

/** Queries for the column's value as the rows that it refers to spell it. */
function inParents(
  { style }: Context,
  relation: Relation,
  column: RelationColumn,
  written: Written,
): string[] {
  if (!hasSpellings(column) || column.type === "interval") return [];
  return relation.foreignKeys.flatMap(({ columns, parent, to }) => {
    const own = columns.map((name) => columnNamed(relation, name ?? ""));
    const key = own.map((one, i) => ({ ...one, name: to[i] as string }));
    const wanted = key[own.indexOf(column)];
    if (wanted === undefined || (style.readable && !holds(style.readable, parent))) return [];
    if (own.some((one) => one.generated || written(one) === undefined)) return [];
    return valueIn(
      wanted,
      rowsWith(quoteName(parent), key, (one) => written(own[key.indexOf(one)] as RelationColumn)),
    );
  });
}

/** SQL whose values are equal if the column's are. */
function meaning({ type }: RelationColumn, sql = "NULL"): string {
  return type === "bpchar" ? `rtrim(${sql})` : equalityKey(type, sql);
}

const valueIn = (column: RelationColumn, rows: string): string =>
  `(SELECT ${of(found, column)} ${rows})`;

/** Queries for an inserted value as the table spells it, or another row of the statement. */
function inKey(
  table: string,
  key: Key,
  columns: Key,
  column: RelationColumn,
  written: Written,
): string[] {
  const stored = valueIn(column, rowsWith(table, key, written));
  // Only these can be spelled in two ways within the statement.
  if (!keepsSpelling(column.type) && !column.modifier?.keepsPadding) return [stored];
  const given = key.filter((one) => columns.includes(one));
  const meanings = (row: string, some: Key = given): string =>
    some.map((one) => meaning(one, of(row, one))).join(", ");
  const rows = `FROM ${newRows} AS ${found}`;
  // SQLite computes the list of an IN once, so only a value that has another spelling costs a scan.
  const ifAmong = (some: Key, source: string, search: string): string =>
    `CASE WHEN (${meanings(newRow, some)}) IN (SELECT ${meanings(found, some)} ${source}) THEN ${search} END`;
  const own = ifAmong(
    given,
    `${rows} GROUP BY ${meanings(found)} HAVING count(DISTINCT ${of(found, column)}) > 1`,
    valueIn(column, `${rows} WHERE (${meanings(found)}) = (${meanings(newRow)})`),
  );
  if (!isScanned(column)) return [stored, own];
  const where = (tests: readonly string[]): string =>
    `FROM ${table} AS ${found} WHERE ${["1", ...tests].join(" AND ")}`;
  const plain = given.filter((one) => !hasSpellings(one));
  // An index narrows the search by the other columns' spellings, but not the list.
  if (plain.length < given.length - 1) return [stored, own];
  const near = plain.map(
    (one) => `${of(found, one)} IN (SELECT ${of(newRows, one)} FROM ${newRows})`,
  );
  const exact = valueIn(column, where(key.map((one) => `${of(found, one)} = ${written(one)}`)));
  return [exact, ifAmong([column], where(near), stored), own];
}

/** Queries for an inserted text as a row of the table has it in another case, which SQLite's index would not notice. */
function inAnyCase(
  { style }: Context,
  relation: Relation,
  column: RelationColumn,
  written: Written,
): string[] {
  if (style.readable && !holds(style.readable, relation.name)) return [];
  return foldedKeysOf(relation).flatMap((key) => {
    const at = key.findIndex((part) => part.column === column);
    const folding = key[at]?.folding;
    if (!folding || key.some((part) => written(part.column) === undefined)) return [];
    const tests = key.map(({ column: other, folding: fold }) =>
      fold
        ? `pg_${fold}(${of(found, other)}) = pg_${fold}(${written(other)})`
        : `${of(found, other)} = ${written(other)}`,
    );
    const from = `${quoteName(relation.name)} AS ${found}`;
    const term = key[at]?.isCall ? `${folding}(${of(found, column)})` : of(found, column);
    const index = { from, term, folding, conditions: tests.slice(0, at) };
    return `(${sameInAnyCase(index, `SELECT ${written(column)}`, tests.slice(at + 1))})`;
  });
}

const firstOf = (searches: readonly string[], value: string): string =>
  searches.length === 0 ? value : `coalesce(${searches.join(", ")}, ${value})`;

/** The omitted columns that an INSERT must fill itself, since their defaults too may need another spelling. */
export function leftToFill(relation: Relation, given: Key): RelationColumn[] {
  const { columns, uniqueKeys, foreignKeys } = relation;
  const isInKey = (column: RelationColumn): boolean =>
    uniqueKeys.some((key) => key.includes(column)) ||
    foreignKeys.some((key) => key.columns.includes(column.name));
  const isRespelled = (column: RelationColumn): boolean =>
    hasSpellings(column) &&
    column.default !== "NULL" &&
    !isVolatile(column.default) &&
    isInKey(column);
  return columns.filter((one) => !given.includes(one) && (one.convertsDefault || isRespelled(one)));
}

/** The SQL of each inserted value, as the table must get it. */
function insertedValues(
  context: Context,
  relation: Relation,
  columns: Key,
  isUpsert: boolean,
): string[] {
  const table = quoteName(relation.name);
  const isConstant = /^\(?('[^']*'|[\d.-]+|true|false)\s*\)?$/i;
  const written: Written = (column) =>
    columns.includes(column) ? of(newRow, column) : isConstant.exec(column.default)?.[0];
  return columns.map((column) => {
    const keys = keysWith(context, relation, column, written);
    const searches = [
      ...keys.flatMap((key) => inKey(table, key, columns, column, written)),
      // Without ON CONFLICT, a trigger refuses the row.
      ...(isUpsert ? inAnyCase(context, relation, column, written) : []),
      ...inParents(context, relation, column, written),
    ];
    return firstOf(searches, of(newRow, column));
  });
}

function around(columns: Key, values: readonly string[]): readonly [string, string] {
  if (values.every((sql) => sql.startsWith(newRow))) return ["", ""];
  const names = columns.map(({ name }) => quoteName(name)).join(", ");
  return [
    `WITH ${newRows} (${names}) AS MATERIALIZED (`,
    `) SELECT ${values.join(", ")} FROM ${newRows} AS ${newRow} WHERE 1`,
  ];
}

/** The text to put before and after the VALUES or SELECT of an INSERT into these columns, if it has no ON CONFLICT. */
export const aroundInserted = (context: Context, relation: Relation, columns: Key) =>
  around(columns, insertedValues(context, relation, columns, false));

/** The rows of an INSERT with ON CONFLICT. SQLite's `excluded` has them as respelled, but DO UPDATE must get what the client sent. */
export class UpsertedRows {
  /** The SQL of the sent value, for each respelled column whose spelling the client can see. */
  readonly sent: ReadonlyMap<RelationColumn, string>;
  readonly #columns: Key;
  readonly #values: readonly string[];

  constructor(context: Context, relation: Relation, columns: Key) {
    this.#columns = columns;
    this.#values = insertedValues(context, relation, columns, true);
    const visible = columns.filter(
      ({ type }, i) =>
        !this.#values[i]?.startsWith(newRow) &&
        (keepsSpelling(type) || /^(text|varchar)/.test(type)),
    );
    this.sent = new Map(visible.map((column, i) => [column, this.#lookup(column, i)]));
  }

  #lookup(column: RelationColumn, i: number): string {
    const tests = this.#columns.map((one) =>
      // The plus sign removes the affinity, so that SQLite can index the rows. A NULL may have become a generated key.
      one === column
        ? `${of(found, one)} = +${of("excluded", one)}`
        : `(${of(found, one)} = ${of("excluded", one)}) IS NOT FALSE`,
    );
    const query = `SELECT ${found}."#${i}" FROM ${bothSpellings} AS ${found} WHERE ${tests.join(" AND ")}`;
    return `coalesce((${query}), ${of("excluded", column)})`;
  }

  /**
   * The query to insert from, and the common table that the whole statement needs, if any.
   * @param conflict the SQL of the clause ON CONFLICT
   */
  print(source: string, conflict: string): { source: string; table: string | null } {
    const [columns, sent] = [this.#columns, [...this.sent.keys()]];
    if (!conflict.includes(bothSpellings) || sent.length === 0)
      return { source: around(columns, this.#values).join(source), table: null };
    const names = columns.map(({ name }) => quoteName(name));
    const all = [...names, ...sent.map((_, i) => `"#${i}"`)].join(", ");
    const rows = around(columns, [...this.#values, ...sent.map((one) => of(newRow, one))]);
    return {
      source: `SELECT ${names.join(", ")} FROM ${bothSpellings} WHERE 1`,
      table: `${bothSpellings} (${all}) AS MATERIALIZED (${rows.join(source)})`,
    };
  }
}

/** The values for UPDATE to assign to these columns. A row may change its own spelling, except in a key that others may refer to. */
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
      const keepsOwn = column.type === "bpchar" || column.type === "uuid";
      const search = valueIn(
        column,
        rowsWith(table, key, written) + (keepsOwn ? "" : ` AND (${theirs}) IS NOT (${own})`),
      );
      // ORMs assign every column, and an unchanged key must not cost a scan.
      const isUnchanged = `(${key.map(written).join(", ")}) IS (${own})`;
      return isScanned(column) ? `iif(${isUnchanged}, NULL, ${search})` : search;
    });
    return firstOf(
      [...searches, ...inParents(context, relation, column, written)],
      values[i] as string,
    );
  });
}
