/**
 * After SQLite has copied a table for a schema change, brings its digest, clocks and reference counts up to date with the columns
 * that are dropped or converted. Only those columns are read.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { ColumnChange } from "../../../../core/crdt/column-change.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { Row } from "../../../../core/crdt/row.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import {
  type ClockCell,
  hasSeveralGenerations,
  packCell,
  takeValues,
  unpackCell,
} from "../clocks/clock-cell.ts";
import { ClockWriter, readAhead, readClocks } from "../database/clock-table.ts";
import type { Engine } from "../database/engine.ts";
import { SentValues } from "../merge/sent-values.ts";
import type { ApplyOptions } from "../schema/apply-schema.ts";
import { mayHaveRowids, rowidName, rowidOf } from "../tables/rowid-clocks.ts";
import { describeKey, type RowTable } from "../tables/row-table.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/**
 * A live row as SQLite returns it: the key, the old values of the converted and the dropped columns, the copies of the
 * converted ones, and the rowid.
 */
type Raw = readonly unknown[];

export class ChangedCells {
  readonly #engine: Engine;
  readonly #from: TablePlan;
  readonly #to: TablePlan;
  readonly #leaving: ApplyOptions["leaving"];
  readonly #change: ColumnChange;
  /** The old positions of the columns that are converted or dropped. */
  readonly #read: readonly number[];

  /** @param leaving gets the live rows, with values only in the columns that are dropped or converted */
  constructor(engine: Engine, from: TablePlan, to: TablePlan, leaving: ApplyOptions["leaving"]) {
    this.#engine = engine;
    this.#from = from;
    this.#to = to;
    this.#leaving = leaving;
    const sent = new SentValues(engine, from.rules);
    this.#change = new ColumnChange(from.rules, to.rules, (...cell) => sent.of(...cell));
    this.#read = [...this.#change.converted.map(({ before }) => before), ...this.#change.dropped];
  }

  /** Call once the rows of `old` are in `next`. */
  follow(old: RowTable, next: RowTable): void {
    const [from, to] = [this.#from, this.#to];
    if (this.#read.length === 0 && from.rules.hashesSentinels === to.rules.hashesSentinels) return;
    const { statements, origins } = this.#engine;
    const byKey = new ClockWriter(statements, to);
    const byRowid = to.rowids === null ? null : new ClockWriter(statements, to.rowids);
    for (const batch of this.#batches(old, next)) {
      const { rows, cells, rowids } = this.#withClocks(old, batch);
      const differing = new Map<number, Row[]>();
      rows.forEach((row, k) => {
        const after = this.#change.apply(row, to.sum);
        const cell = packCell(to, after, origins);
        if (cell !== cells[k]) {
          if (rowids[k] === 0) byKey.add(row.key, cell);
          else byRowid?.add([rowids[k] as number], cell);
        }
        this.#noteDiffering(row, after, batch[k] as Raw, differing);
      });
      for (const [at, some] of differing) next.update(some, [at]);
      this.#leaving?.(from, rows);
      origins.trim();
    }
    byKey.flush();
    byRowid?.flush();
  }

  /**
   * Lists the row under each column in which SQLite's copy is not what the row must show. That may be the value as it was
   * written, a new default, or what several generations merge to.
   */
  #noteDiffering(row: Row, next: Row, raw: Raw, differing: Map<number, Row[]>): void {
    const { kept, converted } = this.#change;
    const copiesAt = row.key.length + this.#read.length;
    for (const column of row.slots === null ? converted : kept) {
      const at = converted.indexOf(column);
      const copy = at < 0 ? (row.values[column.before] as Value) : fromSqlExact(raw[copiesAt + at]);
      if (!valuesEqual(copy, next.values[column.after] as Value))
        getOrAdd(differing, column.after, () => []).push(next);
    }
  }

  /** @returns also each row's clock, and the rowid under which that is stored, or 0 */
  #withClocks(old: RowTable, batch: readonly Raw[]) {
    const from = this.#from;
    const { statements, origins } = this.#engine;
    const keys = batch.map((raw) => from.keyNames.map((_, i) => fromSqlExact(raw[i])));
    const rows = keys.map((key) => new Row(from.rules, encodeKeyText(key), key));
    const rowids = batch.map((raw) => (from.rowids === null ? 0 : rowidOf(raw.at(-1))));
    const range = { first: Math.min(...rowids), last: Math.max(...rowids), count: rowids.length };
    const ahead = from.rowids === null ? null : readAhead(statements, from.rowids, range);
    const rowKeys = rows.map(({ key, keyText }) => from.rowKey(key, keyText));
    const cells = readClocks(statements, from, rowKeys, keys, rowids, ahead);
    rows.forEach((row, k) => {
      const cell = cells[k] as ClockCell | null;
      if (cell === null)
        throw new InconsistencyError(`row ${describeKey(row.key)} of ${from.table} has no clock`);
      unpackCell(from, cell, row, origins);
      // The clock of such a row holds values, and may leave some of them to the table.
      const all = hasSeveralGenerations(cell) ? old.read([row.key])[0] : null;
      takeValues(row, all ?? this.#valuesIn(batch[k] as Raw));
    });
    return { rows, cells, rowids };
  }

  #valuesIn(raw: Raw): Value[] {
    const values: Value[] = this.#from.columns.map(() => null);
    let at = this.#from.keyNames.length;
    for (const i of this.#read) values[i] = fromSqlExact(raw[at++]);
    return values;
  }

  *#batches(old: RowTable, next: RowTable): Generator<readonly Raw[]> {
    const [from, to] = [this.#from, this.#to];
    const { db, thresholds } = this.#engine;
    const { converted } = this.#change;
    const keys = from.keyNames.map((name) => `o.${name}`);
    const rowid = this.#hasRowids(old) ? [`o.${rowidName}`] : [];
    // By rowid, the table's pages are read in sequence. But a conversion also reads versions, which list their rows by key.
    const order = rowid.length > 0 && converted.length === 0 ? rowid : keys;
    const columns = [
      ...keys,
      ...this.#read.map((i) => `o.${from.dataNames[i]}`),
      ...converted.map(({ after }) => `n.${to.dataNames[after]}`),
      ...rowid,
    ];
    const same = to.keyNames.map((name, i) => `n.${name} = ${keys[i]}`).join(" AND ");
    const join = converted.length === 0 ? "" : `CROSS JOIN ${next.name} AS n ON ${same}`;
    const select = (where: string) =>
      db
        .prepare<unknown[], Raw>(
          `SELECT ${columns.join()} FROM ${old.name} AS o ${join} WHERE ${where}
           ORDER BY ${order.join()} LIMIT ${thresholds.scanRows}`,
        )
        .raw()
        .safeIntegers();
    const further = select(`(${order.join()}) > (${order.map(() => "?").join()})`);
    for (let batch = select("true").all(); batch.length > 0; ) {
      yield batch;
      const last = batch.at(-1) as Raw;
      batch = further.all(order === keys ? last.slice(0, keys.length) : last.slice(-1));
    }
  }

  /** Whether the rows have rowids besides their keys. Rows that stand aside have none. */
  #hasRowids({ name }: RowTable): boolean {
    const { schema, table } = this.#from;
    return name === table && mayHaveRowids(schema, allColumnNames(this.#engine.db, schema.name));
  }
}
