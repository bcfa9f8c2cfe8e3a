/** Turns a batch of imported rows into the SQL statements of a transaction. */
import { skipUnchangedComment } from "../../../core/schema/parse-table.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { maxVariables } from "../../../core/sql/sql-text.ts";
import { resetFunction } from "../../base/sqlite/text/counter-reset.ts";
import type { ExistingTable, ExistingTables } from "./existing-tables.ts";
import type { Group, Item, OnConflict, Target } from "./source.ts";

/** How to treat existing keys. `insert` refuses them all. It is tried before `fail`, which must read the table to compare rows. */
export type Manner = OnConflict | "insert";

export interface Part {
  readonly sql: string;
  readonly values: readonly Value[];
  readonly items: readonly Item[];
  /** Whether this is the second of two statements for the same items: the first updates rows that exist, and this adds the rest. */
  readonly isSecond?: boolean;
}

/** Statements of one size are prepared only once. */
const rowsPerStatement = 200;

export function tableOf(item: Item): string {
  return "target" in item ? item.target.table : item.table;
}

export function partsOf(groups: readonly Group[], manner: Manner, tables: ExistingTables): Part[] {
  const parts: Part[] = [];
  let target: Target | null = null;
  let items: Item[] = [];
  let values: Value[] = [];
  const end = (): void => {
    const statements =
      target === null ? [] : statementsOf(target, items.length, manner, tables(target.table));
    for (const [i, sql] of statements.entries())
      parts.push({ sql, values, items, isSecond: i > 0 });
    [target, items, values] = [null, [], []];
  };
  for (const group of groups) {
    // Foreign keys are checked after each statement, so the rows of a group stay in one if they can.
    if (items.length >= rowsPerStatement || group.length > 1) end();
    for (const item of group) {
      if ("target" in item) {
        if (item.target !== target || values.length + item.values.length > maxVariables) end();
        target = item.target;
        items.push(item);
        for (const value of item.values) values.push(value);
      } else {
        end();
        parts.push({ sql: item.sql, values: item.values, items: [item] });
      }
    }
  }
  end();
  const maySplitGroup =
    parts.some(({ isSecond }) => isSecond) && groups.some((group) => group.length > 1);
  if (!maySplitGroup) return parts;
  return [{ sql: "PRAGMA defer_foreign_keys = ON", values: [], items: [] }, ...parts];
}

/** The statements that write this many rows. Each takes the values of all rows. */
function statementsOf(
  target: Target,
  rows: number,
  manner: Manner,
  existing: ExistingTable | undefined,
): string[] {
  const { table, columns, key } = target;
  const into = (names: readonly string[]): string =>
    `INSERT INTO ${quoteName(table)} (${names.map(quoteName).join(",")})`;
  const row = `(${columns.map(() => "?").join(",")})`;
  const values = `VALUES ${`${row},`.repeat(rows - 1)}${row}`;
  const old = `${quoteName(table)} AS old`;
  const unless = (matches: string): string =>
    `${into(columns)} SELECT * FROM (${values}) AS new WHERE NOT EXISTS (SELECT 1 FROM ${old} WHERE ${matches})`;
  if (manner === "insert" || (manner === "fail" && key.length === 0))
    return [`${into(columns)} ${values}`];
  if (manner === "fail") {
    const equal = columns.map(
      (name, i) =>
        `old.${quoteName(name)} ${key.includes(name) ? "=" : "IS"} new.column${i + 1} COLLATE BINARY`,
    );
    return [unless(equal.join(" AND "))];
  }
  const onConflict = manner === "skip" ? "ON CONFLICT DO NOTHING" : updateOf(target, existing);
  const lacking = existing?.columns.filter((name) => !columns.includes(name)) ?? [];
  const isSameRow = sameRowOf(columns, existing);
  if (lacking.length === 0 || isSameRow === "") return [`${into(columns)} ${values} ${onConflict}`];
  // SQLite checks NOT NULL and CHECK before it looks for a conflict, so it would judge a row that exists by the
  // defaults of the columns that the file lacks. Such a row is therefore completed with its own values.
  const added = `${unless(isSameRow)} ${onConflict}`;
  if (manner === "skip") return [added];
  const kept = lacking.map((name) => `old.${quoteName(name)}`).join(",");
  // CROSS JOIN keeps the order of the file, in which the last row with a key wins.
  const whole = `SELECT new.*, ${kept} FROM (${values}) AS new CROSS JOIN ${old} WHERE ${isSameRow}`;
  return [`${into([...columns, ...lacking])} ${whole} ${onConflict}`, added];
}

/** The condition that the rows `old` and `new` have a key in common; empty if `columns` hold no key. */
function sameRowOf(columns: readonly string[], existing: ExistingTable | undefined): string {
  const equal = (name: string): string =>
    `old.${quoteName(name)} = new.column${columns.indexOf(name) + 1}`;
  const given = existing?.keys.filter((key) => key.every((name) => columns.includes(name))) ?? [];
  // The first is enough: a row that repeats only another key meets the ON CONFLICT clause.
  return given[0]?.map(equal).join(" AND ") ?? "";
}

/** Not REPLACE: that would reset the other columns, and delete the rows that refer to this one. */
function updateOf({ columns, key }: Target, existing: ExistingTable | undefined): string {
  const set = columns
    .filter((name) => !key.includes(name))
    .map((name) => {
      const value = `excluded.${quoteName(name)}`;
      const isCounter = existing?.counters.includes(name) === true;
      return `${quoteName(name)} = ${isCounter ? `${resetFunction}(${value})` : value}`;
    });
  const update = `UPDATE SET ${set.join(",")} ${skipUnchangedComment}`;
  const on = key.length === 0 ? "" : `(${key.map(quoteName).join(",")})`;
  return `ON CONFLICT${on} DO ${set.length === 0 ? "NOTHING" : update}`;
}

/** About the size of a group in a request. */
export function bytesOf(group: Group): number {
  let bytes = 0;
  for (const item of group) {
    if ("sql" in item) bytes += item.sql.length;
    for (const value of item.values) {
      if (typeof value === "string") bytes += value.length + 5;
      else bytes += value instanceof Uint8Array ? 4 * value.length + 5 : 12;
    }
  }
  return bytes;
}
