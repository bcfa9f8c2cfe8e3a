/** How the rows of a table in an imported database become rows of a table in the cluster. Columns are matched by name. */
import type { Db } from "../../../base/sqlite/db.ts";
import {
  allColumnsOf,
  columnsOf,
  type ForeignKey,
  foreignKeysOf,
  hasHiddenColumns,
  keyOf,
  rowidOf,
} from "../../../base/sqlite/table-info.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { usageError } from "../../common/exit-codes.ts";
import { sameName } from "../../schema/schema-model.ts";
import type { Target } from "../source.ts";
import type { Copy } from "./rewrite-schema.ts";
import { addedKeyOf } from "./rewrite-table.ts";
import { hasRow } from "./source-file.ts";
import { isSerialType } from "../../../../core/schema/sequences.ts";

export interface TableCopy {
  /** `name` is the table's name in the source, and `from` is that name as it is written in a FROM clause. */
  readonly name: string;
  readonly from: string;
  readonly target: Target;
  /** An expression over the source's row `c` for each column of `target`. */
  readonly values: readonly string[];
  /** The columns that identify a row of the source, in SQL. */
  readonly identity: readonly string[];
  /** The foreign keys in the cluster whose columns the source has. */
  readonly references: readonly ForeignKey[];
  readonly count: number;
}

/** @param model an empty database with the cluster's schema @param ignored columns to leave out @throws CliError */
export function tableCopy(
  source: Db,
  model: Db,
  copy: Copy,
  ignored: readonly string[],
): TableCopy {
  const { from: name, into } = copy;
  const from = `main.${quoteName(name)}`;
  const there = allColumnsOf(model, into);
  const [columns, values]: [string[], string[]] = [[], []];
  for (const column of allColumnsOf(source, name)) {
    if (ignored.some((one) => sameName(one, column.name))) continue;
    const twin = there.find((one) => sameName(one.name, column.name));
    if (twin === undefined && column.hidden === 0) {
      throw usageError(
        `table ${into} has no column ${column.name}; add it, or leave it out with --ignore ${column.name}`,
      );
    }
    if (twin?.hidden !== 0) continue;
    const value = `c.${quoteName(column.name)}`;
    const hasValue = (test: string) => hasRow(source, `${from} AS c WHERE ${value} ${test}`);
    // SQL text that leaves out a serial column gives NULL in the table's untyped stand-in.
    const isSerial = column.type === "" && isSerialType(twin.type);
    if (isSerial && hasValue("ISNULL") && !hasValue("NOTNULL")) continue;
    columns.push(twin.name);
    values.push(value);
  }
  const rowid = rowidOf(source, name);
  const identity = rowid === null ? keyOf(source, name).map(quoteName) : [rowid];
  let key = keyOf(model, into);
  // A local full-text table has hidden columns, and keeps its rowids.
  if (hasHiddenColumns(model, into)) key = ["rowid"];
  if (key.length === 1 && ["rowid", addedKeyOf(source, name)].includes(key[0] as string)) {
    if (!columns.includes(key[0] as string)) {
      columns.push(key[0] as string);
      values.push(rowid === null ? numberOf(source, name, identity) : `c.${rowid}`);
    }
  }
  const isGiven = (column: string): boolean => {
    const value = values[columns.indexOf(column)];
    return value !== undefined && !hasRow(source, `${from} AS c WHERE ${value} IS NULL`);
  };
  const has = (column: string): boolean =>
    allColumnsOf(source, name).some((one) => sameName(one.name, column)) &&
    !ignored.some((one) => sameName(one, column));
  if (columns.length === 0 || columnsOf(model, into).length === 0) {
    throw usageError(`table ${into} has none of the columns of ${name}`);
  }
  return {
    name,
    from,
    target: { table: into, columns, key: key.every(isGiven) ? key : [] },
    values,
    identity,
    references: foreignKeysOf(model, into).filter((reference) => reference.from.every(has)),
    count: source.prepare(`SELECT count(*) FROM ${from}`).pluck().get() as number,
  };
}

/** Numbers the rows of a table in a temporary table. @returns an expression for the number of row `row`, from 1. */
export function numberOf(db: Db, table: string, identity: readonly string[], row = "c"): string {
  const numbers = numbersOf(table);
  const copies = identity.map((_, i) => `k${i}`).join();
  if (!hasRow(db, `pragma_table_info(${quoteText(`patina_numbers_${table}`)}, 'temp')`)) {
    db.exec(`CREATE TABLE ${numbers} (n INTEGER PRIMARY KEY, ${copies}, UNIQUE (${copies}));
      INSERT INTO ${numbers} (${copies}) SELECT ${identity.join()} FROM main.${quoteName(table)} ORDER BY ${identity.join()}`);
  }
  const same = identity.map((column, i) => `k${i} = +${row}.${column}`).join(" AND ");
  return `(SELECT n FROM ${numbers} WHERE ${same})`;
}

export function numbersOf(table: string): string {
  return `temp.${quoteName(`patina_numbers_${table}`)}`;
}

/** The condition that row `c` refers to row `p`. As in a foreign key, the parent's affinity and collation decide. */
export function refersTo({ from, to }: ForeignKey): string {
  return from
    .map((column, i) => `p.${quoteName(to[i] ?? "")} = +c.${quoteName(column)}`)
    .join(" AND ");
}

/** The table that a foreign key refers to, if it is imported too and has those columns. */
export function parentOf(
  tables: readonly TableCopy[],
  { parent, to }: ForeignKey,
): TableCopy | undefined {
  return tables.find(
    ({ target }) =>
      sameName(target.table, parent) &&
      to.every((column) => target.columns.some((one) => sameName(one, column))),
  );
}
