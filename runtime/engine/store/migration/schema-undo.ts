/**
 * Undo data for changes to the cluster's schema, whichever node made them: what each change replaced, and a copy of
 * the dropped tables and columns. With it, any node can undo the last change for a while.
 */
import type { Row } from "../../../../core/crdt/row.ts";
import type { Dropped, SchemaStep } from "../../../../core/schema/schema-history.ts";
import { droppedBy, type Had, overlap, restoredBy } from "../../../../core/schema/schema-undo.ts";
import type { VersionRange } from "../../../../core/node/store.ts";
import type { LocalUndo } from "../schema/apply-schema.ts";
import { type SchemaSource, splitSchema } from "../../../../core/schema/schema-source.ts";
import { keepConverted, restoreConverted } from "./converted-values.ts";
import { keepLateRows, type LateRow, lateRowsIn } from "./late-undone.ts";
import {
  declaredColumns,
  copyLocalTable,
  idOfTable,
  type MadeUp,
  shrunkLocalTables,
} from "./local-tables.ts";
import { followLocalRows, discardLocalRows } from "./saved-local-rows.ts";
import { fillRestored } from "./copy-rows.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Declared } from "../../../../core/schema/schema-rows.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowChange } from "../../../../core/wire/changes.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import type { Versions } from "../../../../core/schema/schema-undo.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import {
  changeOf,
  type CopyWriter,
  insertInto,
  intoGenerations,
  newGeneration,
  readRows,
} from "./copy-writer.ts";
import {
  discardDeleted,
  headsOf,
  generationColumn,
  generationsThatHad,
  saveCausalLengths,
  resetCausalLengths,
  type Saved,
  savedRows,
} from "./undo-row-identity.ts";
import { changedParts } from "../../../../core/schema/changed-parts.ts";

/** How long a change can be undone. */
export const undoKeptMs = 7 * 86_400_000;

/** One part of an undo record: a dropped table, or the dropped columns of one table. Its rows are saved in a table, the "copy". */
export interface Lost {
  readonly table: string;
  readonly keys: readonly string[];
  readonly columns: readonly string[];
  readonly whole: boolean;
  /** Whether the copy holds the rows of one region only. */
  readonly regional: boolean;
  /** If only columns are dropped, the id of their table; the copy then has `generationColumn`. Absent in older records. */
  readonly rowsIn?: string;
  /** Set if the node has moved to another region since, which emptied the copy. */
  readonly isEmptied?: true;
}

export interface UndoRecord {
  /** The id of the change's `SchemaStep`. */
  readonly id: string;
  /** The schema before the change. Once `after` is known, both have only their `changedParts`, except in older records. */
  readonly before: readonly Declared[];
  /** The schema once the change was applied; null until then. */
  readonly after: readonly Declared[] | null;
  readonly lost: readonly Lost[];
  /** The names of the local tables that are saved. Older records lack this field and the following ones. */
  readonly local?: readonly string[];
  readonly had?: Had;
  /**
   * Whether other changes arrived together with this one. The record then holds what all of them dropped, but cannot
   * undo any.
   */
  readonly isShared?: boolean;
  /** This node's version vector when it saved dropped columns. It tells the saved rows from later rows with the same key. */
  readonly heads?: Versions;
  /** What the change dropped of this node's writes, if the node has been rebuilt since (`late-rebuilt.ts`). */
  readonly carried?: readonly DroppedPart[];
}

interface DroppedPart extends Omit<Dropped, "digest"> {
  readonly regional: boolean;
}

/** This node's writes to a dropped table, or to dropped columns, that the changing node lacked (`late-undone.ts`). */
export interface LatePart extends DroppedPart {
  readonly change: string;
  /** The table that keeps them. */
  readonly savedIn: string;
}

/** Describes a part of a record by table and column ids. */
export function droppedIn({ before }: UndoRecord, lost: Lost): Omit<Dropped, "digest"> {
  const [table] = replicatedIn(before.filter(({ name }) => name === lost.table)) as [TableSchema];
  const columns = table.columns.filter(({ name }) => lost.columns.includes(name)).map(idOf);
  return { table: idOf(table), columns: lost.whole ? null : columns };
}

/** The regional tables that a change dropped, or dropped columns of. */
export function regionalTables({ lost }: UndoRecord): readonly string[] {
  return lost.filter(({ regional }) => regional).map(({ table }) => table);
}

type KeepRows = (plan: TablePlan, rows: readonly Row[]) => void;

/** The few records that every change must look at, as conditions in SQL. Each has a partial index. */
const selections = {
  pending: "json_type(record, '$.after') = 'null'",
  lost: "json_array_length(record, '$.lost') > 0",
  carried: "json_array_length(record, '$.carried') > 0",
  local: "json_array_length(record, '$.local') > 0",
};

/** Oldest first. */
function recordsWhere(db: Db, condition: string, ...values: string[]): [number, UndoRecord][] {
  const has = "SELECT 1 FROM pragma_table_info('patina_undo', 'main')";
  if (db.prepare(has).get() === undefined) return [];
  const select = db.prepare<string[], [number, string]>(
    `SELECT n, record FROM main.patina_undo
      WHERE n IN (SELECT n FROM main.patina_undo WHERE ${condition}) AND record IS NOT NULL ORDER BY n`,
  );
  return select
    .raw()
    .all(...values)
    .map(([n, text]) => [n, JSON.parse(text) as UndoRecord]);
}

/** The local tables that have saved rows in a database, oldest first. */
export function savedLocalTables(db: Db) {
  return recordsWhere(db, selections.local).flatMap(([n, record]) => {
    return (record.local ?? []).map((name, i) => {
      const was = record.before.find((one) => one.name === name) as Declared;
      return { record, was, copy: copyName(n, `local_${i}`) };
    });
  });
}

function copyName(n: unknown, part: number | string): string {
  return `patina_undone_${String(n)}_${part}`;
}

export class UndoRecords {
  readonly #engine: Engine;
  readonly #db: Db;

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#db = engine.db;
  }

  /** Whether this node has seen no schema change yet. */
  get isNew(): boolean {
    if (!isTable(this.#db, "patina_undo")) return true;
    return this.#db.prepare("SELECT 1 FROM patina_undo LIMIT 1").get() === undefined;
  }

  /** The changes that this node has seen, with or without a record. */
  seen(): ReadonlySet<string> {
    if (!isTable(this.#db, "patina_undo")) return new Set();
    return new Set(this.#db.prepare<[], string>("SELECT change FROM patina_undo").pluck().all());
  }

  /** Records a change as seen, without undo data. Call inside a transaction, like every method here that writes. */
  note(id: string): void {
    this.#createTable();
    this.#db.prepare("INSERT OR IGNORE INTO patina_undo (change) VALUES (?)").run(id);
  }

  /** Saves the undo data. Call before the change is applied. */
  keep(
    id: string,
    before: readonly Declared[],
    next: readonly Declared[],
    had: (tables: readonly string[]) => Had,
    isShared = false,
  ): void {
    this.discard(id);
    this.note(id);
    const changed = changedParts(before, next);
    const lost = lostBy(changed.before, changed.after);
    const heads = lost.some(({ rowsIn }) => rowsIn !== undefined) ? headsOf(this.#engine) : {};
    lost.forEach(({ table, keys, columns, rowsIn }, i) => {
      const names = [...keys, ...columns].map(quoteName).join(", ");
      const copy = this.#copyOf(id, i);
      // The copy's columns have no types, so that no value is converted.
      const generation = rowsIn === undefined ? "" : `, ${generationColumn} INTEGER DEFAULT 1`;
      this.#db.exec(`CREATE TABLE ${copy} (${names}${generation})`);
      for (const from of [table, asideNameOf(table)]) {
        if (!isTable(this.#db, from)) continue;
        this.#db.exec(`INSERT INTO ${copy} (${names}) SELECT ${names} FROM ${quoteName(from)}`);
      }
      const plan = this.#engine.byId.get(rowsIn ?? "");
      if (plan !== undefined) saveCausalLengths(this.#engine, { copy, keys, plan, heads });
    });
    const shrunk = shrunkLocalTables(before, next);
    if (isShared && lost.length + shrunk.length === 0) return;
    for (const [i, { kind, name }] of shrunk.entries())
      if (kind === "table") copyLocalTable(this.#db, name, this.#copyOf(id, `local_${i}`));
    const tables = droppedBy(replicatedIn(changed.before), replicatedIn(changed.after)).map(
      ({ table }) => table,
    );
    this.#write({
      id,
      before: before.map(({ kind, name, local, sql }) => ({ kind, name, local, sql })),
      after: null,
      lost,
      local: shrunk.map(({ name }) => name),
      ...(lost.length === 0 ? {} : { had: had(tables) }),
      isShared,
      heads,
    });
  }

  /** Skips the undo copy on a full disk: otherwise no table could be dropped to free space. Opens its own transaction. */
  keepUnlessDiskFull(keep: () => void, ids: readonly string[]): void {
    const engine = this.#engine;
    try {
      engine.inTransaction(keep);
    } catch (error) {
      if ((error as { readonly code?: unknown }).code !== "SQLITE_FULL") throw error;
      engine.inTransaction(() => {
        for (const id of ids) this.note(id);
      });
    }
  }

  /** Lists local tables as saved by a change, unless it has saved tables already. The caller fills their copies. */
  adoptLocal(id: string, tables: readonly Declared[]): void {
    const found = this.find(id);
    if (found !== undefined && found.before.length > 0) return;
    this.note(id);
    const before = tables.map(({ kind, name, local, sql }) => ({ kind, name, local, sql }));
    const local = tables.map(({ name }) => name);
    this.#write({ ...found, id, before, after: [], lost: [], local, isShared: true });
  }

  /** Saves late rows from the database that this node had before it was rebuilt. */
  adoptLate(id: string, part: DroppedPart, batches: Iterable<readonly LateRow[]>): void {
    this.note(id);
    const record = this.find(id) ?? { id, before: [], after: [], lost: [], isShared: true };
    const { carried = [] } = record;
    const into = this.#copyOf(id, `late_${record.lost.length + carried.length}`);
    for (const rows of batches) keepLateRows(this.#engine, into, rows);
    if (!isTable(this.#db, into)) return;
    const { table, columns, regional } = part;
    this.#write({ ...record, carried: [...carried, { table, columns, regional }] });
  }

  /** For `ApplyOptions.leaving`: saves this node's writes that the changing node lacked, and values that are converted. */
  rowKeeper(steps: readonly SchemaStep[], next: readonly SchemaSource[]): KeepRows {
    // Most changes rebuild and drop no table.
    let keep: KeepRows | undefined;
    return (plan, rows) => (keep ??= this.#rowKeeper(steps, next))(plan, rows);
  }

  #rowKeeper(steps: readonly SchemaStep[], next: readonly SchemaSource[]): KeepRows {
    const pending = this.pending();
    const record = pending.at(-1);
    if (record === undefined) return () => {};
    const split = splitSchema(next);
    const [were, are] = [record.before, split.ok ? split.objects : []].map(
      (objects) => new Map(replicatedIn(objects).map((table) => [idOf(table), table])),
    );
    const converted = this.#copyOf(record.id, "converted");
    const parts = pending.flatMap((saved) =>
      saved.lost.map((lost, i) => {
        const dropped = droppedIn(saved, lost);
        const maker = steps.find(({ drops }) => drops.some((one) => overlap(one, dropped)));
        return { ...dropped, into: this.#copyOf(saved.id, `late_${i}`), held: maker?.held ?? {} };
      }),
    );
    return (plan, rows) => {
      for (const { columns, into, held } of parts.filter(({ table }) => table === plan.id))
        keepLateRows(this.#engine, into, lateRowsIn(this.#engine, plan, rows, columns, held));
      const [was, is] = [were?.get(plan.id), are?.get(plan.id)];
      if (was && is) keepConverted(this.#engine, converted, was, plan, is, rows);
    };
  }

  /** Restores the values that a change of type converted. @param tables their definitions after the undo */
  convertBack(writer: CopyWriter, { id }: UndoRecord, tables: readonly TableSchema[]): void {
    restoreConverted(this.#engine, writer, this.#copyOf(id, "converted"), tables);
  }

  /** The name of the table that has the rows of a part of the record. */
  lostRows({ id, lost }: UndoRecord, part: Lost): string {
    return this.#copyOf(id, lost.indexOf(part));
  }

  /** The name of the table that has the record's converted values, if there are any. */
  convertedRows({ id }: UndoRecord): string {
    return this.#copyOf(id, "converted");
  }

  /** The parts that have late rows. @param records default: all */
  lateParts(records = this.#withLateRows()): LatePart[] {
    return records.flatMap((record) => {
      const { id: change, lost, carried = [] } = record;
      return [...lost, ...carried].flatMap(({ regional }, i) => {
        const savedIn = this.#copyOf(change, `late_${i}`);
        if (!isTable(this.#db, savedIn)) return [];
        const dropped = carried[i - lost.length] ?? droppedIn(record, lost[i] as Lost);
        return { ...dropped, regional, change, savedIn };
      });
    });
  }

  #withLateRows(): readonly UndoRecord[] {
    const carried = this.#where(selections.carried).filter(({ lost }) => lost.length === 0);
    return [...this.withLostRows(), ...carried];
  }

  /** Tells `local-tables.ts` where to keep a dropped virtual table, and which saved copies restore a local table or its columns. */
  localUndo(steps: readonly SchemaStep[]): LocalUndo {
    const newest = savedLocalTables(this.#db).toReversed();
    return {
      shelfFor: ({ name }) =>
        newest.find(({ record, was }) => record.after === null && was.name === name)?.copy,
      restores: (object, column) =>
        steps
          .flatMap(({ back }) => back)
          .some(
            ({ to, columns }) =>
              to === idOfTable(object) && columns.some(([, id]) => id === column),
          ),
      savedFor: (object, stored) => {
        const [wanted, there] = [declaredColumns(object), stored && declaredColumns(stored)];
        const found = newest.flatMap(({ record, was, copy }) => {
          if (was.kind !== object.kind || !isTable(this.#db, copy)) return [];
          const isUndone = steps.some(({ undoes }) => undoes === record.id);
          if (was.kind === "virtual")
            return isUndone && was.sql === object.sql ? [{ copy, columns: new Map() }] : [];
          const table = idOfTable(was);
          const columns = new Map<string, string>();
          let isNews = false;
          for (const [id, { name }] of declaredColumns(was)) {
            const back = restoredBy(steps, { table, columns: [id] });
            const now = back?.columnOf(id) ?? id;
            columns.set(now, name);
            isNews ||= back?.table === idOfTable(object) && wanted.has(now) && !there?.has(now);
          }
          return isNews ? [{ copy, columns }] : [];
        });
        return object.kind === "virtual" && stored !== undefined ? [] : found;
      },
    };
  }

  /** Keeps saved local values tied to their rows (`saved-local-rows.ts`). Call on opening, and after each schema change. */
  followLocalRows(steps: readonly SchemaStep[]): void {
    for (const { was, copy } of savedLocalTables(this.#db))
      followLocalRows(this.#db, steps, was, copy);
  }

  /**
   * Call when markers (stand-ins for overwritten versions) arrive for the region. If they replace versions that this node lacked
   * when it saved regional rows, it never saw those writes, so the record is flagged as possibly incomplete.
   */
  noteMarkers(ranges: readonly VersionRange[]): void {
    for (const record of this.withLostRows()) {
      const { had } = record;
      if (had === undefined || had.wasAway || regionalTables(record).length === 0) continue;
      if (ranges.some(({ actor, from }) => from <= (had.held[actor] ?? 0) + 1))
        this.#engine.inTransaction(() =>
          this.#write({ ...record, had: { ...had, wasAway: true } }),
        );
    }
  }

  /** Records the resulting schema for saved changes that have now been applied. */
  settle(pending: readonly UndoRecord[], now: readonly Declared[]): void {
    for (const record of pending) {
      // A table that was saved may be unchanged, if this node could not apply the change to it.
      const saved = [...record.lost.map(({ table }) => table), ...(record.local ?? [])];
      const changed = changedParts(record.before, now, saved);
      const after = changed.after.map(({ kind, name, local, sql }) => ({ kind, name, local, sql }));
      this.#write({ ...record, before: changed.before, after });
    }
  }

  all(): readonly UndoRecord[] {
    return this.#where("true");
  }

  ids(): readonly string[] {
    if (!isTable(this.#db, "patina_undo")) return [];
    const select = "SELECT change FROM patina_undo WHERE record IS NOT NULL ORDER BY n";
    return this.#db.prepare<[], string>(select).pluck().all();
  }

  find(id: string | undefined): UndoRecord | undefined {
    return id === undefined ? undefined : this.#where("change = ?", id)[0];
  }

  /** The records of changes that are not applied yet. */
  pending(): readonly UndoRecord[] {
    return this.#where(selections.pending);
  }

  /** The records of changes that dropped replicated tables or columns. */
  withLostRows(): readonly UndoRecord[] {
    return this.#where(selections.lost);
  }

  #where(condition: string, ...values: string[]): UndoRecord[] {
    return recordsWhere(this.#db, condition, ...values).map(([, record]) => record);
  }

  /** Frees the undo data of a change. */
  discard(id: string): void {
    const record = this.find(id);
    if (record === undefined) return;
    const local = (record.local ?? []).map((_, i) => `local_${i}`);
    for (const part of local) discardLocalRows(this.#db, this.#copyOf(id, part));
    const parts = ["converted", ...record.lost.keys(), ...local];
    for (const { savedIn } of this.lateParts([record])) this.#db.exec(`DROP TABLE ${savedIn}`);
    for (const part of parts) this.#db.exec(`DROP TABLE IF EXISTS ${this.#copyOf(id, part)}`);
    this.#db.prepare("UPDATE patina_undo SET record = NULL WHERE change = ?").run(id);
  }

  /** Empties the copies of regional tables, which mean nothing in the node's new region. */
  discardRegion(): void {
    for (const { regional, savedIn } of this.lateParts())
      if (regional) this.#db.exec(`DROP TABLE ${savedIn}`);
    for (const record of this.withLostRows()) {
      if (regionalTables(record).length === 0) continue;
      record.lost.forEach(({ regional }, i) => {
        if (regional) this.#db.exec(`DELETE FROM ${this.#copyOf(record.id, i)}`);
      });
      const emptied = { regional: false, isEmptied: true } as const;
      const lost = record.lost.map((one) => (one.regional ? { ...one, ...emptied } : one));
      this.#write({ ...record, lost });
    }
  }

  /** Frees the saved values of rows that were deleted since. Call before their tombstones may be purged. */
  discardDeleted(): void {
    for (const saved of this.savedColumns()) discardDeleted(this.#engine, saved);
  }

  /** Prepares columns saved earlier for the drop of their whole table. Opens its own transaction. @param tables the dropped ids */
  beforeDrop(tables: ReadonlySet<string>, steps: readonly SchemaStep[]): void {
    for (const saved of this.savedColumns()) {
      if (!tables.has(saved.plan.id)) continue;
      this.#engine.inTransaction(() => resetCausalLengths(this.#engine, saved, steps));
    }
  }

  /**
   * A table restored by an undo has a new id; updates the previous change's saved columns to use it. Opens its own
   * transaction.
   * @param id the change that would be undone next
   */
  followRestored(id: string | undefined): void {
    const { byId, plans } = this.#engine;
    const record = this.find(id);
    if (record === undefined) return;
    const lost = record.lost.map((one) => {
      const plan = plans.get(one.table);
      const isKnown = one.rowsIn === undefined || byId.has(one.rowsIn);
      const fits = plan?.rules.keyColumns.length === one.keys.length;
      return isKnown || plan === undefined || !fits ? one : { ...one, rowsIn: plan.id };
    });
    if (lost.some((one, i) => one !== record.lost[i]))
      this.#engine.inTransaction(() => this.#write({ ...record, lost }));
  }

  savedColumns(): Saved[] {
    return this.withLostRows().flatMap(({ id, lost, heads = {} }) =>
      lost.flatMap(({ keys, rowsIn }, i) => {
        const plan = this.#engine.byId.get(rowsIn ?? "");
        return plan === undefined ? [] : { copy: this.#copyOf(id, i), keys, plan, heads };
      }),
    );
  }

  /**
   * Copies back what a change dropped. Rows inserted since get the defaults.
   * @param parts the record's parts
   * @param steps the steps, including the undo
   * @param tables the table definitions after the undo
   */
  copyBack(
    writer: Pick<CopyWriter, "copy">,
    record: UndoRecord,
    parts: readonly Lost[],
    steps: readonly SchemaStep[],
    tables: readonly TableSchema[],
  ): MadeUp[] {
    const { id, before, lost } = record;
    const madeUp: MadeUp[] = [];
    for (const [i, one] of lost.entries()) {
      if (!parts.includes(one)) continue;
      const back = restoredBy(steps, droppedIn(record, one));
      // The undo of an earlier release does not record the new ids, but it restores the names.
      const table = tables.find((it) => (back ? idOf(it) === back.table : it.name === one.table));
      // The table has been dropped since.
      if (table === undefined) continue;
      const [was] = replicatedIn(before.filter(({ name }) => name === one.table)) as [TableSchema];
      const columns = was.columns.flatMap((column) => {
        const { name } = column;
        if (![...one.keys, ...one.columns].includes(name)) return [];
        const now = table.columns.find((it) =>
          back ? idOf(it) === back.columnOf(idOf(column)) : it.name === name,
        );
        return now === undefined ? [] : [{ name, id: idOf(now) }];
      });
      const hasGenerations = one.rowsIn !== undefined;
      const names = [
        ...columns.map(({ name }) => name),
        ...(hasGenerations ? [generationColumn] : []),
      ];
      const restored = new Set<string>();
      for (const rows of savedRows(this.#db, this.#copyOf(id, i), names)) {
        const changes = rows.flatMap(({ values: row }) => {
          const values = new Map(columns.map((column, at) => [column.id, row[at] as Value]));
          const generation = hasGenerations ? { causalLength: Number(row.at(-1)) } : newGeneration;
          return changeOf(table, values, generation) ?? [];
        });
        const live = placed(this.#engine, table, changes, (row, change) => {
          if (one.whole) return row === null ? change : insertInto(row, change);
          // Dropped columns are restored only in rows that still exist. An older record cannot tell rows that were
          // deleted and inserted again.
          if (row === null) return [];
          const had = generationsThatHad(row, change.causalLength, record.heads ?? {}, steps);
          return intoGenerations(change, hasGenerations ? had : generationsOf(row));
        });
        writer.copy(table, live);
        if (!one.whole) for (const { key } of live) restored.add(encodeKeyText(key));
      }
      if (one.whole) continue;
      const ids = columns.filter(({ name }) => one.columns.includes(name)).map((it) => it.id);
      madeUp.push(...fillRestored(this.#engine, writer, table, ids, restored));
    }
    return madeUp;
  }

  #copyOf(id: string, part: number | string): string {
    const n = this.#db.prepare("SELECT n FROM patina_undo WHERE change = ?").pluck().get(id);
    return copyName(n, part);
  }

  #createTable(): void {
    this.#db.exec(
      "CREATE TABLE IF NOT EXISTS patina_undo (n INTEGER PRIMARY KEY, change TEXT NOT NULL UNIQUE, record TEXT)",
    );
    for (const [name, condition] of Object.entries(selections))
      this.#db.exec(
        `CREATE INDEX IF NOT EXISTS patina_undo_${name} ON patina_undo (n) WHERE ${condition}`,
      );
  }

  #write(record: UndoRecord): void {
    this.#db
      .prepare("UPDATE patina_undo SET record = ? WHERE change = ?")
      .run(JSON.stringify(record), record.id);
  }
}

/** Fits each change to the stored row with its key. @param place gets that row, or null if the table does not exist yet */
function placed(
  engine: Engine,
  table: TableSchema,
  changes: readonly RowChange[],
  place: (row: Row | null, change: RowChange) => RowChange | RowChange[],
): RowChange[] {
  const plan = engine.byId.get(idOf(table));
  const keys = changes.map(({ key }) => key);
  const rows = plan === undefined ? [] : readRows(engine, plan, keys);
  return changes.flatMap((change, i) => place(rows[i] ?? null, change));
}

function lostBy(before: readonly Declared[], next: readonly Declared[]): Lost[] {
  const left = new Map(replicatedIn(next).map((table) => [idOf(table), table]));
  return replicatedIn(before).flatMap((table): Lost[] => {
    const to = left.get(idOf(table));
    const kept = new Set(to?.columns.map(idOf));
    const data = table.dataColumns.map((i) => table.columns[i] as TableSchema["columns"][number]);
    const columns = data.filter((column) => !kept.has(idOf(column))).map(({ name }) => name);
    const keys = table.keyColumns.map((i) => (table.columns[i] as { name: string }).name);
    const whole = to === undefined;
    if (!whole && columns.length === 0) return [];
    const regional = table.regional === true;
    return [
      {
        table: table.name,
        keys,
        columns,
        whole,
        regional,
        ...(whole ? {} : { rowsIn: idOf(table) }),
      },
    ];
  });
}
