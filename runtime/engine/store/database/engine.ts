/**
 * The in-memory state of an open store, and its write transactions. A transaction's changes to row clocks (merge metadata), table
 * digests (hashes) and other bookkeeping go into memory and into its version's log row (`redo-record.ts`); in a later transaction,
 * `flush` moves them into their own tables. When a transaction fails, the in-memory state is reloaded from the file.
 */
import { type RowKey } from "../clocks/clock-index.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { ActorId, NodeId } from "../../../../core/base/ids.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import type { HeldTables } from "../../../../core/schema/canary.ts";
import { type ClockState, HybridClock } from "../../../../core/clock/hybrid-clock.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Chunk, StoreSummary } from "../../../../core/node/store.ts";
import { type ActorLog, ActorTable, loadActors, saveActor } from "../log/actor-table.ts";
import type { Capture } from "../capture/capture.ts";
import type { ClockCell } from "../clocks/clock-cell.ts";
import { type Db, StatementCache } from "../../../base/sqlite/db.ts";
import { decodeRedoRecord, encodeRedoRecord, type RedoRecord } from "./redo-record.ts";
import { IndexKeeping } from "../tables/index-keeping.ts";
import { ChangeFeed } from "../tables/change-feed.ts";
import { KeyRuns } from "../tables/key-runs.ts";
import { NumberPool } from "../sequences/number-pool.ts";
import { RefCounts } from "../log/ref-counts.ts";
import { type RefChanges, Origins } from "../log/log-origin.ts";
import { Baseline } from "../log/baseline.ts";
import { FormerActors } from "../log/former-actors.ts";
import { PackedLog } from "../log/packed-log.ts";
import { TimestampLog } from "../log/timestamp-log.ts";
import { RowStore } from "../tables/row-store.ts";
import { readDigests, readState, readUnflushed, writeState } from "./stored-state.ts";
import { TableWrites } from "./table-writes.ts";
import { summaryOf } from "./summary.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { VersionLog } from "../log/version-log.ts";
import { ClockBuffer } from "./clock-buffer.ts";
import { PurgeRecord } from "./purge-record.ts";
import type { Isolation } from "./isolation.ts";
import type { Retries } from "./retries.ts";
import type { Roots } from "./roots.ts";
import { StoredRegion } from "./stored-region.ts";
import type { Thresholds } from "../../../base/process/thresholds.ts";
import { mark } from "../../../base/process/marks.ts";
import { Sequences } from "../sequences/sequences.ts";
import { StoreError } from "../../../base/sqlite/store-error.ts";
import type { Footprint, HeldBack } from "../../../../core/order/held-back.ts";
import { Censuses } from "./censuses.ts";
import { readNamedSince, writeNamedSince } from "./named-since.ts";
import { Fence } from "./fence.ts";
import type { HistoryRecorder } from "../history/recorder.ts";
import type { WriteSource } from "../history/records.ts";
import { closeKeepingLog } from "../file/kept-log.ts";

export interface StoreIdentity {
  readonly actor: ActorId;
  readonly node: NodeId;
  epoch: number;
}

/** Signs what this node writes, within the transaction that writes it. */
export interface Sealer {
  seal(chunk: Chunk): Uint8Array;
}

/** What a transaction did, for its log row. */
export interface Settled {
  /** The redo record. Null if the changes are too many for one; they are then flushed at once. */
  readonly effects: Uint8Array | null;
  readonly live: RefChanges;
}

/** A row that was deleted or whose unique values changed, or a row that changed while standing aside. */
export interface Freed {
  readonly table: string;
  readonly key: readonly Value[];
  /** The row's previous data columns; those in no UNIQUE constraint may be missing. Null if the row stands aside. */
  readonly values: readonly Value[] | null;
}

export class Engine {
  readonly db: Db;
  readonly thresholds: Thresholds;
  readonly statements: StatementCache;
  readonly driftMs: number | undefined;
  readonly actors = new ActorTable();
  readonly writes = new TableWrites();
  readonly origins: Origins;
  readonly packs: PackedLog;
  readonly timestamps: TimestampLog;
  readonly live: RefCounts;
  readonly log: VersionLog;
  readonly waiting: ClockBuffer;
  readonly indexes: IndexKeeping;
  readonly keys: KeyRuns;
  readonly numbers: NumberPool;
  readonly sequences: Sequences;
  readonly changes: ChangeFeed;
  readonly purges: PurgeRecord;
  readonly censuses = new Censuses(this);
  readonly baseline = new Baseline(this);
  readonly formerActors: FormerActors;
  readonly region: StoredRegion;
  /** While this store is rebuilt from another store's versions: the origins of that store's rows. Otherwise null. */
  roots: Roots | null = null;
  /** During a merge that spans several calls (`long-merge.ts`), the UNIQUE conflicts left to settle at its end. Otherwise null. */
  retries: Retries | null = null;
  /** Quarantines versions whose merge fails. If null, such a failure is thrown, so that tests see it. */
  isolation: Isolation | null = null;
  identity: StoreIdentity;
  /** Signs this node's versions; null if they are not signed. */
  sealer: Sealer | null = null;
  /** Gets the bytes of the current local transaction's version, and may refuse it by throwing `OpError`. */
  checkSize: ((bytes: number) => void) | null = null;
  /** Gets the clock of each row before a local commit changes it. */
  onReplacedClock: ((plan: TablePlan, key: readonly Value[], cell: ClockCell) => void) | null =
    null;
  /** True for a client's transaction, which may not write the table that mirrors agreed keys, or delete registered checks. */
  guardsMirror = false;
  /** Null if the store keeps no history. */
  history: HistoryRecorder | null = null;
  /** Who is writing. Set this within a local transaction to have the transaction recorded in the history of writes. */
  source: WriteSource | null = null;
  readonly fence = new Fence();
  clock: HybridClock;
  /** The descriptors (plans) of the replicated tables, sorted by name. */
  plans: ReadonlyMap<string, TablePlan> = new Map();
  /** The same tables, keyed by the ids that versions use, like `rules`. */
  byId: ReadonlyMap<string, TablePlan> = new Map();
  rules: ReadonlyMap<string, TableRules> = new Map();
  /** The ids of dropped tables. Writes to them are ignored. */
  gone: ReadonlySet<string> = new Set();
  /** The keys of the rows with several generations that may have hidden cells, by table id and key text. Purges list them. */
  readonly severalGenerations = new Map<string, Map<string, readonly Value[]>>();
  /** Canary tables whose versions this node holds back. */
  held: HeldTables = new Map();
  /** What the quarantined versions hold back; null until it is read from the file (`merge/quarantine.ts`). */
  heldBack: HeldBack | null = null;
  /**
   * Caches the footprint of each quarantined version (its tables and the inserts that it depends on), by `versionKey`, to avoid
   * decoding it again.
   */
  readonly quarantinedFootprints = new Map<string, Footprint>();
  /** The wall clock at the last merge request; 0 if there was none. */
  nowMs = 0;
  /** The change capture; null if changes are not captured. */
  capture: Pick<Capture, "cover" | "silence"> | null = null;
  /** Whether the in-memory state matches the file. */
  usable = true;
  /** Whether all values are in the form in which this release stores them. */
  normalised = true;
  /** Whether any table has a CHECK or a foreign key. */
  constrained = false;
  /** Whether any foreign key is deferred until commit. */
  deferred = false;
  /** Whether the current transaction has run `PRAGMA defer_foreign_keys = ON`. */
  deferring = false;
  /** Rows whose committed changes may let rows that stand aside return to their table. */
  freed: Freed[] = [];
  /** An internal error in work that followed a commit. The commit remains valid, so the writer's upkeep reports it. */
  lateError: Error | null = null;
  /** `plans` as an array, since every small transaction iterates over it. */
  #planList: readonly TablePlan[] = [];
  #mode: "local" | "merge" = "local";
  #rows = new Map<TablePlan, RowStore>();
  /** The row stores of tables that have an aside table. */
  #asides: readonly RowStore[] = [];
  /** What `patina_object` says of each table, by its number, so that a flush writes only the digests that differ. */
  #storedDigests = new Map<number, readonly number[]>();
  #nextId = 1;
  #flushed = 0;
  /** The last log id before the current transaction. */
  #idBefore = 0;
  /** Whether the log has had a far-future timestamp. Never reset, since the removal of the last one is not tracked. */
  #farSeen = false;
  #own: ActorLog;
  /** Set while an outer transaction is open (see `enclose`). The store's own transactions are then savepoints within it. */
  #enclosing: { hasInner: boolean } | null = null;

  constructor(
    db: Db,
    identity: StoreIdentity,
    driftMs: number | undefined,
    thresholds: Thresholds,
  ) {
    this.db = db;
    this.thresholds = thresholds;
    this.identity = identity;
    this.driftMs = driftMs;
    db.pragma("foreign_keys = ON");
    this.statements = new StatementCache(db, thresholds);
    this.packs = new PackedLog(this.statements);
    this.timestamps = new TimestampLog(this.statements);
    this.live = new RefCounts(this.statements, () => this.purges.collection.erases === true);
    this.origins = new Origins(db, this.actors, this.packs, this.timestamps, thresholds);
    this.log = new VersionLog(this.statements, this.packs, this.timestamps, this.live);
    this.waiting = new ClockBuffer(this.statements);
    this.indexes = new IndexKeeping(db);
    this.changes = new ChangeFeed(db, thresholds.reportedRows);
    this.purges = new PurgeRecord(db, this.statements);
    this.formerActors = new FormerActors(this.statements);
    this.region = new StoredRegion(db, this.statements);
    this.keys = new KeyRuns(db, this.statements, identity.actor);
    this.numbers = new NumberPool(db, () => this.identity.actor);
    this.sequences = new Sequences(db, this.statements, this.numbers, this.keys);
    this.clock = new HybridClock(undefined, driftMs);
    this.#own = this.actors.findOrAdd(identity.actor);
  }

  get own(): ActorLog {
    return this.#own;
  }

  /** The actor id under which this node writes to regional tables. */
  get regionalActor(): ActorId {
    return this.region.actorOf(this.identity.actor);
  }

  /** The actor id under which this node writes to the table. */
  actorOf({ schema }: Pick<TablePlan, "schema">): ActorId {
    return schema.regional === true ? this.regionalActor : this.identity.actor;
  }

  /** How many versions this node has written, regional ones included. */
  get written(): number {
    return this.#own.head + (this.actors.find(this.regionalActor)?.head ?? 0);
  }

  isOwn({ actor }: Pick<ActorLog, "actor">): boolean {
    return actor === this.identity.actor || (this.region.isKept && actor === this.regionalActor);
  }

  /** Whether some stored timestamp may be later than the node's clock. */
  get knowsFarTimestamps(): boolean {
    return this.#farSeen;
  }

  /** Passes the wall time to `HybridClock.followWallClock`. Call before making a timestamp or reading `knowsFarTimestamps`. */
  followWallClock(wallMs: number): void {
    if (this.clock.followWallClock(wallMs)) this.#farSeen = true;
  }

  /**
   * Passes a received timestamp to the clock.
   * @param isOwn see `HybridClock.observe`
   * @returns whether the timestamp is from the far future.
   */
  observe(wallMs: number, timestamp: Hlc, isOwn = false): boolean {
    const far = this.clock.observe(wallMs, timestamp, isOwn) === "far";
    if (far) this.#farSeen = true;
    return far;
  }

  /** Replaces the set of tables. */
  adopt(plans: readonly TablePlan[]): void {
    const sorted = [...plans].sort((a, b) => (a.schema.name < b.schema.name ? -1 : 1));
    this.#planList = sorted;
    this.plans = new Map(sorted.map((plan) => [plan.schema.name, plan]));
    this.byId = new Map(sorted.map((plan) => [plan.id, plan]));
    this.rules = new Map(sorted.map((plan) => [plan.id, plan.rules]));
    this.#rows = new Map(
      sorted.map((plan) => [plan, new RowStore(plan, this.statements, this.indexes, this.changes)]),
    );
    this.#asides = [...this.#rows.values()].filter(({ aside }) => aside !== null);
    this.keys.discard();
  }

  rows(plan: TablePlan): RowStore {
    const rows = this.#rows.get(plan);
    assert(rows !== undefined, "a plan has its rows");
    return rows;
  }

  /** Whether any row stands aside: is kept outside its table after a merge, as for a UNIQUE conflict. */
  get hasAsides(): boolean {
    for (const { asideCount } of this.#asides) if (asideCount > 0) return true;
    return false;
  }

  /** The tables that have rows standing aside. */
  plansAside(): TablePlan[] {
    return this.#asides.filter(({ asideCount }) => asideCount > 0).map(({ plan }) => plan);
  }

  summary(): StoreSummary {
    return summaryOf(this.#planList, this.region.isKept);
  }

  nextId(): number {
    return this.#nextId++;
  }

  /** Call in a transaction before it stores a generation named after its insert (CR36). Older log rows' clocks stay unnamed. */
  beginNames(): void {
    const { names } = this.origins;
    if (names.hasAny) return;
    writeNamedSince(this.db, this.#nextId);
    names.since = this.#nextId;
  }

  /** The last log id whose buffered changes have been flushed to their tables. */
  get flushed(): number {
    return this.#flushed;
  }

  get lastId(): number {
    return this.#nextId - 1;
  }

  /** Begins a transaction. CHECK constraints and foreign keys are enforced in local transactions, but not in merges. */
  begin(mode: "local" | "merge" = "merge"): void {
    if (this.constrained) this.hold(mode);
    if (this.#enclosing === null) {
      // SQLite refuses a nested BEGIN.
      this.statements.get("BEGIN IMMEDIATE").run();
      this.writes.begin();
      this.changes.clear();
    } else {
      // After SQLite's own rollback, the savepoint would commit by itself.
      if (!this.db.inTransaction)
        throw new StoreError("SQLITE_FULL", "the disk is full or has failed", false);
      this.statements.get("SAVEPOINT patina_inner").run();
      this.#enclosing.hasInner = true;
    }
    this.#beginChanges();
  }

  get isEnclosed(): boolean {
    return this.#enclosing !== null;
  }

  /** Begins an outer transaction, within which all others run as savepoints until `endEnclosing`. Foreign keys stay off in it. */
  enclose(): void {
    this.hold("merge");
    this.begin();
    this.changes.enclose();
    this.#enclosing = { hasInner: false };
  }

  /** After a rollback, the caller reloads the tables. */
  endEnclosing(commits: boolean): void {
    this.#enclosing = null;
    this.hold("merge");
    this.changes.endEnclosing(commits);
    if (commits) this.#commit();
    else this.rollbackRows();
    for (const counter of [this.keys, this.sequences.positions])
      counter[commits ? "committed" : "failed"]();
    this.hold("local");
  }

  /** Turns constraint checks on for local transactions, or off for merges. Call outside a transaction. */
  hold(mode: "local" | "merge"): void {
    if (mode === this.#mode) return;
    const checks = mode === "local";
    this.db.exec(`PRAGMA foreign_keys = ${checks}; PRAGMA ignore_check_constraints = ${!checks}`);
    this.#mode = mode;
  }

  #beginChanges(): void {
    this.waiting.begin();
    this.checkSize = null;
    this.guardsMirror = false;
    this.source = null;
    this.#idBefore = this.lastId;
    for (const plan of this.#planList) plan.markDigest();
  }

  /** Begins one transaction of a group commit. It can be rolled back on its own. */
  beginMember(): void {
    assert(this.db.inTransaction, "a member belongs to the group commit in progress");
    this.statements.get("SAVEPOINT patina_member").run();
    this.changes.beginMember();
    this.#beginChanges();
  }

  endMember(): void {
    this.#prepareCommit(false);
    this.statements.get("RELEASE patina_member").run();
  }

  /**
   * Rolls back one transaction of a group commit.
   * @param changedMemory whether it changed in-memory state, which is then reloaded
   */
  undoMember(changedMemory: boolean): void {
    this.statements.get("ROLLBACK TO patina_member").run();
    this.statements.get("RELEASE patina_member").run();
    if (!changedMemory) {
      this.changes.undoMember();
      return;
    }
    this.usable = false;
    this.reload();
    this.usable = true;
  }

  /** Commits a group of transactions. All of them must have ended. */
  commitGroup(): void {
    this.#commit();
  }

  /** Call if the transaction will change too many clocks to buffer. They are then written directly. */
  beginBulk(): void {
    this.waiting.writeDirectly(this.plans.values());
  }

  /** Records a changed clock. `dense`: its neighbours changed too. `isNew`: the row never existed before. */
  putClock(
    plan: TablePlan,
    key: readonly Value[],
    rowKey: RowKey,
    cell: ClockCell,
    dense: boolean,
    isNew = false,
  ): void {
    this.waiting.put(plan, key, rowKey, cell, dense, isNew);
    this.#spillIfFull();
  }

  /** Like `putClock`, for a table with clocks stored by rowid; see `ClockBuffer.place`. */
  placeClock(
    plan: TablePlan,
    key: readonly Value[],
    rowKey: RowKey,
    cell: ClockCell,
    rowid: number,
    discards: number,
    born: boolean,
  ): void {
    this.waiting.place(plan, key, rowKey, cell, rowid, discards, born);
    this.#spillIfFull();
  }

  #spillIfFull(): void {
    if (!this.waiting.isFull) return;
    mark("clocks: outgrow the redo record");
    this.beginBulk();
  }

  /** Finishes a transaction's merging, and returns its changes for the log row about to be written. */
  settle(): Settled {
    const live = this.origins.settle();
    let older: number[] = [];
    for (let i = 0; i < live.length; i += 2) {
      const [id, delta] = [live[i] as number, live[i + 1] as number];
      if (id > this.#idBefore) continue;
      if (older.length === 0) older = [id, delta];
      else older.push(id, delta);
      this.live.add(id, delta);
    }
    this.waiting.writePending();
    if (this.waiting.tooMany) return { effects: null, live };
    const clock = this.clock.save();
    const effects = encodeRedoRecord(clock, this.#farSeen, this.#planList, this.waiting, older);
    return { effects, live };
  }

  /**
   * Commits the transaction.
   * @param mustFlush whether its changes are in no redo record, and so must be flushed now
   */
  commit(mustFlush = false): void {
    this.#prepareCommit(mustFlush);
    this.#commit();
  }

  #commit(): void {
    if (this.#enclosing !== null) {
      this.statements.get("RELEASE patina_inner").run();
      this.#enclosing.hasInner = false;
      return;
    }
    this.changes.committing();
    this.history?.committing();
    this.statements.get("COMMIT").run();
    this.history?.committed();
    this.writes.committed();
    this.changes.committed(this.lastId);
  }

  #prepareCommit(mustFlush: boolean): void {
    this.indexes.mend();
    const full =
      this.log.tailSize >= this.thresholds.flushAtVersions ||
      this.waiting.size >= this.thresholds.flushAtClocks ||
      this.packs.waitingBytes >= this.thresholds.flushAtUnpackedBytes;
    if (full) mark("flush: forced");
    if (full || mustFlush || this.waiting.tooMany) this.flush();
    else if (!this.actors.allStored) {
      for (const log of this.actors.logs) if (!log.stored) saveActor(this.statements, log);
      this.actors.allStored = true;
    }
  }

  /** Rolls back a failed transaction, both in the file and in memory. */
  rollback(): void {
    this.rollbackRows();
    this.indexes.discard();
    this.usable = false;
    this.reload();
    this.usable = true;
  }

  /** Rolls back a transaction that failed before it changed any in-memory state. */
  rollbackRows(): void {
    if (!this.db.inTransaction) return;
    if (this.#enclosing === null) this.statements.get("ROLLBACK").run();
    else if (this.#enclosing.hasInner) {
      this.db.exec("ROLLBACK TO patina_inner; RELEASE patina_inner");
      this.#enclosing.hasInner = false;
    }
  }

  /** Writes all buffered state to its tables. Call inside a transaction. */
  flush(): void {
    assert(this.db.inTransaction, "a flush runs inside a write transaction");
    this.waiting.flush(this.plans.values());
    this.log.flush();
    this.live.flush();
    this.packs.pack(this.lastId);
    for (const log of this.actors.logs) saveActor(this.statements, log);
    const sums = this.statements.get(
      "UPDATE patina_object SET hash_a = ?, hash_b = ?, rows = ?, dead = ? WHERE n = ?",
    );
    for (const { sum, dead, n } of this.#planList) {
      const [, a, b, rows, storedDead] = this.#storedDigests.get(n) ?? [];
      if (a === sum.a && b === sum.b && rows === sum.rows && storedDead === dead) continue;
      sums.run(sum.a, sum.b, sum.rows, dead, n);
      this.#storedDigests.set(n, [n, sum.a, sum.b, sum.rows, dead]);
    }
    this.#flushed = this.lastId;
    this.#saveState(false);
  }

  /** Flushes in a transaction of its own, so that the tables are up to date. Call outside a transaction. */
  flushNow(): void {
    if (this.log.tailSize === 0 && this.waiting.size === 0 && this.live.isEmpty) return;
    this.inTransaction(() => this.flush());
  }

  /** Runs `work` as an internal transaction of the store, with constraints off. */
  inTransaction(work: () => void): void {
    this.begin();
    try {
      work();
      this.#commit();
    } catch (error) {
      this.rollback();
      throw error;
    }
  }

  /** Like `inTransaction`, for changes that are in no redo record: they are flushed before the commit. */
  inFlushedTransaction<T>(work: () => T): T {
    this.begin();
    try {
      const result = work();
      this.commit(true);
      return result;
    } catch (error) {
      this.rollback();
      throw error;
    }
  }

  /** Makes everything so far safe against power loss, and drops version content that is no longer needed. */
  checkpoint(upTo = Infinity): void {
    const usual = this.db.pragma("synchronous", { simple: true }) as number;
    // A commit with this setting waits until the whole write-ahead log is on the disk.
    if (usual === 1) this.db.pragma("synchronous = FULL");
    try {
      this.inTransaction(() => {
        this.flush();
        this.log.shrink(upTo, this.baseline.keptUpTo);
      });
    } finally {
      if (usual === 1) this.db.pragma("synchronous = NORMAL");
    }
  }

  /**
   * Switches to a new actor id and, unless `node` is null, a new node id. Version numbers that peers may have seen
   * under the old id are thus never reused.
   */
  renew(actor: ActorId, node: NodeId | null): void {
    assert(this.actors.find(actor) === undefined, "a new actor has written nothing");
    this.keys.renew(actor);
    this.inTransaction(() => {
      const { identity } = this;
      for (const log of this.actors.logs) if (this.isOwn(log)) this.formerActors.add(log.n, null);
      if (node !== null) this.formerActors.close((n) => this.actors.byNumber(n).head);
      this.identity = node === null ? { ...identity, actor } : { actor, node, epoch: 0 };
      this.#own = this.actors.findOrAdd(actor);
      this.flush();
    });
  }

  /** The actor's last version that this node has written, also before a restore or rebuild; 0 if there is none. */
  ownHeadOf(log: ActorLog): number {
    return Math.min(log.head, this.isOwn(log) ? Infinity : this.formerActors.headOf(log.n));
  }

  saveEpoch(epoch: number): void {
    assert(epoch >= this.identity.epoch, "identity epochs rise");
    this.statements.get("UPDATE patina_state SET epoch = ?").run(epoch);
    this.identity.epoch = epoch;
  }

  /** Flushes buffered state and records a clean shutdown. */
  close(): void {
    if (!this.db.open) return;
    try {
      this.inTransaction(() => {
        this.flush();
        this.sequences.positions.saveExactly();
        this.#saveState(true);
      });
    } finally {
      closeKeepingLog(this.db);
    }
  }

  #saveState(clean: boolean): void {
    const { actor, node, epoch } = this.identity;
    const clock = this.clock.save();
    const [farSeen, flushed, nextId] = [this.#farSeen, this.#flushed, this.#nextId];
    const { normalised } = this;
    const { packed } = this.packs;
    writeState(this.statements, {
      actor,
      node,
      epoch,
      clock,
      farSeen,
      flushed,
      packed,
      nextId,
      normalised,
      clean,
    });
  }

  /** Reloads all in-memory state from the file. */
  reload(): void {
    const state = readState(this.statements);
    this.identity = { actor: state.actor, node: state.node, epoch: state.epoch };
    this.#flushed = state.flushed;
    this.#nextId = state.nextId;
    this.normalised = state.normalised;
    this.#farSeen = state.farSeen;
    this.heldBack = null;
    this.live.clear();
    this.origins.clear();
    this.log.clearTail();
    this.packs.load(state.packed);
    this.timestamps.load();
    this.waiting.clear(this.plans.values());
    loadActors(this.statements, this.actors);
    this.purges.load();
    this.censuses.load();
    this.baseline.load();
    this.origins.names.since = readNamedSince(this.db);
    this.region.load();
    this.#own = this.actors.findOrAdd(state.actor);
    this.#loadDigests();
    let { clock } = state;
    for (const row of readUnflushed(this.statements, state.flushed)) {
      if (row.version > 0) {
        this.actors.byNumber(row.actor).hold(row.version, row.version);
        this.log.addTail(row.actor, row.version, row.id);
      }
      if (row.live !== null) this.live.begin(row.id, row.live);
      if (row.effects !== null) clock = this.#replay(decodeRedoRecord(row.effects));
      this.#nextId = Math.max(this.#nextId, row.id + 1);
    }
    this.clock = new HybridClock(clock, this.driftMs);
    this.history?.rolledBack();
  }

  #loadDigests(): void {
    const digests = readDigests(this.statements);
    this.#storedDigests = new Map(digests);
    for (const plan of this.plans.values()) {
      const digest = digests.get(plan.n);
      assert(digest !== undefined, `table ${plan.schema.name} has its digest`);
      [, plan.sum.a, plan.sum.b, plan.sum.rows, plan.dead] = digest;
      plan.keyed = digest[5] === 1;
      this.rows(plan).countAside();
    }
  }

  #replay({ clock, farSeen, tables, live }: RedoRecord): ClockState {
    this.#farSeen = farSeen;
    for (let i = 0; i < live.length; i += 2) {
      this.live.add(live[i] as number, live[i + 1] as number);
    }
    for (const effect of tables) {
      const plan = [...this.plans.values()].find(({ n }) => n === effect.n);
      assert(plan !== undefined, "pending clocks belong to an existing table");
      plan.sum.a = effect.a;
      plan.sum.b = effect.b;
      plan.sum.rows = effect.rows;
      plan.dead = effect.dead;
      if (effect.spans.length > 0) mark("span: replayed");
      for (const span of effect.spans) this.waiting.restoreSpan(plan, span);
      for (const entry of effect.clocks) this.waiting.restore(plan, entry);
    }
    return clock;
  }
}
