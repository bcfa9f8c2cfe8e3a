/**
 * What changes of the cluster's schema took from this node, whoever made them: the schema before each, and a copy of
 * the tables, columns and values that went. For a while any node can take the last change back with that.
 */
import { normalise } from "../../../core/crdt/affinity.ts";
import { countOf } from "../../../core/crdt/policies.ts";
import type { Declared } from "../../../core/crdt/schema-rows.ts";
import { type Affinity, idOf, type TableSchema } from "../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../core/crdt/value.ts";
import type { Op } from "../../../core/node/store.ts";
import type { Db, Statement } from "../file/db.ts";
import { fromSqlExact, toSqlExact } from "../file/sql-value.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import { quoteName } from "../sql/quoting.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { asideNameOf } from "../tables/table-plan.ts";

/** So long a change can be taken back. */
export const undoKeptMs = 7 * 86_400_000;

/** Rows that are written back in one transaction. */
const rowsAtOnce = 500;

interface Lost {
  readonly table: string;
  readonly keys: readonly string[];
  readonly columns: readonly string[];
  /** Their values became those of another type. */
  readonly retyped: readonly Retyped[];
  /** The table itself goes. */
  readonly whole: boolean;
  /** What the copy has is of the rows of one region. */
  readonly regional: boolean;
}

interface Retyped {
  readonly column: string;
  readonly from: Affinity;
  readonly to: Affinity;
}

export interface UndoRecord {
  /** The change, as `SchemaStep`. */
  readonly id: string;
  readonly before: readonly Declared[];
  /** What there was once it was in force; null: it is not. */
  readonly after: readonly Declared[] | null;
  readonly lost: readonly Lost[];
  /** It is being taken back here. */
  readonly begun: boolean;
  /** What was dropped here comes back under another identity, and is not written there yet. */
  readonly refill?: readonly Refill[];
}

/** Where a dropped table, or some columns of a table, go. */
export interface Refill {
  readonly table: string;
  readonly to: string;
  /** What columns were called, and are; others are left out. */
  readonly columns: readonly (readonly [from: string, to: string])[];
}

/** Of those that a change dropped, or dropped something of. */
export function regionalTables({ lost }: UndoRecord): readonly string[] {
  return lost.filter(({ regional }) => regional).map(({ table }) => table);
}

export class UndoRecords {
  readonly #db: Db;

  constructor(db: Db) {
    this.#db = db;
  }

  /** No change has come by here yet. */
  get isNew(): boolean {
    if (!isTable(this.#db, "patina_undo")) return true;
    return this.#db.prepare("SELECT 1 FROM patina_undo LIMIT 1").get() === undefined;
  }

  knows(id: string): boolean {
    if (!isTable(this.#db, "patina_undo")) return false;
    return this.#db.prepare("SELECT 1 FROM patina_undo WHERE change = ?").get(id) !== undefined;
  }

  /** Inside a transaction, as all that writes. That change came by, and cannot be taken back here. */
  note(id: string): void {
    this.#make();
    this.#db.prepare("INSERT OR IGNORE INTO patina_undo (change) VALUES (?)").run(id);
  }

  /** Before the change is in force. */
  keep(
    id: string,
    before: readonly Declared[],
    next: readonly Declared[],
    refill: readonly Refill[] = [],
  ): void {
    this.forget(id);
    this.note(id);
    const lost = lostBy(before, next);
    lost.forEach(({ table, keys, columns, retyped }, i) => {
      const names = [...keys, ...columns, ...retyped.map(({ column }) => column)].map(quoteName);
      const copy = this.#copyOf(id, i);
      // Without types, so that each value stays what it is.
      this.#db.exec(`CREATE TABLE ${copy} (${names.join(", ")})`);
      for (const from of [table, asideNameOf(table)]) {
        if (!isTable(this.#db, from)) continue;
        this.#db.exec(`INSERT INTO ${copy} SELECT ${names.join(", ")} FROM ${quoteName(from)}`);
      }
    });
    const declared = before.map(({ kind, name, local, sql }) => ({ kind, name, local, sql }));
    this.#write({ id, before: declared, after: null, lost, begun: false, refill });
  }

  /** Changes that were kept are in force by now. */
  settle(now: readonly Declared[]): void {
    for (const record of this.all()) {
      if (record.after !== null) continue;
      const after = now.map(({ kind, name, local, sql }) => ({ kind, name, local, sql }));
      this.#write({ ...record, after });
    }
  }

  begin(record: UndoRecord, begun: boolean): void {
    this.#write({ ...record, begun });
  }

  refilled(record: UndoRecord): void {
    this.#write({ ...record, refill: [] });
  }

  all(): readonly UndoRecord[] {
    if (!isTable(this.#db, "patina_undo")) return [];
    const records = this.#db
      .prepare("SELECT record FROM patina_undo WHERE record IS NOT NULL ORDER BY n")
      .pluck()
      .all() as string[];
    return records.map((record) => JSON.parse(record) as UndoRecord);
  }

  /** Gives back the room. */
  forget(id: string): void {
    const record = this.all().find((one) => one.id === id);
    record?.lost.forEach((_, i) =>
      this.#db.exec(`DROP TABLE IF EXISTS ${this.#copyOf(record.id, i)}`),
    );
    if (record !== undefined)
      this.#db.prepare("UPDATE patina_undo SET record = NULL WHERE change = ?").run(id);
  }

  /** The node is of another region from now on, where its copies of regional tables mean nothing. */
  forgetRegion(): void {
    for (const record of this.all()) {
      if (regionalTables(record).length === 0) continue;
      record.lost.forEach(({ regional }, i) => {
        if (regional) this.#db.exec(`DELETE FROM ${this.#copyOf(record.id, i)}`);
      });
      this.#write({ ...record, lost: record.lost.map((one) => ({ ...one, regional: false })) });
    }
  }

  /** Writes that bring back what was lost, some hundred rows at a time; the schema is as it was. */
  *writesBack(
    { id, lost }: UndoRecord,
    tables: readonly TableSchema[],
    refill: readonly Refill[] | null = null,
  ): Generator<Op[]> {
    for (const [i, one] of lost.entries()) {
      const to = refill?.find(({ table }) => table === one.table) ?? null;
      if (refill !== null && to === null) continue;
      const schema = tables.find(({ name }) => name === (to?.to ?? one.table));
      // Somebody has changed it again.
      if (schema === undefined) continue;
      const back = new RowsBack(this.#db, one, schema, to);
      const copy = this.#copyOf(id, i);
      const select = this.#db
        .prepare(`SELECT rowid, * FROM ${copy} WHERE rowid > ? ORDER BY rowid LIMIT ${rowsAtOnce}`)
        .raw()
        .safeIntegers();
      for (let after = 0n; ; ) {
        const rows = select.all(after) as [bigint, ...unknown[]][];
        const last = rows.at(-1);
        if (last === undefined) break;
        [after] = last;
        const ops = rows.flatMap(([, ...values]) => back.opsOf(values.map(fromSqlExact)));
        if (ops.length > 0) yield ops;
      }
    }
  }

  #copyOf(id: string, i: number): string {
    const n = this.#db.prepare("SELECT n FROM patina_undo WHERE change = ?").pluck().get(id);
    return `patina_undone_${String(n)}_${i}`;
  }

  #make(): void {
    this.#db.exec(
      "CREATE TABLE IF NOT EXISTS patina_undo (n INTEGER PRIMARY KEY, change TEXT NOT NULL UNIQUE, record TEXT)",
    );
  }

  #write(record: UndoRecord): void {
    this.#db
      .prepare("UPDATE patina_undo SET record = ? WHERE change = ?")
      .run(JSON.stringify(record), record.id);
  }
}

/** What the copy of a table says of each row that has to be written. */
class RowsBack {
  readonly #lost: Lost;
  readonly #schema: TableSchema;
  readonly #refill: Refill | null;
  /** What the table has by now in the columns of `#read`; undefined: no such row. */
  readonly #now: Statement | null;
  readonly #read: readonly string[];
  readonly #present: Statement | null;

  constructor(db: Db, lost: Lost, schema: TableSchema, refill: Refill | null) {
    this.#lost = lost;
    this.#schema = schema;
    this.#refill = refill;
    const newKeys = schema.keyColumns.map((i) => quoteName(schema.columns[i]?.name ?? ""));
    this.#present =
      lost.whole && refill !== null
        ? db.prepare(
            `SELECT 1 FROM ${quoteName(schema.name)} WHERE ${newKeys.map((key) => `${key} IS ?`).join(" AND ")}`,
          )
        : null;
    const keys = lost.keys.map((key) => this.#nameOf(key));
    this.#read = lost.whole
      ? []
      : [...lost.retyped.map(({ column }) => column), ...(refill === null ? [] : lost.columns)];
    const names = this.#read.map((column) => {
      const name = this.#nameOf(column);
      return name === null ? "NULL" : quoteName(name);
    });
    const isAsked = this.#read.length > 0 && !keys.includes(null);
    const where = keys.map((key) => `${quoteName(key ?? "")} IS ?`).join(" AND ");
    this.#now = isAsked
      ? db
          .prepare(`SELECT ${names.join(", ")} FROM ${quoteName(schema.name)} WHERE ${where}`)
          .raw()
          .safeIntegers()
      : null;
  }

  opsOf(values: readonly Value[]): Op[] {
    const { keys, columns, retyped, whole } = this.#lost;
    const key = this.#record(keys, values);
    const rest = this.#record(columns, values.slice(keys.length));
    const table = this.#schema.name;
    const all = { ...key, ...rest };
    if (whole) return this.#isThere(all) ? [] : [["upsert", table, all]];
    const row = this.#now?.get(...values.slice(0, keys.length).map(toSqlExact));
    const now = (row as readonly unknown[] | undefined)?.map(fromSqlExact) ?? [];
    retyped.forEach(({ column, from, to }, i) => {
      const name = this.#nameOf(column);
      const old = values[keys.length + columns.length + i] as Value;
      const made = normalise(normalise(old, to), from);
      const found = now[i];
      // What was written since stays.
      if (name === null || found === undefined || valuesEqual(made, old)) return;
      if (valuesEqual(found, made)) rest[name] = old;
    });
    if (this.#refill !== null) this.#leaveWritten(rest, now.slice(retyped.length));
    return Object.keys(rest).length === 0 ? [] : [["update", table, key, rest]];
  }

  /** Somebody has been faster, where a table is filled under another key. */
  #isThere(row: Readonly<Record<string, Value>>): boolean {
    if (this.#present === null) return false;
    const { keyColumns, columns } = this.#schema;
    const keys = keyColumns.map((i) => row[columns[i]?.name ?? ""] ?? null);
    return this.#present.get(...keys.map(toSqlExact)) !== undefined;
  }

  #leaveWritten(rest: Record<string, Value>, now: readonly Value[]): void {
    this.#lost.columns.forEach((was, i) => {
      const name = this.#nameOf(was);
      const column = this.#schema.columns.find((one) => one.name === name);
      if (name === null || column === undefined) return;
      if (!valuesEqual(now[i] ?? null, column.defaultValue)) delete rest[name];
    });
  }

  #record(names: readonly string[], values: readonly Value[]): Record<string, Value> {
    const record: Record<string, Value> = {};
    names.forEach((was, i) => {
      const name = this.#nameOf(was);
      const column = this.#schema.columns.find((one) => one.name === name);
      if (name === null || column === undefined) return;
      const value = values[i] as Value;
      if (column.policy === "counter") record[name] = countOf(value);
      else record[name] = value === null && column.notNull ? column.defaultValue : value;
    });
    return record;
  }

  /** What a column is called there; null: it is not there. */
  #nameOf(was: string): string | null {
    const name =
      this.#refill === null ? was : this.#refill.columns.find(([from]) => from === was)?.[1];
    return this.#schema.columns.some((column) => column.name === name) ? (name ?? null) : null;
  }
}

function lostBy(before: readonly Declared[], next: readonly Declared[]): Lost[] {
  const left = new Map(replicatedIn(next).map((table) => [idOf(table), table]));
  return replicatedIn(before).flatMap((table): Lost[] => {
    const to = left.get(idOf(table));
    const columns: string[] = [];
    const retyped: Retyped[] = [];
    for (const i of table.dataColumns) {
      const column = table.columns[i] as TableSchema["columns"][number];
      const { name, affinity: from } = column;
      const after = to?.columns.find((one) => idOf(one) === idOf(column));
      if (after === undefined) columns.push(name);
      else if (after.affinity !== from) retyped.push({ column: name, from, to: after.affinity });
    }
    const keys = table.keyColumns.map((i) => (table.columns[i] as { name: string }).name);
    const whole = to === undefined;
    if (!whole && columns.length + retyped.length === 0) return [];
    const regional = table.regional === true;
    return [{ table: table.name, keys, columns, retyped, whole, regional }];
  });
}
