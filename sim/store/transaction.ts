/**
 * A local transaction on rows in memory. Operations work on copies of the rows, and the result is their net effect. The
 * store is not changed until all of them have succeeded.
 */
import { assert } from "../../core/base/assert.ts";
import { memoizeWeakly } from "../../core/base/memoize.ts";
import { compareHlc, type Hlc } from "../../core/clock/hlc.ts";
import type { ActorId } from "../../core/base/ids.ts";
import type { PreparedChange } from "../../core/crdt/merge.ts";
import { schemaTable, skipsUnchanged } from "../../core/schema/schema-rows.ts";
import type { VersionName } from "../../core/wire/changes.ts";
import { netChange, type NetChange } from "../../core/crdt/net-change.ts";
import {
  checkNames,
  dataValue,
  insertedValues,
  keyForLookup,
  keyInRow,
  OpError,
  type OpKey,
} from "../../core/crdt/op-values.ts";
import { isStartValue } from "../../core/crdt/policies.ts";
import type { Row } from "../../core/crdt/row.ts";
import type { TableRules } from "../../core/crdt/table-rules.ts";
import { type Value, valuesEqual } from "../../core/crdt/value.ts";
import type { Op } from "../../core/node/store.ts";
import type { MemoryTable } from "./memory-table.ts";
import { afterWrite } from "../../core/crdt/joined-cell.ts";
import type { ColumnSchema } from "../../core/crdt/schema.ts";

/** A predicate that stands for a CHECK constraint. */
export interface Check {
  readonly name: string;
  readonly table: string;
  holds(row: Readonly<Record<string, Value>>): boolean;
}

/** A row as the transaction has left it so far. `core/crdt/net-change.ts` explains `initial`, `resets`, `assigned` and `whole`. */
interface PendingRow {
  readonly table: MemoryTable;
  readonly keyText: string;
  readonly key: readonly Value[];
  readonly before: Row | undefined;
  alive: boolean;
  /** Whether this transaction inserted the row. */
  born: boolean;
  /** Data columns; shared with the row until something is written. */
  values: Value[];
  initial: readonly Value[] | null;
  resets: Value[] | null;
  assigned: boolean[] | null;
  whole: boolean;
}

const noValues: Value[] = [];

type Columns = Readonly<Record<string, Value>>;

export class Transaction {
  readonly #tables: ReadonlyMap<string, MemoryTable>;
  readonly #checks: readonly Check[];
  #rows: PendingRow[] = [];
  /** Built only for transactions with many rows; a few rows are searched linearly. */
  #index: Map<string, PendingRow> | null = null;

  constructor(tables: ReadonlyMap<string, MemoryTable>, checks: readonly Check[]) {
    this.#tables = tables;
    this.#checks = checks;
  }

  /** @throws OpError */
  run(op: Op): void {
    const table = this.#tables.get(op[1]);
    if (table === undefined) throw new OpError("SQLITE_ERROR", `no such table: ${op[1]}`);
    switch (op[0]) {
      case "insert":
        this.#insert(table, op[2]);
        return;
      case "upsert": {
        checkNames(table.rules, op[2]);
        const row = this.#find(table, keyInRow(table.rules, op[2]));
        if (row.alive) this.#set(row, op[2]);
        else this.#insert(table, op[2]);
        return;
      }
      case "update":
        this.#update(table, op[2], op[3]);
        return;
      case "delete":
        this.#deleteKey(table, op[2]);
        return;
      default:
        throw new OpError("SQLITE_ERROR", "no such operation");
    }
  }

  /** The net changes, sorted by table and key. @param named the version after which inserted rows are named @throws OpError */
  changes(actor: ActorId, named: VersionName | null): NetChange[] {
    let changes: NetChange[] = [];
    for (const row of this.#rows) {
      const { rules } = row.table;
      const change = netChange(
        rules,
        row.before,
        row,
        actor,
        rules.id === schemaTable ? null : named,
      );
      if (change === null) continue;
      if (changes.length === 0) changes = [change];
      else changes.push(change);
    }
    return changes.length > 1 ? changes.sort(compareChanges) : changes;
  }

  #insert(table: MemoryTable, columns: Columns): void {
    checkNames(table.rules, columns);
    const row = this.#find(table, keyInRow(table.rules, columns));
    if (row.alive) throw keyTaken(table.rules);
    row.values = insertedValues(table.rules, columns);
    for (const i of table.rules.joined)
      row.values[i] = afterWrite(
        table.rules.dataColumns[i] as ColumnSchema,
        null,
        row.values[i] as Value,
      );
    row.initial = row.values;
    row.alive = true;
    row.born = true;
    this.#check(row);
  }

  #update(table: MemoryTable, keyColumns: Columns, columns: Columns): void {
    const { rules } = table;
    checkNames(rules, columns);
    const at = keyForLookup(rules, keyColumns);
    const row = at === null ? null : this.#find(table, at);
    if (row === null || !row.alive) return;
    this.#set(row, columns);
    if (!rules.keyColumns.some((column) => columns[column.name] !== undefined)) return;
    // A key change deletes the row and inserts one with the same values under the new key.
    const names = rules.keyColumns.map((column) => column.name);
    const moved = Object.fromEntries(
      names.map((name, i) => [name, columns[name] === undefined ? row.key[i] : columns[name]]),
    );
    const target = this.#find(table, keyInRow(rules, moved as Columns));
    if (target === row) return;
    if (target.alive) throw keyTaken(rules);
    target.values = row.values.slice();
    target.initial = target.values;
    target.alive = true;
    target.born = true;
    this.#delete(row);
  }

  #set(row: PendingRow, columns: Columns): void {
    const { rules } = row.table;
    const values = row.values.slice();
    for (let i = 0; i < values.length; i++) {
      const column = rules.dataColumns[i] as (typeof rules.dataColumns)[number];
      const given = columns[column.name];
      if (given === undefined) continue;
      const [old, value] = [values[i] as Value, dataValue(rules, i, given)];
      const skips = skipsUnchanged(rules.schema);
      if (!skips) (row.assigned ??= [])[i] = true;
      const counts = column.policy === "counter" && !(skips && old === value);
      if (counts && isStartValue(old, value, column.defaultValue)) {
        if (row.born) row.initial = row.initial?.with(i, value) ?? null;
        else (row.resets ??= [])[i] = value;
      }
      values[i] =
        column.customPolicy === undefined || valuesEqual(old, value)
          ? value
          : afterWrite(column, old, value);
      row.whole = rules.schema.wholeRows === true;
    }
    row.values = values;
    this.#check(row);
  }

  #deleteKey(table: MemoryTable, keyColumns: Columns): void {
    const at = keyForLookup(table.rules, keyColumns);
    if (at !== null) this.#delete(this.#find(table, at));
  }

  #delete(row: PendingRow): void {
    row.alive = false;
    row.born = false;
    row.values = noValues;
  }

  #find(table: MemoryTable, { key, keyText }: OpKey): PendingRow {
    const known = this.#lookUp(table, keyText);
    if (known !== undefined) return known;
    const before = table.find(keyText);
    const alive = before?.alive === true;
    const row: PendingRow = {
      table,
      keyText,
      key: before?.key ?? key,
      before,
      alive,
      born: false,
      values: alive ? before.values : noValues,
      initial: null,
      resets: null,
      assigned: null,
      whole: false,
    };
    // Usually there is only one, and an array literal takes a third of the memory that `push` would.
    if (this.#rows.length === 0) this.#rows = [row];
    else this.#rows.push(row);
    this.#index?.set(indexKey(table, keyText), row);
    return row;
  }

  #lookUp(table: MemoryTable, keyText: string): PendingRow | undefined {
    if (this.#index === null) {
      if (this.#rows.length <= 8) {
        return this.#rows.find((row) => row.table === table && row.keyText === keyText);
      }
      this.#index = new Map();
      for (const row of this.#rows) this.#index.set(indexKey(row.table, row.keyText), row);
    }
    return this.#index.get(indexKey(table, keyText));
  }

  #check(row: PendingRow): void {
    const { name } = row.table.rules;
    for (const check of this.#checks) {
      if (check.table !== name || check.holds(asRecord(row.table, row.key, row.values))) continue;
      throw new OpError("SQLITE_CONSTRAINT_CHECK", `CHECK constraint failed: ${check.name}`);
    }
  }
}

export function asRecord(
  { rules }: MemoryTable,
  key: readonly Value[],
  values: readonly Value[],
): Record<string, Value> {
  const record: Record<string, Value> = {};
  rules.keyColumns.forEach((column, i) => (record[column.name] = key[i] as Value));
  rules.dataColumns.forEach((column, i) => (record[column.name] = values[i] as Value));
  return record;
}

/** The latest timestamp of what the changes overwrite. */
export function latestOverwritten(changes: readonly NetChange[]): Hlc | null {
  let latest: Hlc | null = null;
  for (const { overwrites } of changes) {
    if (overwrites !== null && (latest === null || compareHlc(overwrites, latest) > 0)) {
      latest = overwrites;
    }
  }
  return latest;
}

function compareChanges(a: NetChange, b: NetChange): number {
  const first = a.changes[0] as PreparedChange;
  const second = b.changes[0] as PreparedChange;
  if (first.rules.name !== second.rules.name) return first.rules.name < second.rules.name ? -1 : 1;
  assert(first.keyText !== second.keyText, "a row changes once in a transaction");
  return first.keyText < second.keyText ? -1 : 1;
}

function indexKey(table: MemoryTable, keyText: string): string {
  return `${table.rules.name}\0${keyText}`;
}

/**
 * One cached duplicate-key error per table. Random workloads hit it constantly, and capturing a stack trace that nobody
 * reads would cost more than the transaction.
 */
const keyTaken = memoizeWeakly((rules: TableRules): OpError => {
  const columns = rules.keyColumns.map((column) => `${rules.name}.${column.name}`);
  const what = `UNIQUE constraint failed: ${columns.join(", ")}`;
  const error = new OpError("SQLITE_CONSTRAINT_PRIMARYKEY", what);
  // The captured stack would keep the first run that hit this error from being garbage collected.
  error.stack = `${error.name}: ${what}`;
  return error;
});

/** A row that violates a check after a merge. */
export interface BrokenCheck {
  readonly check: string;
  readonly table: string;
  readonly key: readonly Value[];
}

export function brokenIn(
  tables: ReadonlyMap<string, MemoryTable>,
  checks: readonly Check[],
): BrokenCheck[] {
  const broken: BrokenCheck[] = [];
  for (const check of checks) {
    const table = tables.get(check.table);
    for (const row of table?.range("", "") ?? []) {
      if (!row.alive || table === undefined) continue;
      if (check.holds(asRecord(table, row.key, row.values))) continue;
      broken.push({ check: check.name, table: check.table, key: row.key });
    }
  }
  return broken;
}
