/**
 * Finds the queries that a written row may affect. Most queries can be affected by any row of a table. Those that fix a
 * column to one value, such as `WHERE id = 7`, are indexed by that value.
 */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { encodeKeyText } from "../../../../../core/crdt/key.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import type { TableChange } from "../../../service/node-service.ts";
import { fromSqlExact } from "../../../../base/sqlite/sql-value.ts";
import { quoteName } from "../../../../../core/sql/quoting.ts";
import type { KeyedQuery } from "./keyed-query.ts";
import { keyValues, type QueryRunner, type PreparedQuery } from "../scheduling/query-runner.ts";

/** A written row: its key as `encodeKeyText` encodes it, and as values. */
export type Written = readonly [text: string, key: readonly Value[]];

export interface QueryDependencies {
  /** The tables that the query reads, in lower case; null if it may read any table. */
  readonly sources: ReadonlySet<string> | null;
  readonly keyed: KeyedQuery | null;
}

/** @param rows null if any row of the table may have changed. */
type Mark<T> = (one: T, table: string, rows: readonly Written[] | null) => void;

interface Column<T> {
  readonly name: string;
  readonly isKey: boolean;
  readonly byValue: Map<string, Set<T>>;
}

class Interest<T> {
  /** The number of queries that read the table. */
  asking = 0;
  /** The queries that any row may affect. */
  readonly all = new Set<T>();
  readonly columns = new Map<string, Column<T>>();
  /** By row key, the queries whose result that row contributes to. */
  readonly holders = new Map<string, Set<T>>();
  /** Written rows whose column values must still be looked up. */
  readonly pending = new Map<string, readonly Value[]>();
  lookup: PreparedQuery | null = null;
}

export class Relevance<T extends QueryDependencies> {
  readonly #any = new Set<T>();
  readonly #byTable = new Map<string, Interest<T>>();
  /** For each query, the steps that unregister it. */
  readonly #undo = new Map<T, (() => void)[]>();
  /** Queries whose rows are being replaced, so that `holds` has not been called for all of them yet. */
  readonly #changing = new Set<T>();
  readonly #mark: Mark<T>;

  constructor(mark: Mark<T>) {
    this.#mark = mark;
  }

  add(one: T): void {
    this.remove(one);
    const undo: (() => void)[] = [];
    this.#undo.set(one, undo);
    if (one.sources === null) {
      this.#any.add(one);
      undo.push(() => this.#any.delete(one));
      return;
    }
    for (const table of one.sources) {
      const interest = this.#interestIn(table);
      interest.asking++;
      undo.push(() => interest.asking--);
      const constant = one.keyed?.sources.find((source) => source.table === table)?.constant;
      if (constant === undefined || constant === null) {
        interest.all.add(one);
        undo.push(() => interest.all.delete(one));
        continue;
      }
      // After a primary key change, queries with the old and the new key coexist until all have adopted the schema.
      const id = `${constant.isKey} ${constant.column}`;
      let column = interest.columns.get(id);
      if (column === undefined) {
        column = { name: constant.column, isKey: constant.isKey, byValue: new Map() };
        interest.columns.set(id, column);
        interest.lookup = null;
      }
      const { byValue } = column;
      put(byValue, constant.value, one);
      undo.push(() => {
        take(byValue, constant.value, one);
        if (byValue.size > 0) return;
        // The column may be gone from the table by the next lookup.
        interest.columns.delete(id);
        interest.lookup = null;
      });
    }
  }

  remove(one: T): void {
    for (const undo of this.#undo.get(one) ?? []) undo();
    this.#undo.delete(one);
  }

  #interestIn(table: string): Interest<T> {
    let interest = this.#byTable.get(table);
    if (interest === undefined) this.#byTable.set(table, (interest = new Interest()));
    return interest;
  }

  /** The tables that any query reads, in lower case; null for all tables. */
  get tables(): readonly string[] | null {
    if (this.#any.size > 0) return null;
    return [...this.#byTable].flatMap(([table, { asking }]) => (asking > 0 ? [table] : []));
  }

  /** Records that a row starts or stops contributing to the result of `one`. */
  holds(one: T, table: string, key: string, holds: boolean): void {
    const { holders } = this.#interestIn(table);
    if (holds) put(holders, key, one);
    else take(holders, key, one);
  }

  /** While a query's rows are being replaced, any written row may be one of its new ones. */
  setChanging(one: T, isChanging: boolean): void {
    const usesHolders = one.keyed?.sources.some(({ constant }) => constant?.isKey === false);
    if (isChanging && usesHolders === true) this.#changing.add(one);
    else this.#changing.delete(one);
  }

  changed({ table: name, keys }: TableChange): void {
    const table = foldCase(name);
    for (const one of this.#any) this.#mark(one, table, null);
    const interest = this.#byTable.get(table);
    if (interest === undefined) return;
    // The key of a local table may hold NULL, and then names no single row.
    const isExact = keys?.every((key) => !key.includes(null)) === true;
    const rows = isExact ? keys.map((key): Written => [encodeKeyText(key), key]) : null;
    for (const one of interest.all) this.#mark(one, table, rows);
    for (const one of this.#changing)
      if (one.sources?.has(table) === true) this.#mark(one, table, rows);
    for (const { isKey, byValue } of interest.columns.values()) {
      if (rows === null) this.#markAll(byValue, table);
      else if (isKey) {
        for (const row of rows) {
          for (const one of byValue.get(row[0]) ?? []) this.#mark(one, table, [row]);
        }
      } else for (const [text, key] of rows) interest.pending.set(text, key);
    }
  }

  /** Whether any written row still needs a lookup. */
  get isPending(): boolean {
    for (const { pending } of this.#byTable.values()) if (pending.size > 0) return true;
    return false;
  }

  /** Looks up the pending rows and marks the queries that their values match. Call within a snapshot. */
  settle(runner: QueryRunner): void {
    for (const [table, interest] of this.#byTable) {
      if (interest.pending.size === 0) continue;
      const columns = [...interest.columns.values()].filter(({ isKey }) => !isKey);
      try {
        if (columns.length > 0) this.#lookUp(runner, table, interest, columns);
      } catch {
        // The rows may date from another schema. Each query runs in full, and reports its own error if it has one.
        for (const { byValue } of columns) this.#markAll(byValue, table);
      }
      interest.pending.clear();
    }
  }

  /** @throws if the table, a column or the form of the key is no longer as it was. */
  #lookUp(
    runner: QueryRunner,
    name: string,
    interest: Interest<T>,
    columns: readonly Column<T>[],
  ): void {
    const table = runner.schema.table(name);
    if (table === null) throw new Error(`no such table: ${name}`);
    const is = table.keyColumns.map((column, i) => `${quoteName(column)} = @patina_${i}`);
    const names = columns.map((column) => quoteName(column.name));
    const sql = `SELECT ${names.join(", ")} FROM ${quoteName(table.name)} WHERE ${is.join(" AND ")}`;
    const lookup = (interest.lookup = runner.prepare(sql, interest.lookup));
    for (const row of interest.pending) {
      const [text, key] = row;
      for (const one of interest.holders.get(text) ?? []) this.#mark(one, name, [row]);
      const [values] = runner.rows(lookup, [], keyValues(key));
      columns.forEach(({ byValue }, i) => {
        const value = values === undefined ? null : fromSqlExact(values[i]);
        if (value === null) return;
        for (const one of byValue.get(encodeKeyText([value])) ?? []) this.#mark(one, name, [row]);
      });
    }
  }

  #markAll(byValue: Column<T>["byValue"], table: string): void {
    for (const all of byValue.values()) for (const one of all) this.#mark(one, table, null);
  }
}

function put<T>(map: Map<string, Set<T>>, key: string, one: T): void {
  const all = map.get(key);
  if (all === undefined) map.set(key, new Set([one]));
  else all.add(one);
}

function take<T>(map: Map<string, Set<T>>, key: string, one: T): void {
  const all = map.get(key);
  if (all?.delete(one) === true && all.size === 0) map.delete(key);
}
