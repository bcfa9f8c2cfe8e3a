/**
 * Drops one table's stable tombstones (those of deletes that all members hold), in batches. It visits only the listed rows if the
 * table has a complete list (`tables/tombstone-keys.ts`), and otherwise scans all clocks. On the way it lists the rows with
 * several generations.
 */
import { assert } from "../../../../core/base/assert.ts";
import { encodeKeyText, normaliseKey } from "../../../../core/crdt/key.ts";
import { type Affinity, type ColumnSchema, declaredPolicy } from "../../../../core/crdt/schema.ts";
import { mark } from "../../../base/process/marks.ts";
import { placeholders } from "../../../base/sqlite/db.ts";
import { fromSqlExact, type SqlValue, toSql } from "../../../base/sqlite/sql-value.ts";
import { withoutSharedValues } from "../clocks/clock-blob.ts";
import {
  type ClockCell,
  hasSeveralGenerations,
  hasTombstone,
  mayHaveTombstoneSql,
  tombstoneOf,
} from "../clocks/clock-cell.ts";
import { type ClockTable, rangeClockSql } from "../clocks/clock-ranges.ts";
import { readClocks, readRowids } from "../database/clock-table.ts";
import type { Engine } from "../database/engine.ts";
import { dropEmptySpans, rowidName } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { TombstoneKeys } from "../tables/tombstone-keys.ts";
import { withoutBuried } from "./buried-tombstones.ts";
import { cutSpans, dropFromSpans } from "./span-tombstones.ts";

export interface PurgeScope {
  /** The size of a batch. */
  readonly maxRows: number;
  /** Whether the tombstones of this log row may be dropped. */
  isStable(id: number): boolean;
}

type Key = readonly SqlValue[];

/** A clock, whether a span covers its row, and its key. */
type Found = readonly [cell: bigint | string | Uint8Array, inSpan: bigint, ...key: SqlValue[]];

/** Most clocks are passed over inside SQLite, which is this much faster than dropping them. */
const skippedPerRow = 16;
/** Looking up a listed row, or preparing a table's statements, takes as long as dropping this many clocks in a scan. */
const [lookupWork, tableWork] = [4, 32];

/** Each batch runs in a transaction, with all clocks flushed. Yields its work, as a number of clocks dropped. */
export function* dropTombstones(
  engine: Engine,
  plan: TablePlan,
  scope: PurgeScope,
): Generator<number, void> {
  const list = (plan.tombstones ??= { after: engine.lastId, isComplete: false, keys: new Map() });
  list.isComplete ||= plan.known === 0;
  if (list.isComplete && list.keys.size === 0 && plan.dead === 0) return;
  const table = new TableTombstones(engine, plan, scope, list);
  if (plan.byInteger && plan.dead > 0) yield* table.visitSpans();
  if (list.isComplete) yield* table.visitListed();
  // `plan.dead` counts all tombstones. If it exceeds the list, some were stored unlisted, as by a schema change, so scan for them.
  const isListed = list.isComplete && plan.tombstones === list && plan.dead <= list.keys.size;
  if (!isListed) yield* table.scan();
  if (plan.rowids !== null) dropEmptySpans(engine.db, plan);
  plan.buried = 0;
  yield tableWork;
}

class TableTombstones {
  readonly #engine: Engine;
  readonly #plan: TablePlan;
  readonly #scope: PurgeScope;
  readonly #list: TombstoneKeys;
  /** Whether a tombstone from before the list has had to stay. */
  #hasUnlisted = false;

  constructor(engine: Engine, plan: TablePlan, scope: PurgeScope, list: TombstoneKeys) {
    this.#engine = engine;
    this.#plan = plan;
    this.#scope = scope;
    this.#list = list;
  }

  visitSpans(): Generator<number, void> {
    const { maxRows } = this.#scope;
    return dropFromSpans(this.#engine, this.#plan, { maxRows, isStable: this.#mayDrop });
  }

  *scan(): Generator<number, void> {
    const plan = this.#plan;
    for (const place of plan.rowids === null ? [plan] : [plan, plan.rowids]) {
      for (let after: Key | null = []; after !== null; ) {
        const { maxRows } = this.#scope;
        const skipped = Math.min(maxRows, Math.ceil(plan.known / skippedPerRow));
        const last = this.#keyAfter(place, after, maxRows * skippedPerRow);
        const where = `${compared(place, ">", after)} AND ${compared(place, "<=", last ?? [])}`;
        const found = this.#read(place, where, [...after, ...(last ?? [])], maxRows);
        this.#drop(place, found);
        after = found.length < maxRows ? last : (found.at(-1) as Found).slice(2);
        yield Math.max(found.length, skipped);
      }
    }
    this.#list.isComplete = !this.#hasUnlisted;
    // This only takes the rows that the scan has dealt with off the list.
    if (plan.tombstones === this.#list) yield* this.visitListed();
  }

  *visitListed(): Generator<number, void> {
    const { statements } = this.#engine;
    const plan = this.#plan;
    const listed = [...this.#list.keys];
    if (listed.length > 0) mark("purge: listed rows");
    for (let at = 0; at < listed.length; ) {
      const some = listed.slice(at, at + Math.ceil(this.#scope.maxRows / lookupWork));
      at += some.length;
      const [rowKeys, keys] = [some.map(([rowKey]) => rowKey), some.map(([, key]) => key)];
      const rowids = plan.rowids === null ? null : readRowids(statements, plan, keys);
      this.#dropKeys(
        plan,
        keys.map((key) => key.map((value, i) => toSql(value, plan.keyAffinities[i] as Affinity))),
      );
      if (plan.rowids !== null)
        this.#dropKeys(plan.rowids, rowids?.flatMap((rowid) => (rowid > 0 ? [[rowid]] : [])) ?? []);
      const clocks = readClocks(statements, plan, rowKeys, keys, rowids);
      for (const [i, rowKey] of rowKeys.entries())
        if (!hasTombstone(clocks[i] ?? null)) this.#list.keys.delete(rowKey);
      yield some.length * lookupWork;
    }
  }

  #dropKeys(place: ClockTable, keys: readonly Key[]): void {
    const where = compared(place, "=", place.clockKeys);
    this.#drop(
      place,
      keys.flatMap((key) => this.#read(place, where, key, 1)),
    );
  }

  /** The key that comes `count` clocks after `after`; null if there are fewer. */
  #keyAfter(place: ClockTable, after: Key, count: number): Key | null {
    const keys = place.clockKeys.join(", ");
    const sql = `SELECT ${keys} FROM ${place.clock} WHERE ${compared(place, ">", after)} ORDER BY ${keys} LIMIT 1 OFFSET ?`;
    const select = this.#engine.statements.get(sql).raw().safeIntegers();
    return (select.get(...after, count - 1) as Key | undefined) ?? null;
  }

  /** The clocks that may be or have a tombstone. */
  #read(place: ClockTable, where: string, parameters: Key, limit: number): Found[] {
    const sql = place.sql(`tombstones where ${where}`, () => {
      const keys = place.clockKeys.join(", ");
      const inSpan = place.byInteger ? `${rangeClockSql(place, "k0")} IS NOT NULL` : "0";
      return `SELECT c, ${inSpan}, ${keys} FROM ${place.clock} WHERE ${where} AND ${mayHaveTombstoneSql} ORDER BY ${keys} LIMIT ?`;
    });
    const select = this.#engine.statements.get(sql).raw().safeIntegers();
    return select.all(...parameters, limit) as Found[];
  }

  #drop(place: ClockTable, found: readonly Found[]): void {
    const { statements, live, origins } = this.#engine;
    const plan = this.#plan;
    const where = compared(place, "=", place.clockKeys);
    const remove = statements.get(`DELETE FROM ${place.clock} WHERE ${where}`);
    const shorter: SqlValue[][] = [];
    const holes: number[] = [];
    let count = 0;
    for (const [stored, inSpan, ...key] of found) {
      const was: ClockCell = typeof stored === "bigint" ? Number(stored) : stored;
      const cell = was instanceof Uint8Array ? this.#shortened(was) : was;
      if (hasSeveralGenerations(cell)) this.#listGenerations(place, key);
      const id = place === plan ? tombstoneOf(cell) : 0;
      const isDropped = id !== 0 && this.#mayDrop(id);
      if (!isDropped && cell === was) continue;
      const { changes } = remove.run(...key);
      assert(changes === 1, "a clock is found by its key");
      if (!isDropped) {
        shorter.push([...key, cell]);
        continue;
      }
      live.add(id, -1);
      count++;
      if (inSpan === 1n) holes.push(Number(key[0]));
    }
    // An UPDATE would leave their pages half empty.
    const insert = `INSERT INTO ${place.clock} VALUES ${placeholders(place.clockKeys.length + 1, 1)}`;
    for (const row of shorter) statements.get(insert).run(...row);
    cutSpans(statements, plan, holes);
    // Update the count last, because no span may ever cover more rows than `plan.known`.
    plan.dead -= count;
    origins.trim();
  }

  #shortened(blob: Uint8Array): ClockCell {
    const plan = this.#plan;
    const cell = withoutBuried(this.#engine, plan, blob, this.#mayDrop) ?? blob;
    if (!(cell instanceof Uint8Array) || this.#engine.purges.collection.erases !== true)
      return cell;
    const ranks = plan.slots.filter(
      (_, i) => declaredPolicy(plan.rules.dataColumns[i] as ColumnSchema) === "lww",
    );
    const fewer = withoutSharedValues(cell, ranks);
    if (fewer !== null) mark("purge: shared values dropped");
    return fewer ?? cell;
  }

  #listGenerations(place: ClockTable, clockKey: Key): void {
    const { statements, severalGenerations } = this.#engine;
    const { id, table, keyNames, keyAffinities } = this.#plan;
    const byRowid = `SELECT ${keyNames.join(", ")} FROM ${table} WHERE ${rowidName} = ?`;
    const select = place === this.#plan ? null : statements.get(byRowid).raw().safeIntegers();
    const stored = select === null ? clockKey : (select.get(...clockKey) as Key | undefined);
    if (stored === undefined) return;
    const key = keyAffinities.map((affinity, i) => normaliseKey(fromSqlExact(stored[i]), affinity));
    severalGenerations.set(
      id,
      (severalGenerations.get(id) ?? new Map()).set(encodeKeyText(key), key),
    );
  }

  readonly #mayDrop = (id: number): boolean => {
    const isStable = this.#scope.isStable(id);
    this.#hasUnlisted ||= !isStable && id <= this.#list.after;
    return isStable;
  };
}

/** An SQL condition on the whole key, with a parameter for each column. An empty key sets no bound. */
function compared({ clockKeys }: ClockTable, operator: string, key: readonly unknown[]): string {
  if (key.length === 0) return "true";
  return `(${clockKeys.join(", ")}) ${operator} (${clockKeys.map(() => "?").join(", ")})`;
}
