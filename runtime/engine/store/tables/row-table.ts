/**
 * Reads and writes rows of one replicated table for merges, without capturing them as local changes. Values must be normalised
 * before they are written, and are read back exactly.
 */
import { assert } from "../../../../core/base/assert.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import {
  allWith,
  runWith,
  type Statement,
  type StatementCache,
  placeholders,
} from "../../../base/sqlite/db.ts";
import {
  fromSql,
  fromSqlExact,
  isAmbiguous,
  type SqlValue,
  toSql,
} from "../../../base/sqlite/sql-value.ts";
import { rowidName, rowidOf } from "./rowid-clocks.ts";
import { type TablePlan, whereKey } from "./table-plan.ts";
import { mark } from "../../../base/process/marks.ts";

/** SQLite takes 32,766 parameters; wide tables get fewer rows into one statement. */
const maxParameters = 32_000;

/** A row that the table does not have yet; data columns in declared order. */
export interface NewRow {
  readonly key: readonly Value[];
  readonly values: readonly Value[];
}

export class RowTable {
  /** The quoted table name. */
  readonly name: string;
  readonly #plan: TablePlan;
  readonly #statements: StatementCache;
  readonly #insertAtOnce: number;
  /** The texts of INSERT statements, by their number of rows. */
  readonly #inserts: string[] = [];

  /** @param name quoted: the table itself, or another with the same columns. */
  constructor(plan: TablePlan, name: string, statements: StatementCache) {
    this.#plan = plan;
    this.name = name;
    this.#statements = statements;
    const width = plan.keyNames.length + plan.dataNames.length;
    this.#insertAtOnce = Math.max(1, Math.floor(maxParameters / width));
  }

  /** The data columns of these rows; null for a missing row. */
  read(keys: readonly (readonly Value[])[]): (Value[] | null)[] {
    const rows: (Value[] | null)[] = [];
    for (let from = 0; from < keys.length; ) {
      const run = this.#plan.schema.rowidKey ? endOfRun(keys, from) - from : 1;
      if (run >= this.#statements.thresholds.rangeRows) {
        mark("rows: read as a range");
        this.#readRun(keys, from, run, rows);
        from += run;
        continue;
      }
      const count = this.#statements.stepOf(keys.length - from);
      const statement = this.#statements.get(this.#selectSql(count));
      const parameters = this.#keyParameters(keys, from, count);
      const found = allWith(statement.raw(), parameters) as unknown[][];
      for (let k = 0; k < count; k++) {
        rows.push(this.#decodeRow(keys[from + k] as readonly Value[], found[k] as unknown[]));
      }
      from += count;
    }
    return rows;
  }

  /** Reads rows with consecutive integer keys. */
  #readRun(
    keys: readonly (readonly Value[])[],
    from: number,
    count: number,
    rows: (Value[] | null)[],
  ): void {
    const sql = this.#plan.sql(`${this.name} select run`, () => {
      const { keyNames, dataNames } = this.#plan;
      const [key] = keyNames;
      return `SELECT ${[key, ...dataNames].join(", ")} FROM ${this.name} WHERE ${key} BETWEEN ? AND ? ORDER BY ${key}`;
    });
    const first = keys[from]?.[0] as number;
    const found = this.#statements
      .get(sql)
      .raw()
      .all(first, first + count - 1) as unknown[][];
    let at = 0;
    for (let k = 0; k < count; k++) {
      const raw = found[at];
      if (raw?.[0] !== first + k) rows.push(null);
      else {
        at++;
        raw[0] = 1;
        rows.push(this.#decodeRow(keys[from + k] as readonly Value[], raw));
      }
    }
  }

  /** The first result column indicates whether the row exists. */
  #selectSql(count: number): string {
    return this.#plan.sql(`${this.name} select rows ${count}`, () => {
      const { keyNames, dataNames } = this.#plan;
      const on = keyNames.map((name, i) => `t.${name} = column${i + 1}`).join(" AND ");
      const columns = [`t.${keyNames[0]} IS NOT NULL`, ...dataNames.map((name) => `t.${name}`)];
      return `SELECT ${columns.join(", ")} FROM (VALUES ${placeholders(keyNames.length, count)}) LEFT JOIN ${this.name} AS t ON ${on}`;
    });
  }

  #decodeRow(key: readonly Value[], raw: unknown[]): Value[] | null {
    const { dataAffinities } = this.#plan;
    if (raw[0] !== 1) return null;
    // Copied with slice: an array grown by push takes several times the memory.
    const values = raw.slice(1) as Value[];
    for (let i = 0; i < dataAffinities.length; i++) {
      const affinity = dataAffinities[i] ?? "blob";
      if (isAmbiguous(values[i], affinity)) return this.#readExact(key);
      values[i] = fromSql(values[i], affinity);
    }
    return values;
  }

  #readExact(key: readonly Value[]): Value[] {
    const { dataNames } = this.#plan;
    const sql = `SELECT ${dataNames.join(", ")} FROM ${this.name} WHERE ${whereKey(this.#plan)} -- exact`;
    const found = this.#statements
      .get(sql)
      .raw()
      .safeIntegers()
      .get(this.#keyParameters([key], 0, 1));
    assert(Array.isArray(found), "the row just read still exists");
    return found.map(fromSqlExact);
  }

  /** @returns the rowids of the rows; 0 if one is too large, or if the table has none. */
  insert(rows: readonly NewRow[]): number[] {
    const rowids: number[] = [];
    for (let from = 0; from < rows.length; ) {
      const count = Math.min(this.#statements.stepOf(rows.length - from), this.#insertAtOnce);
      const { lastInsertRowid } = runWith(
        this.#statements.get(this.#insertSql(count)),
        this.#rowParameters(rows, from, count),
      );
      const last = this.#plan.rowids === null ? 0 : rowidOf(lastInsertRowid);
      const inRow = last !== 0 && (count === 1 || this.#isGreatest(last));
      for (let k = 1; k <= count; k++) rowids.push(inRow ? rowidOf(last - count + k) : 0);
      from += count;
    }
    return rowids;
  }

  /** New rows get consecutive rowids above the largest, unless some row has the maximum possible rowid. */
  #isGreatest(rowid: number): boolean {
    const sql = `SELECT max(${rowidName}) FROM ${this.name}`;
    return this.#statements.pluck(sql).get() === rowid;
  }

  #insertSql(count: number): string {
    return (this.#inserts[count] ??= this.#makeInsert(count));
  }

  #makeInsert(count: number): string {
    const { keyNames, dataNames } = this.#plan;
    const names = [...keyNames, ...dataNames];
    return `INSERT INTO ${this.name} (${names.join(", ")}) VALUES ${placeholders(names.length, count)}`;
  }

  #rowParameters(rows: readonly NewRow[], from: number, count: number): SqlValue[] {
    const { keyAffinities, dataAffinities } = this.#plan;
    const parameters: SqlValue[] = [];
    for (let k = 0; k < count; k++) {
      const { key, values } = rows[from + k] as NewRow;
      for (let i = 0; i < keyAffinities.length; i++) {
        parameters.push(toSql(key[i] as Value, keyAffinities[i] ?? "blob"));
      }
      for (let i = 0; i < dataAffinities.length; i++) {
        parameters.push(toSql(values[i] as Value, dataAffinities[i] ?? "blob"));
      }
    }
    return parameters;
  }

  /**
   * Inserts a row unless another has its unique values, as computed by SQLite.
   * @returns the key of a conflicting row; null if the row was inserted.
   */
  claim(row: NewRow): Value[] | null {
    const sql = this.#plan.sql(`${this.name} claim`, () => {
      const { keyNames, dataNames } = this.#plan;
      const same = dataNames[0] ?? keyNames[0];
      return `${this.#makeInsert(1)} ON CONFLICT DO UPDATE SET ${same} = ${same} RETURNING ${keyNames.join(", ")}`;
    });
    const statement = this.#statements.get(sql).raw().safeIntegers();
    const [found] = allWith(statement, this.#rowParameters([row], 0, 1)) as unknown[][];
    const key = (found ?? []).map(fromSqlExact);
    return encodeKeyText(key) === encodeKeyText(row.key) ? null : key;
  }

  /** Sets the same columns in each of these existing rows. @param columns data columns, by position. */
  update(rows: readonly NewRow[], columns: readonly number[]): void {
    assert(columns.length > 0, "an update sets something");
    const { dataAffinities, keyNames } = this.#plan;
    const most = Math.max(1, Math.floor(maxParameters / (keyNames.length + columns.length)));
    for (let from = 0; from < rows.length; ) {
      const count = Math.min(this.#statements.stepOf(rows.length - from), most);
      const parameters: SqlValue[] = [];
      for (let k = from; k < from + count; k++) {
        const { key, values } = rows[k] as NewRow;
        for (const i of columns) {
          parameters.push(toSql(values[i] as Value, dataAffinities[i] ?? "blob"));
        }
        this.#addKey(parameters, key);
      }
      const { changes } = runWith(
        this.#statements.get(this.#updateSql(columns, count)),
        parameters,
      );
      assert(changes === count, "updated rows exist");
      from += count;
    }
  }

  #updateSql(columns: readonly number[], count: number): string {
    const { keyNames, dataNames } = this.#plan;
    return this.#plan.sql(`${this.name} update ${count} ${columns.join(",")}`, () => {
      if (count === 1) {
        const set = columns.map((i) => `${dataNames[i]} = ?`).join(", ");
        return `UPDATE ${this.name} SET ${set} WHERE ${whereKey(this.#plan)}`;
      }
      const set = columns.map((i, at) => `${dataNames[i]} = n.column${at + 1}`);
      const same = keyNames.map((name, at) => `t.${name} = n.column${columns.length + at + 1}`);
      const rows = placeholders(columns.length + keyNames.length, count);
      return `UPDATE ${this.name} AS t SET ${set.join(", ")} FROM (VALUES ${rows}) AS n WHERE ${same.join(" AND ")}`;
    });
  }

  /** The raw bytes of data column `i` of a row; null if there is no such row. */
  bytesOf(key: readonly Value[], i: number): Uint8Array | null {
    const { dataNames } = this.#plan;
    const sql = this.#plan.sql(`${this.name} bytes ${i}`, () => {
      return `SELECT CAST(${dataNames[i]} AS BLOB) FROM ${this.name} WHERE ${whereKey(this.#plan)}`;
    });
    const bytes = this.#statements.pluck(sql).get(this.#keyParameters([key], 0, 1));
    return (bytes as Uint8Array | undefined) ?? null;
  }

  /** Evaluates the CHECKs of a stored row; a false result is fine. @throws SQLite's error if one cannot be evaluated */
  verify(key: readonly Value[]): void {
    const { checks } = this.#plan;
    if (checks.length === 0) return;
    const sql = this.#plan.sql(`${this.name} verify`, () => {
      return `SELECT ${checks.map((check) => `(${check})`).join(", ")} FROM ${this.name} WHERE ${whereKey(this.#plan)}`;
    });
    this.#statements.get(sql).get(this.#keyParameters([key], 0, 1));
  }

  /** Overwrites a row's stored key with the equal key in the given form. */
  rewriteKey(key: readonly Value[]): void {
    const { keyNames } = this.#plan;
    const sql = this.#plan.sql(`${this.name} rewrite key`, () => {
      const set = keyNames.map((name) => `${name} = ?`);
      return `UPDATE ${this.name} SET ${set.join(", ")} WHERE ${set.join(" AND ")}`;
    });
    const parameters = this.#keyParameters([key], 0, 1);
    const { changes } = this.#statements.get(sql).run([...parameters, ...parameters]);
    assert(changes === 1, "a row whose key is rewritten exists");
  }

  remove(key: readonly Value[]): void {
    this.removeAll([key]);
  }

  removeAll(keys: readonly (readonly Value[])[]): void {
    const { keyNames, schema } = this.#plan;
    const one = this.#statements.get(
      this.#plan.sql(`${this.name} delete row`, () => {
        return `DELETE FROM ${this.name} WHERE ${whereKey(this.#plan)}`;
      }),
    );
    for (let from = 0; from < keys.length; ) {
      const to = schema.rowidKey ? endOfRun(keys, from) : from + 1;
      const isRun = to - from >= this.#statements.thresholds.rangeRows;
      if (isRun) mark("rows: deleted as a range");
      // The keys are consecutive, so the range holds no other row.
      const { changes } = isRun
        ? this.#statements
            .get(`DELETE FROM ${this.name} WHERE ${keyNames[0]} BETWEEN ? AND ?`)
            .run(keys[from]?.[0], keys[to - 1]?.[0])
        : this.#removeEach(one, keys, from, to);
      assert(changes === to - from, "deleted rows exist");
      from = to;
    }
  }

  #removeEach(
    one: Statement,
    keys: readonly (readonly Value[])[],
    from: number,
    to: number,
  ): { readonly changes: number } {
    let changes = 0;
    for (let k = from; k < to; k++) {
      changes += runWith(one, this.#keyParameters(keys, k, 1)).changes;
    }
    return { changes };
  }

  #keyParameters(keys: readonly (readonly Value[])[], from: number, count: number): SqlValue[] {
    const parameters: SqlValue[] = [];
    for (let k = 0; k < count; k++) this.#addKey(parameters, keys[from + k] as readonly Value[]);
    return parameters;
  }

  #addKey(parameters: SqlValue[], key: readonly Value[]): void {
    const { keyAffinities } = this.#plan;
    for (let i = 0; i < keyAffinities.length; i++) {
      parameters.push(toSql(key[i] as Value, keyAffinities[i] ?? "blob"));
    }
  }
}

/** The index just past the run of consecutive integer keys that starts at `from`. */
function endOfRun(keys: readonly (readonly Value[])[], from: number): number {
  let to = from + 1;
  let last = keys[from]?.[0];
  while (to < keys.length && typeof last === "number" && keys[to]?.[0] === last + 1) {
    last++;
    to++;
  }
  return to;
}

export function describeKey(key: readonly Value[]): string {
  return key
    .map((value) => {
      if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
      if (typeof value === "object" && value !== null) return String(value.real);
      return typeof value === "string" ? JSON.stringify(value) : String(value);
    })
    .join(", ");
}
