/** Replays a migration's steps, in memory, on a node's "late" writes to one row: those that the migration did not see. */
import { boundValuesOf, type Conversion, type ConversionStep } from "./conversions.ts";
import {
  type ColumnSchema,
  declaredPolicy,
  idOf,
  type TableSchema,
} from "../../../../../core/crdt/schema.ts";
import type { StatementColumns } from "./statement-columns.ts";
import type { ScratchTable } from "./scratch-table.ts";
import { type Value, valuesEqual } from "../../../../../core/crdt/value.ts";
import type { LeftOutReason } from "../../../../../core/node/left-out.ts";
import { isLateFor, type UnseenWrite } from "./unseen-writes.ts";
import { columnById, computedColumns } from "./redefinitions.ts";
import { renamed } from "../copy-writer.ts";
import { keptDefault } from "../backfill.ts";

/** A step of a migration, with the parts that are parsed once for all rows. */
export interface PreparedStep {
  readonly conversion: Conversion;
  readonly step: ConversionStep;
  readonly table: TableSchema;
  readonly next: TableSchema | null;
  readonly columns: StatementColumns | null;
  readonly scratch: () => ScratchTable;
}

/** A cell that the node has not written, as it was before the migrations; undefined if that is no longer known. */
export type FormerValue = (column: ColumnSchema) => Value | undefined;

export class LateRow {
  /** The definition that the row was written for. Null while no step has concerned it. */
  written: TableSchema | null = null;
  /** The id of the table that holds the row by now. */
  table: string;
  /** The late values by column id, as the steps so far have left them. */
  values = new Map<string, Value>();
  /** The columns whose right values could not be computed. */
  readonly unknown = new Set<string>();
  /** The columns whose late values a statement has refused. */
  readonly invalid = new Set<string>();
  /** Whether a step has changed a value. */
  isConverted = false;
  /** Whether a step would have deleted the row, or given it another key. */
  isDisplaced = false;
  /** Whether a step may have written the row in a way that is not recorded. */
  mayBeOverwritten = false;
  /** Why the write must be listed as left out; null if the cluster has all of it. */
  loss: LeftOutReason | null = null;
  /** The ids of the late columns that were dropped; null if all count as dropped, as with their table. */
  dropped: Set<string> | null = new Set();
  /** The writes that have been late for some step. */
  readonly late: UnseenWrite[] = [];
  #waiting: readonly UnseenWrite[];
  #key = new Map<string, Value>();
  /** Late columns that have gone into another column, so that nothing is lost if they are dropped. */
  readonly #used = new Set<string>();
  /** The counter columns that were incremented. For these, `values` has the last increment. */
  readonly #incremented = new Set<string>();
  readonly #isInsert: boolean;
  readonly #former: FormerValue;

  /** @param writes those since the row was last inserted or deleted, oldest first */
  constructor(writes: readonly UnseenWrite[], isInsert: boolean, former: FormerValue) {
    this.table = (writes[0] as UnseenWrite).change.table;
    this.#waiting = writes;
    this.#isInsert = isInsert;
    this.#former = former;
  }

  get isDelete(): boolean {
    return (this.late[0]?.change.causalLength ?? 1) % 2 === 0;
  }

  get #isRecreated(): boolean {
    return this.written !== null && this.table !== idOf(this.written);
  }

  take(prepared: PreparedStep): void {
    const { conversion, step, table } = prepared;
    if (idOf(table) !== this.table) return;
    this.#admit(conversion, table);
    if (this.late.length === 0) return;
    // `late-rows.ts` merges into a recreated table as it is in the end, whatever later statements have done.
    if (this.#isRecreated && step.kind !== "redefined" && !this.isDelete)
      this.loss = "not converted";
    if (step.kind === "redefined") this.#redefine(prepared, step.moved);
    else if (step.kind === "statement") this.#repeat(prepared, step);
    else if (step.kind === "written") this.mayBeOverwritten = true;
    else if (step.kind === "computed") this.#giveUp(step.columns);
    else if (this.isDelete || this.#concerns(step.columns)) this.loss = "not converted";
  }

  /** Takes in the writes that this migration did not see. They stay late for all later ones, which saw at best their old form. */
  #admit(conversion: Conversion, table: TableSchema): void {
    for (const write of this.#waiting.filter((one) => isLateFor(conversion, one))) {
      const { key, cells } = write.change;
      this.late.push(write);
      for (const cell of cells) {
        this.values.set(cell.column, "value" in cell ? cell.value : cell.add);
        if ("add" in cell) this.#incremented.add(cell.column);
      }
      if (this.written !== null) continue;
      this.written = table;
      for (const [i, at] of table.keyColumns.entries())
        this.#key.set(idOf(table.columns[at] as ColumnSchema), key[i] ?? null);
    }
    this.#waiting = this.#waiting.filter((one) => !isLateFor(conversion, one));
  }

  #concerns(columns: readonly string[]): boolean {
    return this.#isInsert || columns.some((id) => this.values.has(id) || this.unknown.has(id));
  }

  #giveUp(columns: readonly string[]): void {
    this.isDisplaced ||= columns.some((id) => this.#key.has(id));
    if (this.isDelete && !this.isDisplaced) return;
    for (const id of columns) this.unknown.add(id);
    this.loss = "not converted";
  }

  /** The values that the row had at this step, as far as they are known. */
  #known({ columns }: TableSchema): Map<string, Value> {
    const known = new Map([...this.#key, ...this.values]);
    for (const column of columns.filter((one) => !known.has(idOf(one)))) {
      const value = this.#isInsert ? column.defaultValue : this.#former(column);
      if (value !== undefined) known.set(idOf(column), value);
    }
    for (const id of this.unknown) known.delete(id);
    return known;
  }

  #repeat(
    { table, columns, scratch }: PreparedStep,
    step: Extract<ConversionStep, { kind: "statement" }>,
  ): void {
    const { assigned, read } = columns as StatementColumns;
    const used = [...assigned, ...read];
    if (!this.#concerns(used) && !assigned.some((id) => this.#key.has(id))) return;
    const before = this.#known(table);
    const isPlain = (id: string) => declaredPolicy(columnById(table, id) as ColumnSchema) === "lww";
    if (!read.every((id) => before.has(id)) || !used.every(isPlain)) return this.#giveUp(assigned);
    let after: ReturnType<ScratchTable["run"]>;
    try {
      after = scratch().run(before, step.sql, boundValuesOf(step));
    } catch {
      for (const id of assigned) if (this.values.has(id)) this.invalid.add(id);
      return this.#giveUp(assigned);
    }
    if (after === "unchanged") {
      // The statement may have chosen the row by a value that the late write has replaced.
      if (!assigned.every((id) => before.has(id))) this.loss = "not converted";
      return;
    }
    if (after === "deleted") return this.#giveUp([...this.#key.keys()]);
    for (const id of assigned) {
      const value = after.get(id) ?? null;
      if (!this.#key.has(id)) this.#set(id, value);
      else if (!valuesEqual(value, this.#key.get(id) ?? null)) this.#giveUp([id]);
    }
    for (const id of read) if (!assigned.includes(id)) this.#used.add(id);
  }

  #set(id: string, value: Value): void {
    const before = this.values.get(id);
    this.isConverted ||= before === undefined || !valuesEqual(before, value);
    this.values.set(id, value);
    this.unknown.delete(id);
  }

  #redefine(
    { step, table, next, scratch }: PreparedStep,
    moved: readonly [string, string][],
  ): void {
    if (next === null) {
      this.loss ??= "schema changed";
      this.dropped = null;
      return;
    }
    const ids = new Map(moved);
    for (const { id, expression } of this.#isInsert
      ? computedColumns(step.table, table, next)
      : []) {
      if (moved.some(([, to]) => to === id)) continue;
      try {
        this.#set(id, scratch().evaluate(this.#known(table), expression));
      } catch {
        this.#giveUp([id]);
      }
    }
    for (const column of this.isDelete ? [] : table.columns) {
      const id = idOf(column);
      if (!this.#key.has(id)) this.#redefineColumn(column, columnById(next, ids.get(id) ?? id));
    }
    // `late-rows.ts` carries the values of a column that is recreated alone.
    if (idOf(next) === this.table) return;
    this.table = idOf(next);
    this.values = new Map(renamed(this.values, moved));
    this.#key = new Map(renamed(this.#key, moved));
  }

  #redefineColumn(column: ColumnSchema, next: ColumnSchema | undefined): void {
    const id = idOf(column);
    const value = this.values.get(id);
    if (value === undefined) {
      if (next && this.#isInsert && !this.unknown.has(id) && keptDefault(column, next))
        this.#set(id, column.defaultValue);
    } else if (next === undefined) {
      const isUnset =
        this.#isInsert && !this.#incremented.has(id) && valuesEqual(value, column.defaultValue);
      if (isUnset || this.#used.has(id)) return;
      this.loss ??= "schema changed";
      // A recreated column has another id than the one that was written.
      if (this.written !== null && columnById(this.written, id)) this.dropped?.add(id);
      else this.dropped = null;
    } else if (value === null && next.notNull && !column.notNull) {
      this.#giveUp([id]);
    }
  }
}
