/**
 * Tracks every row that a commit changed in selected tables, and whether it was inserted, updated or deleted. Whether
 * the row existed before is read just before the commit, on a second connection that cannot see the open transaction.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { encodeNullableKey } from "../../../base/sqlite/nullable-key.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { type FormerRows, lookUpEach, rowByKey } from "./former-rows.ts";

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
  readonly #former: FormerRows;
  readonly #rows = new Map<string, Map<string, Row>>();
  /** How many rows each table had in `#rows` when the current member (transaction) of a group commit began. */
  readonly #sizesBefore = new Map<string, number>();
  /** A lookup by key for each table. */
  readonly #lookups = new Map<string, Statement>();
  readonly #maxAtOnce: number;

  /** @param maxAtOnce the most rows in one reported change, so that handling it never takes long */
  constructor(db: Db, former: FormerRows, maxAtOnce: number) {
    this.#maxAtOnce = maxAtOnce;
    this.#db = db;
    this.#former = former;
  }

  /** Drops the cached lookups, because the tables may have changed. */
  discard(): void {
    this.#lookups.clear();
  }

  add(table: string, key: readonly Value[]): void {
    const rows = getOrAdd(this.#rows, table, () => new Map());
    // SQLite allows NULL in the key of a local table. Rows with such a key are reported as one.
    const text = encodeNullableKey(key);
    if (!rows.has(text)) rows.set(text, { key, wasThere: false });
  }

  beginMember(): void {
    if (this.#sizesBefore.size > 0) this.#sizesBefore.clear();
    for (const [table, rows] of this.#rows) this.#sizesBefore.set(table, rows.size);
  }

  /** Discards the rows that only the member changed. */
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

  keysOf(table: string): (readonly Value[])[] {
    return Array.from(this.#rows.get(table)?.values() ?? [], ({ key }) => key);
  }

  clear(): void {
    if (this.#rows.size > 0) this.#rows.clear();
  }

  /** Call just before the commit. */
  committing(): void {
    for (const [table, rows] of this.#rows) {
      const existed = this.#former.existed(table, this.keysOf(table));
      rows.values().forEach((row, i) => (row.wasThere = existed[i] === true));
    }
  }

  /** Call after the commit. @returns its changes, in batches. */
  take(): ExactChange[] {
    const changes: ExactChange[] = [];
    for (const [table, rows] of this.#rows) {
      const now = this.#lookup(table);
      const exist = lookUpEach(this.#db, this.keysOf(table), (key) => now.get(key) !== undefined);
      let keys: (readonly Value[])[] = [];
      let fates: RowFate[] = [];
      for (const [i, { key, wasThere }] of [...rows.values()].entries()) {
        const isNow = exist[i] === true;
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

  #lookup(table: string): Statement {
    const prepare = () => this.#db.prepare(`SELECT 1 ${rowByKey(this.#db, table)}`).pluck();
    return getOrAdd(this.#lookups, table, prepare);
  }
}
