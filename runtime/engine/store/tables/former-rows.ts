/** Reads rows as they were before the open transaction, on a second connection that cannot see it. */
import Database from "better-sqlite3";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { fromSqlExact, type SqlValue, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { keyOf } from "../../../base/sqlite/table-info.ts";

/** The second connection's cache is small, because each commit empties it anyway. It need only hold the pages of one lookup. */
const cacheKiB = 256;

type Keys = readonly (readonly Value[])[];

export class FormerRows {
  readonly #db: Db;
  #before: Db | null = null;
  /** By table and columns. */
  readonly #lookups = new Map<string, Statement>();

  constructor(db: Db) {
    this.#db = db;
  }

  /** Drops the connection, because the tables may have changed. */
  discard(): void {
    this.#before?.close();
    this.#before = null;
    this.#lookups.clear();
  }

  /** For each key, whether its row existed. @throws if the table did not. */
  existed(table: string, keys: Keys): boolean[] {
    const lookup = this.#lookup(table, []);
    return lookUpEach(this.#connection(), keys, (key) => lookup.get(key) !== undefined);
  }

  /** The columns of those rows that existed. @throws if the table or a column did not. */
  values(table: string, columns: readonly string[], keys: Keys): Value[][] {
    const lookup = this.#lookup(table, columns);
    const found = lookUpEach(this.#connection(), keys, (key) => lookup.all(key) as unknown[][]);
    return found.flat().map((row) => row.map(fromSqlExact));
  }

  #lookup(table: string, columns: readonly string[]): Statement {
    const id = [table, ...columns].join("\0");
    return getOrAdd(this.#lookups, id, () => {
      const list = columns.map(quoteName).join(", ") || "1";
      const sql = `SELECT ${list} ${rowByKey(this.#db, table)}`;
      return this.#connection().prepare(sql).raw().safeIntegers() as Statement;
    });
  }

  #connection(): Db {
    if (this.#before !== null) return this.#before;
    this.#before = new Database(this.#db.name, { readonly: true });
    this.#before.pragma(`cache_size = -${cacheKiB}`);
    return this.#before;
  }
}

/** The quoted key columns, or the rowid if the table has no key. */
export function reportedKeyOf(db: Db, table: string): string[] {
  const names = keyOf(db, table);
  return names.length === 0 ? ["rowid"] : names.map(quoteName);
}

/** The FROM and WHERE clauses that find a row by its reported key. */
export function rowByKey(db: Db, table: string): string {
  const where = reportedKeyOf(db, table).map((name) => `${name} IS ?`);
  return `FROM main.${quoteName(table)} WHERE ${where.join(" AND ")}`;
}

/** Several lookups share a transaction, since taking the file's lock costs more than a lookup. */
export function lookUpEach<T>(db: Db, keys: Keys, lookUp: (key: SqlValue[]) => T): T[] {
  const all = (): T[] => keys.map((key) => lookUp(key.map(toSqlExact)));
  if (keys.length < 4) return all();
  db.exec("BEGIN");
  try {
    return all();
  } finally {
    if (db.inTransaction) db.exec("COMMIT");
  }
}
