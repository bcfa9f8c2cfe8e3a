/**
 * Tracks every row that a commit changed in selected tables, and whether it was inserted, updated or deleted. Whether
 * the row existed before is read just before the commit, on a second connection that cannot see the open transaction.
 */
import Database from "better-sqlite3";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { fromSqlExact, type SqlValue, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { keyOf } from "../../../base/sqlite/table-info.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";

export type RowFate = "insert" | "update" | "delete";

export interface ExactChange {
  readonly table: string;
  readonly keys: readonly (readonly Value[])[];
  /** What happened to each row. */
  readonly fates: readonly RowFate[];
}

interface Row {
  readonly key: readonly Value[];
  wasThere: boolean;
}

export class ExactRows {
  readonly #db: Db;
  #before: Db | null = null;
  readonly #rows = new Map<string, Map<string, Row>>();
  /** How many rows each table had in `#rows` when the current member of a group began. */
  readonly #sizesBefore = new Map<string, number>();
  /** A lookup by key for each table. */
  #lookups = new Map<string, { readonly before: Statement; readonly now: Statement }>();
  #keys = new Map<string, readonly string[]>();
  readonly #maxAtOnce: number;

  /** @param maxAtOnce the most rows in one reported change, so that handling it never takes long */
  constructor(db: Db, maxAtOnce: number) {
    this.#maxAtOnce = maxAtOnce;
    this.#db = db;
    db.function("patina_changed_row", { varargs: true, safeIntegers: true }, (table, ...key) => {
      this.add(table as string, key.map(fromSqlExact));
      return null;
    });
  }

  /** Drops the cached lookups, because the tables may have changed. */
  forget(): void {
    this.#before?.close();
    this.#before = null;
    this.#lookups = new Map();
    this.#keys = new Map();
  }

  /** The trigger body that reports each changed row of a table without clocks. */
  triggerBody(table: string, event: string): string {
    const call = (row: string): string => {
      const columns = this.#keysOf(table).map((name) => `${row}.${name}`);
      return `SELECT patina_changed_row(${[quoteText(table), ...columns].join(", ")});`;
    };
    return (event === "INSERT" ? "" : call("OLD")) + (event === "DELETE" ? "" : call("NEW"));
  }

  add(table: string, key: readonly Value[]): void {
    let rows = this.#rows.get(table);
    if (rows === undefined) this.#rows.set(table, (rows = new Map()));
    // SQLite allows NULL in the key of a local table. Rows with such a key are reported as one.
    const text = key.includes(null)
      ? JSON.stringify(key.map((value) => (value === null ? null : encodeKeyText([value]))))
      : encodeKeyText(key);
    if (!rows.has(text)) rows.set(text, { key, wasThere: false });
  }

  beginMember(): void {
    if (this.#sizesBefore.size > 0) this.#sizesBefore.clear();
    for (const [table, rows] of this.#rows) this.#sizesBefore.set(table, rows.size);
  }

  /** Forgets the rows that only the member changed. */
  undoMember(): void {
    for (const [table, rows] of this.#rows) {
      for (const text of rows.keys().drop(this.#sizesBefore.get(table) ?? 0)) rows.delete(text);
    }
  }

  get tables(): string[] {
    return [...this.#rows.keys()];
  }

  drop(table: string): void {
    this.#rows.delete(table);
  }

  clear(): void {
    if (this.#rows.size > 0) this.#rows.clear();
  }

  /** Call just before the commit. */
  committing(): void {
    for (const [table, rows] of this.#rows) {
      const { before } = this.#lookup(table);
      for (const row of rows.values()) row.wasThere = isThere(before, row.key);
    }
  }

  /** Call after the commit. @returns its changes, in batches. */
  take(): ExactChange[] {
    const changes: ExactChange[] = [];
    for (const [table, rows] of this.#rows) {
      const { now } = this.#lookup(table);
      let keys: (readonly Value[])[] = [];
      let fates: RowFate[] = [];
      for (const { key, wasThere } of rows.values()) {
        const isNow = isThere(now, key);
        // Inserted and deleted in the same transaction.
        if (!wasThere && !isNow) continue;
        if (keys.length === this.#maxAtOnce) {
          changes.push({ table, keys, fates });
          [keys, fates] = [[], []];
        }
        keys.push(key);
        fates.push(!isNow ? "delete" : wasThere ? "update" : "insert");
      }
      if (keys.length > 0) changes.push({ table, keys, fates });
    }
    this.clear();
    return changes;
  }

  #lookup(table: string): { readonly before: Statement; readonly now: Statement } {
    let found = this.#lookups.get(table);
    if (found === undefined) {
      this.#before ??= new Database(this.#db.name, { readonly: true });
      const where = this.#keysOf(table).map((name) => `${name} IS ?`);
      const sql = `SELECT 1 FROM main.${quoteName(table)} WHERE ${where.join(" AND ")}`;
      const prepare = (db: Db): Statement => db.prepare(sql).pluck() as Statement;
      this.#lookups.set(table, (found = { before: prepare(this.#before), now: prepare(this.#db) }));
    }
    return found;
  }

  /** The quoted key columns, or the rowid if the table has no key. */
  #keysOf(table: string): readonly string[] {
    let keys = this.#keys.get(table);
    if (keys === undefined) {
      const names = keyOf(this.#db, table);
      this.#keys.set(table, (keys = names.length === 0 ? ["rowid"] : names.map(quoteName)));
    }
    return keys;
  }
}

function isThere(lookup: Statement, key: readonly Value[]): boolean {
  return lookup.get(key.map((value): SqlValue => toSqlExact(value))) !== undefined;
}
