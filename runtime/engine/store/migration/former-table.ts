/**
 * Keeps the rows of a table as they were when this node's schema change recreated ("rebuilt") it, with their merge state
 * (`late-rows.ts`). Late writes, which other nodes made before they had the change, are merged into them, and the resulting
 * changes are written to the successor table.
 */
import { decodeKey, keyText } from "../../../../core/crdt/key.ts";
import { Origin } from "../../../../core/crdt/origin.ts";
import { parseSchema } from "../../../../core/schema/parse-schema.ts";
import { exportRow, mergeRowState } from "../../../../core/crdt/row-exchange.ts";
import { Row } from "../../../../core/crdt/row.ts";
import type { SchemaStep, Successor } from "../../../../core/schema/schema-history.ts";
import type { SchemaRow } from "../../../../core/schema/schema-rows.ts";
import {
  putTogether,
  type TablePart,
  type TableText,
  takeApart,
} from "../../../../core/schema/schema-text.ts";
import { SchemaError } from "../../../../core/sql/sql-tokens.ts";
import { opOf } from "../../../../core/schema/schema-to-rows.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { StateSum } from "../../../../core/crdt/state-hash.ts";
import { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Op, RowState } from "../../../../core/node/store.ts";
import { isSameGeneration, nameOfGeneration } from "../../../../core/crdt/generation.ts";
import { generationsOf, slotOf, slotsOf } from "../../../../core/crdt/slots.ts";
import { includesInsert, type Versions } from "../../../../core/schema/schema-undo.ts";
import { decodeSlots, type SlotState } from "../../../../core/wire/row-state.ts";
import type { Generation } from "../../../../core/wire/changes.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { renamed, valuesOf } from "./copy-writer.ts";
import type { LateChange, Target } from "./late-writer.ts";
import { hasHad } from "./late-generations.ts";
import { strandedChanges } from "./stranded-rows.ts";

/**
 * The queue of late rows to send to the node that made a schema change. `change` is the change's id, and `id` the old table's.
 * `life` is the row's causal length, negated if `LateState.hadUnnamed` is true.
 */
export const lateTable =
  "CREATE TABLE IF NOT EXISTS patina_late (n INTEGER PRIMARY KEY, change TEXT NOT NULL, id TEXT NOT NULL, key BLOB NOT NULL, life INTEGER NOT NULL, cells BLOB NOT NULL)";

/** A late row as it is sent. */
export interface LateState extends RowState {
  /** For a row inserted by an earlier release, which recorded no inserting version: whether the changing node had received it. */
  readonly hadUnnamed: boolean;
}

export interface MergedRow extends LateChange {
  /** Saves the merged row, so that it no longer counts as late. Call inside a transaction, once it is copied. */
  readonly keep: () => void;
}

interface SavedRow {
  readonly life: number;
  readonly cells: Uint8Array;
  /** JSON: the result of `versionsOf`. Null once late writes have been merged into the row. */
  readonly versions: string | null;
}

export class FormerTable {
  readonly #engine: Engine;
  readonly #n: number;
  readonly #change: string;
  readonly #sql: string;
  readonly #rules: TableRules;

  private constructor(engine: Engine, n: number, change: string, sql: string) {
    this.#engine = engine;
    this.#n = n;
    this.#change = change;
    this.#sql = sql;
    this.#rules = rulesOf(sql);
  }

  /** Saves rows of the old table, in the transaction that removes them. */
  static keep(engine: Engine, { id }: SchemaStep, plan: TablePlan, rows: readonly Row[]): void {
    const { db } = engine;
    const sql = db.prepare("SELECT sql FROM patina_object WHERE n = ?").pluck().get(plan.n);
    const n = create(db, { change: id, id: plan.id, sql: sql as string, done: "[]" });
    const insert = db.prepare(`INSERT OR IGNORE INTO patina_former_${n} VALUES (?, ?, ?, ?)`);
    for (const row of rows) {
      const { key, causalLength, cells } = exportRow(plan.rules, row);
      insert.run(key, causalLength, cells, JSON.stringify(versionsOf(plan.rules, row, null)));
    }
  }

  /** When the node's database is replaced by a peer's snapshot, copies the former tables from the old database into the new one. */
  static carry({ db: from }: Engine, { db }: Engine): void {
    if (!isTable(from, "patina_former")) return;
    const all = from.prepare<[], Entry & { readonly n: number }>("SELECT * FROM patina_former");
    for (const { n, ...entry } of all.all()) {
      const insert = db.prepare(
        `INSERT INTO patina_former_${create(db, entry)} VALUES (?, ?, ?, ?)`,
      );
      for (const row of from.prepare(`SELECT * FROM patina_former_${n}`).raw().iterate())
        insert.run(row);
    }
  }

  /** Finds the saved copy of table `id`. Null if this node did not recreate that table in this change, or did so too long ago. */
  static find(engine: Engine, change: string, id: string): FormerTable | null {
    const { db } = engine;
    const n = isTable(db, "patina_former") ? numberOf(db, change, id) : null;
    if (n === null) return null;
    const sql = db.prepare("SELECT sql FROM patina_former WHERE n = ?").pluck().get(n) as string;
    return new FormerTable(engine, n, change, sql);
  }

  /**
   * A placeholder for a former table that this node never had. It has no rows, so only `targetIn` and `strandedIn`
   * work.
   */
  static standIn(engine: Engine, change: string, sql: string): FormerTable {
    return new FormerTable(engine, 0, change, sql);
  }

  static all(engine: Engine): FormerTable[] {
    const all = engine.db.prepare("SELECT n, change, sql FROM patina_former").raw().all();
    return (all as [number, string, string][]).map((row) => new FormerTable(engine, ...row));
  }

  /** Deletes the saved former tables of all schema changes except these. */
  static discardBut({ db }: Engine, changes: ReadonlySet<string>): void {
    if (!isTable(db, "patina_former")) return;
    const all = db.prepare("SELECT n, change FROM patina_former").all() as {
      readonly n: number;
      readonly change: string;
    }[];
    for (const { n, change } of all) {
      if (changes.has(change)) continue;
      db.exec(`DROP TABLE IF EXISTS patina_former_${n}`);
      db.prepare("DELETE FROM patina_former WHERE n = ?").run(n);
    }
  }

  /** Where the rows belong now. Null if the successor was dropped too, so that late writes are discarded. */
  targetIn(steps: readonly SchemaStep[]): Target | null {
    const { id, schema } = this.#rules;
    const names = new Map(schema.columns.map((column) => [idOf(column), idOf(column)]));
    const from = steps.findIndex((step) => step.id === this.#change);
    const later = from < 0 ? [] : steps.slice(from).flatMap(({ anew }) => anew);
    let now = id;
    const successors: string[] = [];
    for (const successor of later) {
      if (successor.from !== now) continue;
      if (successor.to !== now) successors.push(successor.to);
      now = successor.to;
      follow(names, successor);
    }
    const plan = this.#engine.byId.get(now);
    if (plan === undefined) return null;
    const present = new Set(plan.schema.columns.map(idOf));
    const keys = this.#rules.keyColumns.map(idOf);
    // If only columns were rebuilt, the table's other columns replicate as usual.
    const columns = new Map(
      [...names].filter(
        ([was, is]) => present.has(is) && (now !== id || keys.includes(was) || was !== is),
      ),
    );
    const formerKey = keys.flatMap((key) => columns.get(key) ?? []);
    const own = this.#successorIn(steps);
    const isShared = this.#rivalsIn(steps).some(({ anew }) =>
      anew.some(({ to }) => to === own?.to),
    );
    return { plan, columns, formerKey, successors, isShared };
  }

  /** Merges late rows into the saved ones, in memory. @param states rows as another node wrote them. */
  merged(
    states: readonly LateState[],
    { columns }: Target,
    steps: readonly SchemaStep[],
  ): MergedRow[] {
    const rivals = this.#rivalsIn(steps);
    const valuesIn = (row: Row) =>
      row.alive ? renamed(valuesOf(this.#rules, row), columns) : null;
    const { held = {}, ahead = {} } = steps.find(({ id }) => id === this.#change) ?? {};
    const heads = { ...held, ...ahead };
    return states.map((state) => {
      const { row, isMerged } = this.#read(state.key);
      const [before, generations] = [valuesIn(row), generationsOf(row).map(nameOfGeneration)];
      const isNews = this.#merge(row, state, (one, slot) => !isPurged(one, slot, held, state));
      const isReborn = !generationsOf(row).some((generation) =>
        generations.some((one) => isSameGeneration(one, generation)),
      );
      // If a full disk delayed the change here, the table has generations that began after its rows were copied.
      const isOld = (generation: Generation) =>
        generation.inserter === undefined || includesInsert(heads, generation);
      return {
        before,
        after: valuesIn(row),
        isReborn,
        wasCopied: isMerged || generations.some(isOld),
        keep: () => {
          // A row whose tombstone was purged before the change has no state to keep.
          if (slotsOf(row).length > 0) this.#write(row, isNews ? rivals : []);
        },
      };
    });
  }

  /**
   * The changes that late rows make, computed without the saved rows.
   * @param sender includes the actors under which the sender wrote the late rows
   */
  strandedIn(
    states: readonly LateState[],
    target: Target,
    sender: readonly string[],
    held: Versions,
  ): MergedRow[] {
    const rows = states.map((state) => {
      const row = this.#blank(state.key);
      this.#merge(row, state);
      return {
        row,
        wasHad: generationsOf(row).every((generation) => wasHad(generation, held, state)),
      };
    });
    const changes = strandedChanges(this.#engine, target, this.#rules, rows, sender);
    return changes.map((change) => ({ ...change, keep: () => {} }));
  }

  /**
   * Another node may have rebuilt the same table concurrently. For that change, this node's rows are late rows like any
   * other node's. They are queued in `patina_late`, once. Call inside a transaction.
   */
  queueForRivals(steps: readonly SchemaStep[]): void {
    const { db } = this.#engine;
    const mark = db.prepare(
      "UPDATE patina_former SET done = json_insert(done, '$[#]', :change) WHERE n = :n AND :change NOT IN (SELECT value FROM json_each(done))",
    );
    for (const { id: change, held } of this.#rivalsIn(steps)) {
      if (mark.run({ change, n: this.#n }).changes === 0) continue;
      db.prepare(
        `INSERT INTO patina_late (change, id, key, life, cells)
         SELECT ?, ?, former.key, life, cells FROM patina_former_${this.#n} AS former
         WHERE versions IS NULL OR EXISTS (
           SELECT 1 FROM json_each(versions) AS one WHERE one.value > coalesce(json_extract(?, one.fullkey), 0))`,
      ).run(change, this.#rules.id, JSON.stringify(held));
    }
  }

  /**
   * Other nodes may have added or renamed columns before they learned that the table was rebuilt.
   * @returns the ops that do the same to its successor, and a callback that records this as done; null if there is
   *   nothing to do
   */
  lateColumns(
    rows: readonly SchemaRow[],
    steps: readonly SchemaStep[],
  ): { ops: Op[]; keep: () => void } | null {
    const own = this.#successorIn(steps);
    if (own === undefined || own.from === own.to) return null;
    const columnsOf = (table: string) =>
      rows.filter(({ kind, owner }) => kind === "column" && owner === table);
    const now = new Map(columnsOf(own.to).map((row) => [row.id, row]));
    const lastPlace = Math.max(...[...now.values()].map(({ place }) => place));
    const text = takeApart(this.#sql);
    const added: TablePart[] = [];
    const { db } = this.#engine;
    const done = JSON.parse(
      db.prepare("SELECT done FROM patina_former WHERE n = ?").pluck().get(this.#n) as string,
    ) as string[];
    const ops = columnsOf(own.from).flatMap((row) => {
      const had = text.parts.find(({ column, was }) => (was ?? column) === row.id);
      const id = new Map(own.columns).get(row.id) ?? adoptedId(own.from, row.id);
      const next = now.get(id);
      if (row.gone) return [];
      if (had === undefined) {
        const part = { column: adoptedId(own.from, row.id), was: row.id, sql: row.sql };
        if (!isValid({ ...text, parts: [...added, part, ...text.parts] })) return [];
        added.push(part);
        const adopted = { ...row, owner: own.to, id, place: lastPlace + row.place };
        return next === undefined ? [opOf(adopted, next)] : [];
      }
      const rename = `${row.id} is ${row.name}`;
      if (row.name === had.column || next?.name !== had.column || done.includes(rename)) return [];
      done.push(rename);
      return [opOf({ ...next, name: row.name }, next)];
    });
    if (ops.length + added.length === 0) return null;
    const sql = putTogether({ ...text, parts: [...added, ...text.parts] });
    const update = db.prepare("UPDATE patina_former SET sql = ?, done = ? WHERE n = ?");
    return { ops, keep: () => void update.run(sql, JSON.stringify(done), this.#n) };
  }

  #successorIn(steps: readonly SchemaStep[]): Successor | undefined {
    return steps
      .find(({ id }) => id === this.#change)
      ?.anew.find(({ from }) => from === this.#rules.id);
  }

  /** Finds the "rivals": concurrent schema changes that recreated the same table, or one of the same columns. */
  #rivalsIn(steps: readonly SchemaStep[]): SchemaStep[] {
    const own = new Map(this.#successorIn(steps)?.columns);
    const isRival = ({ from, columns }: Successor): boolean =>
      from === this.#rules.id && columns.some(([column]) => own.has(column));
    return steps.filter(({ id, anew }) => id !== this.#change && anew.some(isRival));
  }

  #blank(key: Uint8Array): Row {
    return new Row(this.#rules, keyText(key), decodeKey(key, this.#rules.keyAffinities) ?? []);
  }

  /** @returns also whether it has been copied as a late row since */
  #read(key: Uint8Array): { readonly row: Row; readonly isMerged: boolean } {
    const found = this.#engine.db
      .prepare<[Uint8Array], SavedRow>(
        `SELECT life, cells, versions FROM patina_former_${this.#n} WHERE key = ?`,
      )
      .get(key);
    const row = this.#blank(key);
    if (found === undefined) return { row, isMerged: false };
    const { life: causalLength, cells } = found;
    this.#merge(row, { table: this.#rules.id, key, causalLength, cells });
    return { row, isMerged: found.versions === null };
  }

  #merge(row: Row, state: RowState, admits?: (row: Row, slot: SlotState) => boolean): boolean {
    const rules = this.#rules;
    // The node that wrote the row may have had extra columns from its own schema files.
    const cells = decodeSlots(state).flatMap((slot) => slot.cells);
    rules.gone = new Set(
      cells.flatMap(({ column }) => (rules.position(column) === undefined ? [column] : [])),
    );
    const originOf = ({ actor, hlc }: { actor: Origin["actor"]; hlc: Origin["hlc"] }): Origin =>
      new Origin(actor, hlc, 0);
    return mergeRowState(rules, state, () => row, originOf, new StateSum(), admits);
  }

  /** @param rivals concurrent changes whose actors also get the row; otherwise they could later copy an older state */
  #write(row: Row, rivals: readonly SchemaStep[]): void {
    const { key, causalLength, cells } = exportRow(this.#rules, row);
    this.#engine.db
      .prepare(`INSERT OR REPLACE INTO patina_former_${this.#n} VALUES (?, ?, ?, NULL)`)
      .run(key, causalLength, cells);
    for (const rival of rivals) queueLate(this.#engine, rival, this.#rules, row);
  }
}

/** The rows with writes by `actors` that the schema change did not see. Null if the change recreates nothing of this table. */
export function lateRowsFor(
  { anew, held }: SchemaStep,
  rules: TableRules,
  rows: readonly Row[],
  actors: readonly string[],
): Row[] | null {
  const successor = anew.find(({ from }) => from === rules.id);
  if (successor === undefined) return null;
  const ids = successor.columns.map(([id]) => id);
  const only = successor.to === rules.id ? new Set(ids) : null;
  // Those columns were already rebuilt earlier.
  if (only !== null && ids.every((id) => rules.position(id) === undefined)) return null;
  return rows.filter((row) => {
    const versions = versionsOf(rules, row, only);
    return actors.some((actor) => (versions[actor] ?? 0) > (held[actor] ?? 0));
  });
}

/** Queues the row to be sent to the node that made that change. */
export function queueLate(
  engine: Engine,
  { id: change, held }: SchemaStep,
  rules: TableRules,
  row: Row,
): void {
  const { table, key, causalLength, cells } = exportRow(rules, row);
  const unnamed = slotOf(row, undefined);
  const hadUnnamed = unnamed?.alive === true && hasHad(engine, held, unnamed);
  engine.statements
    .get("INSERT INTO patina_late (change, id, key, life, cells) VALUES (?, ?, ?, ?, ?)")
    .run(change, table, key, hadUnnamed ? -causalLength : causalLength, cells);
}

/** Whether the saved row lacks a generation that the change's maker has had. Its tombstone had then been purged (CT23). */
function isPurged(saved: Row, slot: SlotState, held: Versions, state: LateState): boolean {
  const length = slotOf(saved, slot.inserter)?.causalLength ?? 0;
  return slot.causalLength % 2 === 1 && length < slot.causalLength && wasHad(slot, held, state);
}

function wasHad(generation: Generation, held: Versions, { hadUnnamed }: LateState): boolean {
  return generation.inserter === undefined ? hadUnnamed : includesInsert(held, generation);
}

/** A row of `patina_former`. */
interface Entry {
  readonly change: string;
  readonly id: string;
  readonly sql: string;
  /** JSON: steps that must happen only once, which are sending rows to a concurrent change, and carrying over new names. */
  readonly done: string;
}

/** Creates a former table, unless it exists. @returns its number */
function create(db: Db, entry: Entry): number {
  db.exec(
    "CREATE TABLE IF NOT EXISTS patina_former (n INTEGER PRIMARY KEY, change TEXT NOT NULL, id TEXT NOT NULL, sql TEXT NOT NULL, done TEXT NOT NULL DEFAULT '[]', UNIQUE (change, id))",
  );
  db.prepare("INSERT OR IGNORE INTO patina_former VALUES (NULL, :change, :id, :sql, :done)").run(
    entry,
  );
  const n = numberOf(db, entry.change, entry.id) as number;
  db.exec(
    `CREATE TABLE IF NOT EXISTS patina_former_${n} (key BLOB PRIMARY KEY, life INTEGER NOT NULL, cells BLOB NOT NULL, versions TEXT) WITHOUT ROWID`,
  );
  return n;
}

function numberOf(db: Db, change: string, id: string): number | null {
  const find = "SELECT n FROM patina_former WHERE change = ? AND id = ?";
  return (db.prepare(find).pluck().get(change, id) as number | undefined) ?? null;
}

/** A peer may have written any text as a column's definition. */
function isValid(table: TableText): boolean {
  try {
    return parseSchema([putTogether(table)]).ok;
  } catch (error) {
    if (error instanceof SchemaError) return false;
    throw error;
  }
}

function rulesOf(sql: string): TableRules {
  const parsed = parseSchema([sql]);
  if (!parsed.ok)
    throw new Error(`could not parse the stored definition of a former table: ${parsed.error}`);
  const rules = new TableRules(parsed.tables[0] as TableSchema);
  rules.isCommon = true;
  return rules;
}

function follow(names: Map<string, string>, { from, to, columns }: Successor): void {
  const next = new Map(columns);
  for (const [was, is] of names)
    names.set(was, next.get(is) ?? (from === to ? is : adoptedId(from, is)));
}

/** The id, in the successor, of a column that another node added to the old table before it learned of the rebuild. */
function adoptedId(predecessor: string, column: string): string {
  return `${column}~${predecessor}`;
}

/** The latest version of each actor that contributed to the row. @param columns only these; null: all */
function versionsOf(
  rules: TableRules,
  row: Row,
  columns: ReadonlySet<string> | null,
): Record<string, number> {
  const versions: Record<string, number> = {};
  const add = (origin: Origin | null): void => {
    if (origin !== null)
      versions[origin.actor] = Math.max(versions[origin.actor] ?? 0, origin.version);
  };
  for (const slot of slotsOf(row)) {
    if (columns === null) add(slot.sentinel);
    rules.dataColumns.forEach((column, i) => {
      if (columns !== null && !columns.has(idOf(column))) return;
      add(slot.origins[i] ?? null);
      for (const { origin } of slot.counters?.[i]?.tallies ?? []) add(origin);
    });
  }
  return versions;
}
