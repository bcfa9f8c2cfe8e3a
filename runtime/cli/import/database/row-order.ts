/**
 * Reads an imported database's rows in the topological order of their foreign keys. Tables come after those that they refer to.
 * Where tables refer to themselves or to each other, the same holds for their rows, and rows in a cycle share a transaction.
 */
import { skipUnchangedComment } from "../../../../core/schema/parse-table.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { columnsOf, type ForeignKey } from "../../../base/sqlite/table-info.ts";
import { definitionsOf } from "../../../engine/store/schema/schema-diff.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { sameName } from "../../schema/schema-model.ts";
import type { Group, Row } from "../source.ts";
import { type Components, componentsOf } from "./components.ts";
import { numberOf, numbersOf, parentOf, refersTo, type TableCopy } from "./table-copy.ts";

/**
 * Beyond this many rows in a cycle, or in the tables (ordering them takes memory for each), references that
 * may be NULL are left out at first, and set by an UPDATE afterwards.
 */
const [maxCycleRows, maxOrderedRows] = [1000, 100_000];

export class RowOrder {
  /** Whether rows that were read so far refer to later ones in their group (the rows that must share a transaction). */
  hasCycles = false;
  readonly #source: Db;
  readonly #model: Db;
  readonly #tables: readonly TableCopy[];
  readonly #overwrites: boolean;

  /** @param model an empty copy of the cluster's schema @param overwrites whether the source's values replace existing ones */
  constructor(source: Db, model: Db, tables: readonly TableCopy[], overwrites: boolean) {
    this.#source = source;
    this.#model = model;
    this.#tables = tables;
    this.#overwrites = overwrites;
  }

  *groups(): Generator<Group> {
    for (const tables of tableComponents(this.#tables)) {
      const rows = tables.reduce((sum, { count }) => sum + count, 0);
      if (!isCyclic(tables) || rows > maxOrderedRows) {
        yield* this.#inTwoSteps(tables);
        continue;
      }
      const components = this.#rowComponents(tables);
      const isSmall = components.ends.every(
        (end, i, ends) => end - (ends[i - 1] ?? 0) <= maxCycleRows,
      );
      yield* isSmall ? this.#ordered(tables, components) : this.#inTwoSteps(tables);
    }
  }

  *#inTwoSteps(tables: readonly TableCopy[]): Generator<Group> {
    const later = tables.map((table) => this.#postponable(table, tables));
    for (const part of tableComponents(tables.map((table, i) => without(table, later[i] ?? [])))) {
      if (isCyclic(part)) yield* this.#ordered(part, this.#rowComponents(part));
      else {
        const [table] = part as [TableCopy];
        let at = 0;
        for (const values of this.#select(table, table.values)) {
          yield [{ target: table.target, values, at: ++at }];
        }
      }
    }
    for (const [i, table] of tables.entries()) yield* this.#updates(table, later[i] ?? []);
  }

  *#select({ from, identity }: TableCopy, values: readonly string[]): Generator<Value[]> {
    const order =
      identity.length === 0 ? "" : `ORDER BY ${identity.map((one) => `c.${one}`).join()}`;
    const select = this.#source.prepare(`SELECT ${values.join()} FROM ${from} AS c ${order}`);
    for (const row of select.raw().safeIntegers().iterate())
      yield (row as unknown[]).map(fromSqlExact);
  }

  *#updates(table: TableCopy, later: readonly string[]): Generator<Group> {
    if (later.length === 0) return;
    const { table: name, columns, key } = table.target;
    const equal = (column: string): string => `${quoteName(column)} = ?`;
    // A row that was there before keeps its references.
    const unset = this.#overwrites ? [] : later.map((column) => `${quoteName(column)} IS NULL`);
    const sql = `UPDATE ${quoteName(name)} SET ${later.map(equal).join()} WHERE ${[...key.map(equal), ...unset].join(" AND ")} ${skipUnchangedComment}`;
    const selected = [...later, ...key].map(
      (column) => table.values[columns.indexOf(column)] ?? "",
    );
    let at = 0;
    for (const values of this.#select(table, selected)) {
      at++;
      if (!this.#overwrites && later.every((_, i) => values[i] === null)) continue;
      yield [{ sql, values, table: name, at }];
    }
  }

  /** The columns that refer to `tables` and that nothing else depends on, so that they can be NULL for a while. */
  #postponable({ target, references }: TableCopy, tables: readonly TableCopy[]): string[] {
    if (target.key.length === 0) return [];
    const statements = this.#model
      .prepare(
        "SELECT sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND type = ? AND sql NOT NULL",
      )
      .pluck();
    const sql = statements.get(target.table, "table") as string;
    const expressions = [
      ...definitionsOf({ sql, tokens: tokenize(sql) }).definitions.map(
        (one) => /\b(?:CHECK|AS)\s*\(.*/is.exec(one.sql)?.[0] ?? "",
      ),
      ...(statements.all(target.table, "index") as string[]).filter((index) =>
        /^CREATE\s+UNIQUE.*(?:\bWHERE\b|\(.*\()/is.test(index),
      ),
    ].map((text) => text.toLowerCase());
    const referenced = this.#tables.flatMap((other) =>
      other.references.flatMap(({ parent, to }) => (sameName(parent, target.table) ? to : [])),
    );
    const referring = references.flatMap((one) =>
      parentOf(tables, one) === undefined ? [] : one.from,
    );
    return columnsOf(this.#model, target.table)
      .filter(
        ({ notnull, pk, dflt_value }) => notnull + pk === 0 && /^null$/i.test(dflt_value ?? "null"),
      )
      .map(({ name }) => name)
      .filter(
        (name) =>
          target.columns.includes(name) &&
          referring.some((one) => sameName(one, name)) &&
          !referenced.some((one) => sameName(one, name)) &&
          !expressions.some((text) => text.includes(name.toLowerCase())),
      );
  }

  /** The strongly connected components of the graph of references between rows. Rows are numbered from 0, table after table. */
  #rowComponents(tables: readonly TableCopy[]): Components {
    const starts = startsOf(tables);
    const node = (table: TableCopy, row: string): string =>
      `${(starts[tables.indexOf(table)] as number) - 1} + ${numberOf(this.#source, table.name, table.identity, row)}`;
    const joins = tables.flatMap((table) =>
      table.references.flatMap((reference) => {
        const parent = parentOf(tables, reference);
        if (parent === undefined) return [];
        return `SELECT ${node(table, "c")}, ${node(parent, "p")}
          FROM ${table.from} AS c JOIN ${parent.from} AS p ON ${refersTo(reference)}`;
      }),
    );
    const edges = this.#source.prepare(
      `SELECT * FROM (${joins.join(" UNION ALL ")}) ORDER BY 1, 2`,
    );
    return componentsOf(starts.at(-1) as number, edges.raw().iterate() as Iterable<number[]>);
  }

  *#ordered(tables: readonly TableCopy[], { order, ends }: Components): Generator<Group> {
    const starts = startsOf(tables);
    const readers = tables.map(({ name, from, values, identity, target }, i) => {
      const same = identity.map((column, k) => `c.${column} = numbers.k${k}`).join(" AND ");
      const sql = `SELECT ${values.join()} FROM ${numbersOf(name)} AS numbers JOIN ${from} AS c ON ${same} WHERE numbers.n = ?`;
      const select = this.#source.prepare(sql).raw().safeIntegers();
      return (node: number): Row => {
        const at = node - (starts[i] as number) + 1;
        return { target, values: (select.get(at) as unknown[]).map(fromSqlExact), at };
      };
    });
    let start = 0;
    for (const end of ends) {
      this.hasCycles ||= end - start > 1;
      yield Array.from(order.subarray(start, end).toSorted(), (node) => {
        return readers[starts.findLastIndex((first) => first <= node)]?.(node) as Row;
      });
      start = end;
    }
  }
}

/** The number of each table's first row, and then the number of all rows. */
function startsOf(tables: readonly TableCopy[]): number[] {
  let sum = 0;
  return [0, ...tables.map(({ count }) => (sum += count))];
}

function isCyclic(tables: readonly TableCopy[]): boolean {
  return tables.some(({ references }) => references.some((one) => parentOf(tables, one)));
}

function tableComponents(tables: readonly TableCopy[]): TableCopy[][] {
  const edges = tables.flatMap(({ references }, i) =>
    references
      .map(({ parent }) => [i, tables.findIndex(({ target }) => sameName(target.table, parent))])
      .filter(([, parent]) => parent !== -1),
  );
  const { order, ends } = componentsOf(tables.length, edges);
  return Array.from(ends, (end, i) =>
    Array.from(order.subarray(ends[i - 1] ?? 0, end), (at) => tables[at] as TableCopy),
  );
}

/** The table without the columns `later`, and without their foreign keys: a key with a NULL in it refers to nothing. */
function without(table: TableCopy, later: readonly string[]): TableCopy {
  const { target, values, references } = table;
  const stays = (_: unknown, i: number): boolean => !later.includes(target.columns[i] ?? "");
  const holds = ({ from }: ForeignKey): boolean =>
    !from.some((column) => later.some((one) => sameName(one, column)));
  return {
    ...table,
    target: { ...target, columns: target.columns.filter(stays) },
    values: values.filter(stays),
    references: references.filter(holds),
  };
}
