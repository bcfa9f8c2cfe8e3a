/**
 * Carries late writes over to a recreated table. A table that gets a new key, or a column that gets a new merge policy, is
 * recreated and filled by the node that made the change: the maker. That copy lacks the late writes: those that other nodes made
 * before they received the change. So the maker keeps the old rows with their merge state. When another node applies the change,
 * it puts the rows that it wrote and the maker lacked into the cluster's schema table. The maker merges them into the rows it
 * kept, and copies the result to the new table, or to that table's successor.
 */
import * as v from "valibot";
import type { Row } from "../../../../core/crdt/row.ts";
import { type SchemaStep, stepsIn } from "../../../../core/schema/schema-history.ts";
import { lateKind, type SchemaRow, schemaTable } from "../../../../core/schema/schema-rows.ts";
import { realValue } from "../../../../core/crdt/value.ts";
import type { Chunk, CommitOutcome, Op, RowState } from "../../../../core/node/store.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import { typedSchemaTable } from "../schema/cluster-sources.ts";
import type { Engine } from "../database/engine.ts";
import { CopyWriter } from "./copy-writer.ts";
import { lateActors } from "./late-generations.ts";
import {
  FormerTable,
  lateRowsFor,
  type LateState,
  lateTable,
  type MergedRow,
  queueLate,
} from "./former-table.ts";
import { type LateChange, LateWriter, type Target } from "./late-writer.ts";
import { formerDefinition } from "./stranded-rows.ts";
import { quarantinedVersions } from "../merge/quarantine.ts";
import { undoKeptMs } from "./schema-undo.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { RowChange } from "../../../../core/wire/changes.ts";
import { encodeKeyText, keyText } from "../../../../core/crdt/key.ts";
import { addLeftOut } from "../database/left-out-table.ts";
import type { LeftOut, NamedValues } from "../../../../core/node/left-out.ts";
import { type ColumnSchema, idOf } from "../../../../core/crdt/schema.ts";

/** The store's write operations that `LateRows` needs. */
export interface LateStore {
  /** Commits rows of the cluster's schema, runs `also` in the same transaction, and then applies the rows. */
  commit(wallMs: number, ops: readonly Op[], also: () => void): CommitOutcome;
  /** Stores what a `CopyWriter` has written. */
  copy(wallMs: number, chunks: readonly Chunk[]): CommitOutcome;
}

/**
 * Each row's key, causal length and cells, with bytes in base64, as stored in the schema table. Nodes of 0.6.0 neither
 * write nor read the last item, which is `LateState.hadUnnamed`.
 */
const packedForm = v.array(
  v.tuple([v.string(), v.pipe(v.number(), v.integer()), v.string(), v.optional(v.boolean())]),
);
type Packed = v.InferOutput<typeof packedForm>;

/** For each actor, the version up to which this node has applied everything. */
export function heldWhole(engine: Engine): Record<string, number> {
  const held: Record<string, number> = {};
  for (const { actor, complete } of engine.actors.logs) if (complete > 0) held[actor] = complete;
  for (const { actor, version } of quarantinedVersions(engine))
    held[actor] = Math.min(held[actor] ?? 0, version - 1);
  return held;
}

/** Keeps rows from being sent to the node that rebuilt their table. */
export function withholdLateRows({ db }: Engine, rows: readonly RowChange[]): void {
  if (rows.length === 0 || !isTable(db, "patina_late")) return;
  const names = new Set(rows.map(({ table, key }) => `${table} ${encodeKeyText(key)}`));
  const queued = db.prepare("SELECT n, id, key FROM patina_late").raw().all();
  const remove = db.prepare("DELETE FROM patina_late WHERE n = ?");
  for (const [n, table, key] of queued as [number, string, Uint8Array][])
    if (names.has(`${table} ${keyText(key)}`)) remove.run(n);
}

export class LateRows {
  readonly #engine: Engine;
  readonly #store: LateStore;
  #mayCarry = true;
  /** Log messages about what was carried over since the last `takeTold`. */
  #messages: string[] = [];

  constructor(engine: Engine, store: LateStore) {
    this.#engine = engine;
    this.#store = store;
  }

  /** Call when rows of the cluster's schema have changed, since late rows arrive as such rows. */
  wake(): void {
    this.#mayCarry = true;
  }

  /** Whether a schema change recreates this table or its columns, so that `take` needs its rows. */
  takes(steps: readonly SchemaStep[], { rules }: TablePlan): boolean {
    return steps.some((step) => lateRowsFor(step, rules, [], []) !== null);
  }

  /** Receives the rows of an old table, in the transaction that removes it. @param steps all changes so far */
  take(steps: readonly SchemaStep[], plan: TablePlan, rows: readonly Row[]): void {
    const { db, identity } = this.#engine;
    for (const step of steps) {
      // The node that made the change has late rows too, if a full disk kept it from applying the change at once.
      const late = lateRowsFor(step, plan.rules, rows, lateActors(this.#engine, step.held));
      if (late === null) continue;
      db.exec(lateTable);
      if (step.id.startsWith(identity.actor)) FormerTable.keep(this.#engine, step, plan, rows);
      for (const row of late) queueLate(this.#engine, step, plan.rules, row);
    }
  }

  /**
   * Sends late rows to the nodes that rebuilt their tables, and merges those sent to this node. Call between
   * transactions.
   */
  *carry(wallMs: number, rows: () => readonly SchemaRow[]): Generator<CommitOutcome> {
    if (!this.#mayCarry) return;
    this.#mayCarry = false;
    const isMaker = isTable(this.#engine.db, "patina_former");
    const handOver = this.#handOver(wallMs, rows);
    const jobs = isMaker
      ? [this.#followOthers(wallMs, rows()), handOver, this.#takeOver(wallMs, stepsIn(rows()))]
      : [handOver];
    for (const job of jobs) {
      for (const outcome of job) {
        if (outcome.type === "failed") {
          // The disk may be full; retries after the next command.
          this.#mayCarry = true;
          return;
        }
        yield outcome;
      }
    }
  }

  get mayCarry(): boolean {
    return this.#mayCarry;
  }

  /** Handles schema changes that other nodes made to a table before they learned that it was rebuilt here. */
  *#followOthers(wallMs: number, rows: readonly SchemaRow[]): Generator<CommitOutcome> {
    const steps = stepsIn(rows);
    for (const former of FormerTable.all(this.#engine)) {
      this.#engine.inTransaction(() => former.queueForRivals(steps));
      const late = former.lateColumns(rows, steps);
      if (late !== null) yield this.#store.commit(wallMs, late.ops, late.keep);
    }
  }

  /** Sends the rows queued in `patina_late` to the maker, by writing each batch as one row of the replicated schema table. */
  *#handOver(wallMs: number, rows: () => readonly SchemaRow[]): Generator<CommitOutcome> {
    const { db, identity } = this.#engine;
    if (!isTable(db, "patina_late")) return;
    const next = db.prepare(
      `SELECT n, change, id, key, life, cells FROM patina_late WHERE (change, id) = (SELECT change, id FROM patina_late ORDER BY n LIMIT 1) ORDER BY n LIMIT ${this.#engine.thresholds.lateRows}`,
    );
    for (;;) {
      const found = next.all() as (Omit<RowState, "table" | "causalLength"> & {
        readonly n: number;
        readonly change: string;
        readonly id: string;
        readonly life: number;
      })[];
      const [first] = found;
      if (first === undefined) return;
      let bytes = 0;
      const taken = found.filter(({ key, cells }, i) => {
        bytes += key.length + cells.length;
        return i === 0 || bytes <= this.#engine.thresholds.lateBytes;
      });
      const packed: Packed = taken.map(({ key, life: generation, cells }) => [
        toText(key),
        Math.abs(generation),
        toText(cells),
        generation < 0,
      ]);
      // A node that adopts the rows must know under which other actors this node has written them.
      const held = stepsIn(rows()).find(({ id }) => id === first.change)?.held ?? {};
      const earlier = lateActors(this.#engine, held).filter((actor) => actor !== identity.actor);
      const id = [identity.actor, this.#engine.own.head + 1, ...earlier].join("/");
      const key = { kind: lateKind, owner: first.change, id };
      const told = { name: first.id, sql: JSON.stringify(packed), place: realValue(taken.length) };
      const remove = db.prepare("DELETE FROM patina_late WHERE n = ?");
      yield this.#store.commit(wallMs, [["insert", schemaTable, { ...key, ...told }]], () => {
        for (const { n } of taken) remove.run(n);
      });
      this.#messages.push(
        `${first.id}: sent ${countRows(taken.length)} written here under the old primary key to the node that changed the key`,
      );
    }
  }

  /** On the maker: merges the batches that other nodes have sent into the kept old rows, and copies the result to the new table. */
  *#takeOver(wallMs: number, steps: readonly SchemaStep[]): Generator<CommitOutcome> {
    const waiting = waitingRows(this.#engine);
    const own = waiting.filter(({ id }) => id.startsWith(this.#engine.identity.actor));
    for (const batch of waiting) {
      const former = FormerTable.find(this.#engine, batch.owner, batch.name);
      if (former === null) continue;
      const successor = former.targetIn(steps);
      // Another node has recreated the table again, and has yet to copy rows from here. They would seem to be deleted.
      if (own.some(({ name }) => successor?.successors.slice(0, -1).includes(name))) continue;
      yield* this.#copyBatch(wallMs, batch, successor, (states, target) =>
        former.merged(states, target, steps),
      );
    }
  }

  /**
   * Takes over late rows that wait for a node that is gone (`stranded-rows.ts`). The caller must stop at the first
   * failure.
   */
  *adopt(wallMs: number, rows: readonly SchemaRow[]): Generator<CommitOutcome> {
    const engine = this.#engine;
    if (!engine.plans.has(schemaTable)) return;
    const steps = stepsIn(rows);
    for (const batch of waitingRows(engine)) {
      const { owner, id, name } = batch;
      const sql = formerDefinition(rows, name);
      const step = steps.find((one) => one.id === owner);
      // Skip the rows if the change has not arrived yet, or if this node made it and so merges them itself.
      if (sql === null || step === undefined) continue;
      if (FormerTable.find(engine, owner, name) !== null) continue;
      const former = FormerTable.standIn(engine, owner, sql);
      engine.flushNow();
      yield* this.#copyBatch(wallMs, batch, former.targetIn(steps), (states, target) =>
        former.strandedIn(states, target, id.split("/"), step.held),
      );
    }
  }

  /** Copies what a batch changes to its target, if there is one, and marks the batch as done. */
  *#copyBatch(
    wallMs: number,
    { owner, id, name, sql }: WaitingRow,
    target: Target | null,
    merge: (states: readonly LateState[], target: Target) => readonly MergedRow[],
  ): Generator<CommitOutcome> {
    const done: Op = ["update", schemaTable, { kind: lateKind, owner, id }, { sql: "", gone: 1 }];
    if (target === null) {
      yield this.#store.commit(wallMs, [done], () => {});
      return;
    }
    let merged: readonly MergedRow[];
    try {
      const states = v.parse(packedForm, JSON.parse(sql)).map(
        ([key, causalLength, cells, hadUnnamed = false]): LateState => ({
          table: name,
          key: fromText(key),
          causalLength,
          cells: fromText(cells),
          hadUnnamed,
        }),
      );
      merged = merge(states, target);
    } catch (error) {
      if (!(error instanceof SyntaxError || error instanceof WireError || v.isValiError(error)))
        throw error;
      this.#messages.push(
        `${name}: skipped the invalid late rows ${id}; they stay in ${schemaTable}`,
      );
      const skip: Op = ["update", schemaTable, { kind: lateKind, owner, id }, { gone: 1 }];
      yield this.#store.commit(wallMs, [skip], () => {});
      return;
    }
    const late = new LateWriter(this.#engine, target);
    const left = new Set(late.writeAll(merged));
    const copies = new CopyWriter(this.#engine, wallMs);
    copies.copy(target.plan.schema, late.changes);
    // A crash between these two steps only writes the same values again.
    yield this.#store.copy(wallMs, copies.chunks);
    yield this.#store.commit(wallMs, [done], () => {
      for (const row of merged) if (!left.has(row)) row.keep();
      const entries = [...left].map((row) => leftOutOf(target, row, wallMs));
      addLeftOut(this.#engine.statements, entries);
    });
    const lacking =
      left.size === 0
        ? ""
        : `; ${left.size} left out because the new key is NULL or already in use`;
    this.#messages.push(
      `${target.plan.schema.name}: adopted ${countRows(merged.length - left.size)} that another node had written before it received the change${lacking}`,
    );
  }

  takeTold(): readonly string[] {
    const told = this.#messages;
    if (told.length > 0) this.#messages = [];
    return told;
  }

  /** Describes the late rows that wait for the node that rebuilt their table, one line per table. */
  waiting(): readonly string[] {
    if (!this.#engine.plans.has(schemaTable)) return [];
    const counts = new Map<string, number>();
    for (const { name, place } of waitingRows(this.#engine))
      counts.set(name, (counts.get(name) ?? 0) + place);
    return [...counts].map(([table, count]) => {
      return `${table}: ${countRows(count)} written under the old primary key, waiting to be adopted by the node that changed the key; if that node or its database is permanently lost, run patina schema adopt`;
    });
  }

  /** Frees the former tables that are too old to accept late writes. */
  discardOld(wallMs: number, steps: () => readonly SchemaStep[]): void {
    const engine = this.#engine;
    if (!isTable(engine.db, "patina_former")) return;
    const young = steps().filter(({ atMs }) => wallMs - atMs <= undoKeptMs);
    engine.inTransaction(() => FormerTable.discardBut(engine, new Set(young.map(({ id }) => id))));
  }
}

/** A batch of late rows in the schema table: `owner` is the change, `name` the old table, `sql` the rows, `place` their count. */
interface WaitingRow {
  readonly owner: string;
  readonly id: string;
  readonly name: string;
  readonly sql: string;
  readonly place: number;
}

function waitingRows({ db }: Engine): readonly WaitingRow[] {
  const all = `SELECT owner, id, name, sql, place FROM ${typedSchemaTable} WHERE kind = ? AND name IS NOT NULL AND sql <> '' AND NOT gone ORDER BY owner, id`;
  return db.prepare(all).all(lateKind) as WaitingRow[];
}

/** The entry for a late row whose new key is NULL or taken. */
function leftOutOf({ plan }: Target, { after }: LateChange, wallMs: number): LeftOut {
  const valuesOf = (columns: readonly ColumnSchema[]): NamedValues =>
    new Map(columns.map((column) => [column.name, after?.get(idOf(column)) ?? null]));
  const values = valuesOf(plan.rules.dataColumns);
  return {
    table: plan.schema.name,
    key: valuesOf(plan.rules.keyColumns),
    action: "write",
    values,
    row: values,
    reason: "not converted",
    writtenMs: wallMs,
  };
}

function countRows(count: number): string {
  return `${count} ${count === 1 ? "row" : "rows"}`;
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}

function fromText(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "base64"));
}
