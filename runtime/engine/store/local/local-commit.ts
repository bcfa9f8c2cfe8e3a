/**
 * Turns a local transaction's changes into a version, within that transaction: their net effect is timestamped, merged into each
 * row's clock (its CRDT metadata, a `ClockCell`), encoded and logged. It works row by row, so a large transaction needs little
 * memory beyond its captured changes. Most rows take fast paths with the same result. A "plan" is a table's descriptor.
 */
import { assert } from "../../../../core/base/assert.ts";
import { emptyList } from "../../../../core/base/arrays.ts";
import { compareHlc, type Hlc } from "../../../../core/clock/hlc.ts";
import { mergeChange } from "../../../../core/crdt/merge.ts";
import { netChange } from "../../../../core/crdt/net-change.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import {
  addWholeRow,
  removeRow,
  removeWholeRow,
  replaceCell,
} from "../../../../core/crdt/whole-row.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { isClosed, leavingRegion, mixedWrites } from "../../../../core/node/region.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import { ChunkEncoder, type Generation, type VersionName } from "../../../../core/wire/changes.ts";
import { maxChunksPerVersion, maxPayloadBytes } from "../../../../core/wire/limits.ts";
import type { CapturedChanges, CapturedStream } from "../capture/capture.ts";
import {
  type ClockCell,
  countBuried,
  coversAll,
  generationIn,
  packCell,
  packTombstone,
} from "../clocks/clock-cell.ts";
import { logIdOf, readClockText } from "../clocks/clock-text.ts";
import { MainGenerationRow } from "../clocks/main-generation.ts";
import { firstGeneration } from "../log/generation-names.ts";
import { endOf, generationBornIn } from "../../../../core/crdt/generation.ts";
import { actorsRemedy, actorsText, maxActorsForWrites } from "../../../../core/sync/actor-limit.ts";
import { type ClocksAhead, readAhead, readClock, readClocks } from "../database/clock-table.ts";
import type { Engine } from "../database/engine.ts";
import type { ActorLog } from "../log/actor-table.ts";
import type { RefChanges, LogOrigin } from "../log/log-origin.ts";
import type { HistoryRecorder } from "../history/recorder.ts";
import { writesColumn } from "../history/row-codec.ts";
import { ClockUpdates } from "./clock-updates.ts";
import { guardChecks } from "./check-guard.ts";
import { guardMirror } from "./mirror-guard.ts";
import { normaliseRow } from "./normalise-row.ts";
import {
  onlyRow,
  type RowChange,
  type ReportedRow,
  reportedRows,
  RowChanges,
} from "../capture/row-changes.ts";
import { overwrittenBy, rowBefore } from "./row-before.ts";
import { placeRows } from "./pending-places.ts";
import type { RowStore } from "../tables/row-store.ts";
import { fromSql } from "../../../base/sqlite/sql-value.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/**
 * Call inside the transaction, after its last statement.
 * @returns the version's chunks; none if nothing replicated changed.
 * @throws OpError if it cannot be committed; the in-memory state must then be reloaded.
 */
export function commitChanges(
  engine: Engine,
  wallMs: number,
  changes: CapturedChanges,
  chunkBytes: number,
): Chunk[] {
  const count = changes.args.length;
  if (count === 0) return [];
  if (!engine.isEnclosed) engine.fence.check(changes);
  if (engine.guardsMirror) {
    guardMirror(engine, changes);
    guardChecks(engine, changes);
  }
  if (count > engine.thresholds.clocksInLog) engine.beginBulk();
  const { plan } = changes.streams[0] as CapturedStream;
  if (engine.region.isKept) refuseRegional(engine, wallMs, changes);
  const actor = engine.actorOf(plan);
  if (engine.actors.size >= maxActorsForWrites) refuseNewActor(engine, actor);
  const commit = new LocalCommit(engine, wallMs, changes, chunkBytes, actor);
  const told = reportedRows(changes);
  if (told !== null && commit.insertTold(plan, told)) return commit.finish();
  const only = count === 1 ? onlyRow(changes) : null;
  if (only !== null) commit.only(plan, only);
  else mergeTables(engine, commit, touchedTables(changes));
  return commit.finish();
}

/** @throws OpError unless the actor has written before. Peers may have no room for its versions (SY29). */
function refuseNewActor({ actors }: Engine, actor: ActorId): void {
  if ((actors.find(actor)?.head ?? 0) > 0) return;
  throw new OpError(
    "SQLITE_ERROR",
    `this node cannot begin to write: ${actorsText(actors.size)}`,
    `write on a node that has written before, and ${actorsRemedy}`,
  );
}

/** @throws OpError if the transaction mixes regional and other tables, or the node is about to leave its region. */
function refuseRegional(
  { region }: Engine,
  wallMs: number,
  { streams }: Pick<CapturedChanges, "streams">,
): void {
  const isRegional = streams.map(({ plan }) => plan.schema.regional === true);
  if (!isRegional.includes(true)) return;
  if (isRegional.includes(false))
    throw new OpError("SQLITE_ERROR", mixedWrites.message, mixedWrites.hint);
  if (isClosed(region.closedUntilMs, wallMs))
    throw new OpError("SQLITE_BUSY", leavingRegion.message, leavingRegion.hint);
}

function mergeTables(engine: Engine, commit: LocalCommit, tables: readonly RowChanges[]): void {
  for (const table of tables) {
    const { plan } = table;
    commit.stored = engine.rows(plan);
    const ahead =
      plan.rowids === null ? null : readAhead(engine.statements, plan.rowids, table.rowidsBefore());
    table.inBatches(engine.thresholds.commitRows, (batch) => {
      const cells = clocksOf(engine, plan, batch, ahead);
      const first = (batch[0] as RowChange).rowKey;
      const last = (batch.at(-1) as RowChange).rowKey;
      commit.dense = plan.isDense(first, last, batch.length, engine.thresholds);
      for (let i = 0; i < batch.length; i++) {
        commit.row(plan, batch[i] as RowChange, cells[i] ?? null);
      }
    });
    engine.waiting.placeBorn(plan);
  }
}

function touchedTables(changes: CapturedChanges): RowChanges[] {
  const tables = new Map<TablePlan, RowChanges>();
  let table: RowChanges | null = null;
  for (let i = 0; i < changes.streams.length; i++) {
    const { plan } = changes.streams[i] as CapturedStream;
    if (table === null || table.plan !== plan) {
      table = tables.get(plan) ?? new RowChanges(plan, changes);
      tables.set(plan, table);
    }
    table.add(i);
  }
  const list = [...tables.values()];
  return list.sort((a, b) => (a.plan.schema.name < b.plan.schema.name ? -1 : 1));
}

const noCells: readonly (ClockCell | null)[] = [];

/** With no tombstones and no aside rows, an inserted row cannot have existed before. */
function insertsAreNew(engine: Engine, plan: TablePlan): boolean {
  return plan.dead === 0 && engine.rows(plan).asideCount === 0;
}

function clocksOf(
  engine: Engine,
  plan: TablePlan,
  rows: readonly RowChange[],
  ahead: ClocksAhead | null = null,
): readonly (ClockCell | null)[] {
  const isNew = !plan.reentrant && insertsAreNew(engine, plan);
  if (isNew && rows.every((row) => !row.aliveBefore)) return noCells;
  const rowids = plan.rowids === null ? null : rows.map((row) => row.rowidBefore);
  const cells = readClocks(
    engine.statements,
    plan,
    rows.map((row) => row.rowKey),
    rows.map((row) => row.key),
    rowids,
    ahead,
  );
  rowids?.forEach((rowid, i) => {
    (rows[i] as RowChange).rowidBefore = rowid;
  });
  placeRows(engine.rows(plan), rows, cells);
  return cells;
}

/** The row's previous values, at least in the columns of UNIQUE constraints; null if those did not change. */
function uniqueValuesBefore(
  { uniqueColumns, uniques }: TablePlan,
  { alive, born, before, key }: RowChange,
  rows: RowStore,
): readonly Value[] | null {
  const stays = alive && !born;
  if (uniques.length === 0) return null;
  if (stays && uniqueColumns.every((i) => before[i] === undefined)) return null;
  // Copied, since the merge overwrites `before`.
  if (uniqueColumns.every((i) => before[i] !== undefined)) return before.slice();
  const now = rows.table.read([key])[0] ?? [];
  return now.map((value, i) => (before[i] === undefined ? value : (before[i] as Value)));
}

/** A scratch list for the origin of each column of the current row. */
const heldColumns: (LogOrigin | null)[] = [];
/** A scratch list for the columns that an update writes. */
const writtenColumns: number[] = [];

class LocalCommit {
  readonly #engine: Engine;
  readonly #wallMs: number;
  readonly #changes: CapturedChanges;
  readonly #encoder: ChunkEncoder;
  /** The version that the transaction becomes, if it changes anything. */
  readonly #name: VersionName;
  /** The latest timestamp that the transaction overwrites; set only if a timestamp may be ahead of the clock. */
  readonly #overwrites: Hlc | null;
  /** Null if the transaction is not recorded. */
  readonly #history: HistoryRecorder | null;
  /** The row store of the current table. */
  stored: RowStore | null = null;
  /** Whether the rows of the current batch are close together in key order, so that their clocks share pages. */
  dense = false;
  /** The origin of the new version; null until a row with a net effect is found. */
  #origin: LogOrigin | null = null;
  /** The cache of new clocks for the set of columns that the last updated row wrote. */
  #updates: ClockUpdates | null = null;

  constructor(
    engine: Engine,
    wallMs: number,
    changes: CapturedChanges,
    chunkBytes: number,
    actor: ActorId,
  ) {
    this.#engine = engine;
    this.#name = { actor, version: (engine.actors.find(actor)?.head ?? 0) + 1 };
    this.#wallMs = wallMs;
    this.#changes = changes;
    this.#encoder = new ChunkEncoder(chunkBytes, this.#name);
    this.#history = engine.source === null ? null : engine.history;
    this.#history?.begin();
    engine.followWallClock(wallMs);
    // Computed before any row is processed, since that changes the clocks.
    this.#overwrites = engine.knowsFarTimestamps ? this.#latestOverwritten() : null;
  }

  /**
   * A fast path for a transaction of only plain inserts, much faster than row by row.
   * @returns false if it does not apply.
   */
  insertTold(plan: TablePlan, rows: readonly ReportedRow[]): boolean {
    const engine = this.#engine;
    if (plan.hasPolicies || !insertsAreNew(engine, plan)) return false;
    const origin = this.#version();
    if (plan.lastSince >= origin.id) return false;
    const values = plan.unknown.slice();
    const generation = this.#firstGeneration(plan);
    const cell = engine.origins.names.numberOf(generation, origin);
    for (let from = 0; from < rows.length; from += engine.thresholds.commitRows) {
      const to = Math.min(from + engine.thresholds.commitRows, rows.length);
      const [first] = rows[from] as ReportedRow;
      const [last] = rows[to - 1] as ReportedRow;
      const dense = plan.isDense(first, last, to - from, engine.thresholds);
      for (let i = from; i < to; i++) {
        const row = rows[i] as ReportedRow;
        const key = [row[0]];
        for (let k = 0; k < values.length; k++) {
          values[k] = fromSql(row[k + 1], plan.dataAffinities[k] as Affinity);
        }
        this.#history?.add(plan, "insert", { key, before: plan.unknown, values });
        addWholeRow(plan.rules, key, generation, values, origin, plan.sum);
        this.#encoder.addSet(plan.id, key, generation, plan.columns, values);
        engine.putClock(plan, key, row[0], cell, dense, true);
        if (engine.changes.isOn) engine.changes.add(plan, row[0], key);
      }
    }
    return true;
  }

  /** The transaction's version if it names the generations that it begins in this table; otherwise null. */
  #namedIn({ id }: TablePlan): VersionName | null {
    return this.#engine.origins.names.nameIn(id, this.#name);
  }

  /** The generation of a row that never existed. */
  #firstGeneration(plan: TablePlan): Generation {
    return this.#namedIn(plan) === null ? firstGeneration : generationBornIn(this.#name);
  }

  only(plan: TablePlan, pending: RowChange): void {
    const engine = this.#engine;
    const { aliveBefore, rowKey, key } = pending;
    this.stored = engine.rows(plan);
    if (plan.rowids !== null) {
      this.row(plan, pending, clocksOf(engine, plan, [pending])[0] ?? null);
      engine.waiting.placeBorn(plan);
      return;
    }
    const isNew = !aliveBefore && insertsAreNew(engine, plan);
    if (isNew) this.row(plan, pending, null);
    else {
      const cell = readClock(engine.statements, plan, rowKey, key);
      placeRows(this.stored, [pending], [cell]);
      this.row(plan, pending, cell);
    }
  }

  #putClock(plan: TablePlan, pending: RowChange, cell: ClockCell, isNew = false): void {
    const engine = this.#engine;
    const { key, rowKey, rowidBefore, rowid, born, alive } = pending;
    if (plan.rowids === null) {
      engine.putClock(plan, key, rowKey, cell, this.dense, isNew);
      return;
    }
    // A clock stored by key stays there, since it would override one stored by rowid.
    const isByRowid = alive && (rowidBefore !== 0 || isNew);
    const at = isByRowid ? rowid : 0;
    const discards = rowidBefore === at ? 0 : rowidBefore;
    engine.placeClock(plan, key, rowKey, cell, at, discards, born);
  }

  /** Adds one row's net change to the version, and updates its clock. `cell` is the old clock, or null if the row had none. */
  row(plan: TablePlan, pending: RowChange, cell: ClockCell | null): void {
    if (cell !== null) this.#engine.onReplacedClock?.(plan, pending.key, cell);
    if (pending.untouched) return;
    const { stoodAside, standsAside } = pending;
    if (stoodAside || standsAside || (this.stored !== null && this.stored.asideCount > 0)) {
      this.#noteAsideChange(plan, pending);
    }
    if (pending.alive) normaliseRow(this.#engine, plan, pending, cell);
    if (this.#history !== null) {
      const endsCounters =
        plan.rules.hasCounters &&
        pending.aliveBefore &&
        (!pending.alive || pending.resets !== null);
      const stored = endsCounters ? rowBefore(this.#engine, plan, pending, cell) : null;
      this.#history.changed(plan, pending, stored);
    }
    const { changes } = this.#engine;
    if (changes.isOn && !pending.looksTheSame) changes.add(plan, pending.rowKey, pending.key);
    if (!plan.hasPolicies && !pending.whole && this.#commitSimple(plan, pending, cell)) return;
    if (!this.#updateMainGeneration(plan, pending, cell)) this.#merge(plan, pending, cell);
  }

  /** The fast paths for a row with at most one generation, which was only inserted, updated or deleted. @returns false if none applies. */
  #commitSimple(plan: TablePlan, pending: RowChange, cell: ClockCell | null): boolean {
    if (cell === null) return pending.touches === 1 && this.#insertNew(plan, pending);
    if (typeof cell === "object" || !pending.aliveBefore) return false;
    if (pending.updates === pending.touches) return this.#update(plan, pending, cell);
    if (pending.alive || pending.touches !== 1) return false;
    if (typeof cell === "string") return this.#delete(plan, pending, cell);
    return cell > 0 && coversAll(plan, logIdOf(cell)) && this.#deleteWhole(plan, pending, cell);
  }

  /** A fast path for updating a row with several generations. @returns false if it does not apply. */
  #updateMainGeneration(plan: TablePlan, pending: RowChange, cell: ClockCell | null): boolean {
    if (!(cell instanceof Uint8Array) || !pending.alive || pending.born || pending.resets !== null)
      return false;
    const main = MainGenerationRow.of(plan, cell, pending, pending.before, this.#engine.origins);
    if (main === null) return false;
    const net = netChange(plan.rules, main.asShown(), pending, this.#name.actor, this.#name);
    if (net === null) return true;
    const origin = this.#version();
    for (const change of net.changes)
      assert(main.merge(change, origin, plan.sum) > 0, "a local write wins the merge");
    for (const sent of net.sent) this.#encoder.add(sent);
    this.#putClock(plan, pending, main.cell);
    return true;
  }

  /**
   * For a table with aside rows: notes that this change may let one return to the table, or that this row is one of
   * them.
   */
  #noteAsideChange(plan: TablePlan, pending: RowChange): void {
    const { key, stoodAside, standsAside, aliveBefore } = pending;
    const { freed } = this.#engine;
    const rows = this.#engine.rows(plan);
    const table = plan.schema.name;
    if (aliveBefore && !stoodAside) {
      const values = uniqueValuesBefore(plan, pending, rows);
      if (values !== null) freed.push({ table, key, values });
    }
    if (standsAside) freed.push({ table, key, values: null });
    rows.moved(key, stoodAside, standsAside);
  }

  /** A fast path for a row that never existed. @returns false if it does not apply. */
  #insertNew(plan: TablePlan, pending: RowChange): boolean {
    if (!pending.born || pending.aliveBefore) return false;
    const origin = this.#version();
    if (plan.lastSince >= origin.id) return false;
    const { key, values } = pending;
    const generation = this.#firstGeneration(plan);
    const cell = this.#engine.origins.names.numberOf(generation, origin);
    addWholeRow(plan.rules, key, generation, values, origin, plan.sum);
    this.#encoder.addSet(plan.id, key, generation, plan.columns, values);
    this.#putClock(plan, pending, cell, true);
    return true;
  }

  /** A fast path for updating a row with one generation. @returns false if it does not apply. */
  #update(plan: TablePlan, pending: RowChange, cell: number | string): boolean {
    const { key, before, values } = pending;
    const columns = writtenColumns;
    emptyList(columns);
    for (let i = 0; i < values.length; i++) if (writesColumn(pending, i)) columns.push(i);
    if (columns.length === 0) return true;
    // Get the version first, since creating it may read other clocks.
    const origin = this.#version();
    const { origins } = this.#engine;
    if (this.#updates?.isFor(plan, columns) !== true)
      this.#updates = new ClockUpdates(plan, columns.slice(), origin, origins);
    const update = this.#updates.of(cell);
    if (update === null) return false;
    const written = columns.map((i) => values[i] as Value);
    for (let k = 0; k < columns.length; k++) {
      const i = columns[k] as number;
      const held = origins.get(update.replaced[k] as number);
      const value = written[k] as Value;
      replaceCell(plan.rules, key, i, before[i] as Value, held, value, origin, plan.sum);
    }
    this.#encoder.addSet(plan.id, key, update.generation, this.#updates.names, written);
    this.#putClock(plan, pending, update.cell);
    return true;
  }

  #deleteWhole(plan: TablePlan, pending: RowChange, cell: number): boolean {
    const { key, before } = pending;
    const origin = this.#version();
    const { origins } = this.#engine;
    const held = origins.get(logIdOf(cell));
    const generation = origins.names.generationOf(cell, held);
    removeWholeRow(plan.rules, key, generation, before, held, origin, plan.sum);
    this.#end(plan, pending, generation, origin);
    return true;
  }

  /** Adds the delete of a row's only generation to the version, and stores the tombstone as the row's clock. */
  #end(plan: TablePlan, pending: RowChange, generation: Generation, origin: LogOrigin): void {
    const end = endOf(generation, origin);
    plan.dead++;
    this.#encoder.addSet(plan.id, pending.key, end, [], []);
    this.#putClock(plan, pending, packTombstone(plan, end, origin, this.#engine.origins));
  }

  /** A fast path for deleting a row that several versions wrote. @returns false if it does not apply. */
  #delete(plan: TablePlan, pending: RowChange, cell: string): boolean {
    const { key, before } = pending;
    const { origins } = this.#engine;
    const origin = this.#version();
    const clock = readClockText(plan, cell);
    const { sentinel, ids } = clock;
    if (sentinel !== 0) return false;
    const held = heldColumns;
    emptyList(held);
    let [lastId, last]: [number, LogOrigin | null] = [0, null];
    for (let i = 0; i < plan.slots.length; i++) {
      const id = ids[plan.slots[i] as number] ?? 0;
      // Most columns were written by the same version as the previous column.
      if (id !== lastId) [lastId, last] = [id, id === 0 ? null : origins.get(id)];
      held.push(last);
    }
    const generation = generationIn(clock, origins);
    removeRow(plan.rules, key, generation, before, held, origin, plan.sum);
    this.#end(plan, pending, generation, origin);
    return true;
  }

  /** The general path, by the merge rules of the core. */
  #merge(plan: TablePlan, pending: RowChange, cell: ClockCell | null): void {
    const engine = this.#engine;
    const row = rowBefore(engine, plan, pending, cell);
    const wasDead = cell !== null && !row.alive;
    const before = cell === null ? undefined : row;
    const net = netChange(plan.rules, before, pending, this.#name.actor, this.#namedIn(plan));
    if (net === null) {
      // A replaced row gets a new causal length, so a row with a new rowid always gets a clock.
      assert(!(pending.born && pending.alive), "an insert produces a change");
      return;
    }
    const origin = this.#version();
    for (const change of net.changes) {
      const won = mergeChange(row, change, origin, plan.sum);
      assert(won > 0, "a local write wins the merge");
    }
    for (const sent of net.sent) this.#encoder.add(sent);
    const after = packCell(plan, row, engine.origins);
    plan.dead += Number(!row.alive) - Number(wasDead);
    plan.buried += countBuried(after) - countBuried(cell);
    this.#putClock(plan, pending, after, cell === null);
  }

  /** The origin of the new version: its number, timestamp and log id. Created on first use. */
  #version(): LogOrigin {
    if (this.#origin !== null) return this.#origin;
    const engine = this.#engine;
    const hlc = engine.clock.tick(this.#wallMs, this.#overwrites);
    if (hlc === null) {
      throw new OpError(
        "SQLITE_RANGE",
        "a cell has the highest possible timestamp and cannot be written again",
      );
    }
    // This must precede the version's first clock, since it changes what the log id means in a clock.
    engine.beginNames();
    this.#origin = engine.origins.add(engine.nextId(), this.#log.actor, hlc, this.#name.version);
    return this.#origin;
  }

  get #log(): ActorLog {
    const { own, actors } = this.#engine;
    return own.actor === this.#name.actor ? own : actors.findOrAdd(this.#name.actor);
  }

  /** The latest timestamp that the transaction overwrites. It matters only if a stored timestamp may be ahead of the clock. */
  #latestOverwritten(): Hlc | null {
    const engine = this.#engine;
    let latest: Hlc | null = null;
    for (const table of touchedTables(this.#changes)) {
      const { plan } = table;
      table.inBatches(engine.thresholds.commitRows, (batch) => {
        const cells = clocksOf(engine, plan, batch);
        batch.forEach((pending, i) => {
          if (pending.untouched) return;
          const timestamp = overwrittenBy(
            engine,
            plan,
            pending,
            cells[i] ?? null,
            this.#namedIn(plan),
          );
          if (timestamp !== null && (latest === null || compareHlc(timestamp, latest) > 0))
            latest = timestamp;
        });
      });
    }
    return latest;
  }

  /** Logs the version. @returns its chunks. */
  finish(): Chunk[] {
    const origin = this.#origin;
    if (origin === null) return [];
    const engine = this.#engine;
    const payloads = this.#encoder.finish();
    const count = payloads.length;
    if (count > maxChunksPerVersion || payloads.some((bytes) => bytes.length > maxPayloadBytes)) {
      throw new OpError(
        "SQLITE_TOOBIG",
        "a row or the transaction is too large to replicate",
        "a row can be at most 64 MB; split the row or the transaction",
      );
    }
    engine.checkSize?.(payloads.reduce((sum, { length }) => sum + length, 0));
    const { actor, version, hlc } = origin;
    const chunks = payloads.map((payload, index) => {
      const chunk = { actor, version, index, count, hlc, payload };
      if (engine.sealer === null) return chunk;
      return { actor, version, index, count, hlc, payload, seal: engine.sealer.seal(chunk) };
    });
    const log = this.#log;
    const { effects, live } = engine.settle();
    engine.log.append(origin, log, chunks, piecesOf(live, origin.id), effects);
    log.hold(version, version);
    for (const { table, rows } of this.#encoder.runs) engine.writes.add(table, "local", rows);
    if (engine.source !== null) this.#history?.end(origin, this.#wallMs, engine.source);
    return chunks;
  }
}

function piecesOf(live: RefChanges, id: number): number {
  for (let i = 0; i < live.length; i += 2) if (live[i] === id) return live[i + 1] as number;
  return 0;
}
