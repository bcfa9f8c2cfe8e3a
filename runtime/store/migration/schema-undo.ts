/**
 * Undo data for changes to the cluster's schema, whichever node made them: the schema before each change, and a copy of
 * the dropped tables and columns. With it, any node can undo the last change for a while.
 */
import type { Declared } from "../../../core/crdt/schema-rows.ts";
import { idOf, type TableSchema } from "../../../core/crdt/schema.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { RowChange } from "../../../core/wire/changes.ts";
import type { Engine } from "../engine/engine.ts";
import type { Db } from "../file/db.ts";
import { fromSqlExact } from "../file/sql-value.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import { quoteName } from "../sql/quoting.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { asideNameOf } from "../tables/table-plan.ts";
import { changeOf, type CopyWriter, readRows } from "./copy-writer.ts";

/** How long a change can be undone. */
export const undoKeptMs = 7 * 86_400_000;

/** Rows that are copied back in one version. */
const rowsAtOnce = 500;

interface Lost {
  readonly table: string;
  readonly keys: readonly string[];
  readonly columns: readonly string[];
  /** Whether the whole table is dropped. */
  readonly whole: boolean;
  /** Whether the copy holds the rows of one region only. */
  readonly regional: boolean;
}

export interface UndoRecord {
  /** The id of the change's `SchemaStep`. */
  readonly id: string;
  readonly before: readonly Declared[];
  /** The schema once the change was applied; null until then. */
  readonly after: readonly Declared[] | null;
  readonly lost: readonly Lost[];
}

/** The regional tables that a change dropped, or dropped columns of. */
export function regionalTables({ lost }: UndoRecord): readonly string[] {
  return lost.filter(({ regional }) => regional).map(({ table }) => table);
}

export class UndoRecords {
  readonly #db: Db;

  constructor(db: Db) {
    this.#db = db;
  }

  /** Whether this node has seen no change yet. */
  get isNew(): boolean {
    if (!isTable(this.#db, "patina_undo")) return true;
    return this.#db.prepare("SELECT 1 FROM patina_undo LIMIT 1").get() === undefined;
  }

  knows(id: string): boolean {
    if (!isTable(this.#db, "patina_undo")) return false;
    return this.#db.prepare("SELECT 1 FROM patina_undo WHERE change = ?").get(id) !== undefined;
  }

  /** Records a change as seen, without undo data. Call inside a transaction, like every method here that writes. */
  note(id: string): void {
    this.#createTable();
    this.#db.prepare("INSERT OR IGNORE INTO patina_undo (change) VALUES (?)").run(id);
  }

  /** Saves the undo data. Call before the change is applied. */
  keep(id: string, before: readonly Declared[], next: readonly Declared[]): void {
    this.forget(id);
    this.note(id);
    const lost = lostBy(before, next);
    lost.forEach(({ table, keys, columns }, i) => {
      const names = [...keys, ...columns].map(quoteName);
      const copy = this.#copyOf(id, i);
      // The columns have no types, so that no value is converted.
      this.#db.exec(`CREATE TABLE ${copy} (${names.join(", ")})`);
      for (const from of [table, asideNameOf(table)]) {
        if (!isTable(this.#db, from)) continue;
        this.#db.exec(`INSERT INTO ${copy} SELECT ${names.join(", ")} FROM ${quoteName(from)}`);
      }
    });
    const declared = before.map(({ kind, name, local, sql }) => ({ kind, name, local, sql }));
    this.#write({ id, before: declared, after: null, lost });
  }

  /** Records the resulting schema for saved changes that have now been applied. */
  settle(now: readonly Declared[]): void {
    for (const record of this.all()) {
      if (record.after !== null) continue;
      const after = now.map(({ kind, name, local, sql }) => ({ kind, name, local, sql }));
      this.#write({ ...record, after });
    }
  }

  all(): readonly UndoRecord[] {
    if (!isTable(this.#db, "patina_undo")) return [];
    const records = this.#db
      .prepare("SELECT record FROM patina_undo WHERE record IS NOT NULL ORDER BY n")
      .pluck()
      .all() as string[];
    return records.map((record) => JSON.parse(record) as UndoRecord);
  }

  /** Frees the undo data of a change. */
  forget(id: string): void {
    const record = this.all().find((one) => one.id === id);
    record?.lost.forEach((_, i) =>
      this.#db.exec(`DROP TABLE IF EXISTS ${this.#copyOf(record.id, i)}`),
    );
    if (record !== undefined)
      this.#db.prepare("UPDATE patina_undo SET record = NULL WHERE change = ?").run(id);
  }

  /** Empties the copies of regional tables, which mean nothing in the node's new region. */
  forgetRegion(): void {
    for (const record of this.all()) {
      if (regionalTables(record).length === 0) continue;
      record.lost.forEach(({ regional }, i) => {
        if (regional) this.#db.exec(`DELETE FROM ${this.#copyOf(record.id, i)}`);
      });
      this.#write({ ...record, lost: record.lost.map((one) => ({ ...one, regional: false })) });
    }
  }

  /** Copies back what a change dropped. @param tables their definitions after the undo; other tables are left alone */
  copyBack(
    engine: Engine,
    writer: CopyWriter,
    { id, lost }: UndoRecord,
    tables: readonly TableSchema[],
  ): void {
    for (const [i, one] of lost.entries()) {
      const table = tables.find(({ name }) => name === one.table);
      // The table has been changed again since.
      if (table === undefined) continue;
      const columns = table.columns.filter(({ name }) =>
        [...one.keys, ...one.columns].includes(name),
      );
      for (const rows of this.#rowsOf(
        this.#copyOf(id, i),
        columns.map(({ name }) => name),
      )) {
        const changes = rows.flatMap((row) => {
          const values = new Map(columns.map((column, at) => [idOf(column), row[at] as Value]));
          return changeOf(table, values, 1) ?? [];
        });
        writer.copy(table, one.whole ? changes : forLiveRows(engine, table, changes));
      }
    }
  }

  *#rowsOf(copy: string, columns: readonly string[]): Generator<Value[][]> {
    const list = ["_rowid_", ...columns.map(quoteName)].join(", ");
    const select = this.#db
      .prepare(`SELECT ${list} FROM ${copy} WHERE _rowid_ > ? ORDER BY _rowid_ LIMIT ${rowsAtOnce}`)
      .raw()
      .safeIntegers();
    for (let after = 0n; ; ) {
      const rows = select.all(after) as [bigint, ...unknown[]][];
      const last = rows.at(-1);
      if (last === undefined) return;
      [after] = last;
      yield rows.map(([, ...values]) => values.map(fromSqlExact));
    }
  }

  #copyOf(id: string, i: number): string {
    const n = this.#db.prepare("SELECT n FROM patina_undo WHERE change = ?").pluck().get(id);
    return `patina_undone_${String(n)}_${i}`;
  }

  #createTable(): void {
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

/** Dropped columns are restored only in rows that still exist. */
function forLiveRows(
  engine: Engine,
  table: TableSchema,
  changes: readonly RowChange[],
): RowChange[] {
  const plan = engine.byId.get(idOf(table));
  if (plan === undefined) return [];
  const rows = readRows(
    engine,
    plan,
    changes.map(({ key }) => key),
  );
  return rows.flatMap(({ alive, causalLength }, i) => {
    const change = changes[i] as RowChange;
    return alive && change.cells.length > 0 ? { ...change, causalLength } : [];
  });
}

function lostBy(before: readonly Declared[], next: readonly Declared[]): Lost[] {
  const left = new Map(replicatedIn(next).map((table) => [idOf(table), table]));
  return replicatedIn(before).flatMap((table): Lost[] => {
    const to = left.get(idOf(table));
    const columns: string[] = [];
    for (const i of table.dataColumns) {
      const column = table.columns[i] as TableSchema["columns"][number];
      const after = to?.columns.find((one) => idOf(one) === idOf(column));
      if (after === undefined) columns.push(column.name);
    }
    const keys = table.keyColumns.map((i) => (table.columns[i] as { name: string }).name);
    const whole = to === undefined;
    if (!whole && columns.length === 0) return [];
    const regional = table.regional === true;
    return [{ table: table.name, keys, columns, whole, regional }];
  });
}
