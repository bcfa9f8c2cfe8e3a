/** Implements the replica's `Store` interface on one SQLite file, which holds the user's tables and Patina's metadata. */
import { assert } from "../../../core/base/assert.ts";
import type { ActorId, NodeId } from "../../../core/base/ids.ts";
import { OpError } from "../../../core/crdt/op-values.ts";
import type { Origin } from "../../../core/crdt/origin.ts";
import type { TableSchema } from "../../../core/crdt/schema.ts";
import { schemaTable } from "../../../core/schema/schema-rows.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { type PurgeState, differInEra } from "../../../core/node/purge-state.ts";
import type {
  ActorHoldings,
  Chunk,
  CommitOutcome,
  Op,
  RangeDigest,
  ReceiveOutcome,
  RowState,
  Served,
  Store,
  StoreSummary,
  VersionGate,
  VersionRange,
  Want,
} from "../../../core/node/store.ts";
import { targetChunkBytes } from "../../../core/wire/limits.ts";
import { closing } from "../../base/closing.ts";
import type { ApplyOptions } from "./schema/apply-schema.ts";
import { addHoldingsFunction } from "./schema/corrosion-views.ts";
import { MisspeltPolicyError } from "./schema/misspelt-policies.ts";
import { SchemaRefusedError, UnfitRowsError } from "./schema/schema-refusal.ts";
import { ClusterSchema } from "./schema/cluster-schema.ts";
import type { Conflict } from "./schema/constraints.ts";
import { Capture } from "./capture/capture.ts";
import type { Db } from "../../base/sqlite/db.ts";
import { checkStore, checkTail, type Problem } from "./check/check-store.ts";
import { loadCredentials, saveCredentials } from "./database/credentials.ts";
import { Engine, type Sealer } from "./database/engine.ts";
import { rangeDigests, readRows } from "./merge/key-range.ts";
import {
  type LocalTransaction,
  type OpenTransaction,
  SqlSession,
} from "./local/local-transaction.ts";
import { LocalWriter, type MemberOutcome } from "./local/local-writer.ts";
import { type CellOrigin, rowOrigins } from "./merge/row-origins.ts";
import { rowState, type StoredRowState, type VersionName } from "./merge/row-state.ts";
import { mergeRowStates } from "./merge/repair-rows.ts";
import { lockDatabase, openDatabase, StoreOpenError } from "./database/open-database.ts";
import { Opening } from "./database/opening.ts";
import { noNode, readBootId, type Renewal } from "./database/renewal.ts";
import { hasRestoredMark, setRestoredMark } from "./copies/restored-mark.ts";
import { readState } from "./database/stored-state.ts";
import { asideCounts, countStore, type StoreCounts } from "./database/counts.ts";
import { exitReason, Isolation } from "./database/isolation.ts";
import { receiveIsolated } from "./merge/receive.ts";
import { applyCensuses } from "./merge/apply-census.ts";
import { copyStripped, type TableGroup } from "./merge/copy-stripped.ts";
import { DeadRows } from "./merge/purge-tombstones.ts";
import { quarantinedVersions, releaseQuarantined, retryFailed } from "./merge/quarantine.ts";
import { normaliseStored } from "./merge/legacy-values.ts";
import { describeAsideChange, describeSchemaChange } from "./schema/change-summary.ts";
import { SchemaChanges } from "./migration/schema-changes.ts";
import { dropSavedWrites } from "./migration/conversion/saved-writes.ts";
import { enterRegion, holdsNoRegion, mayLeaveRegion } from "./migration/region-change.ts";
import { Roots } from "./database/roots.ts";
import { runOp } from "./local/run-op.ts";
import { fileIdentity } from "./file/file-identity.ts";
import { storedSchema, storedStatements, watchStoredSchema } from "./file/stored-statements.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import { serveVersions } from "./merge/serve.ts";
import { parseStatement } from "./local/statement-form.ts";
import { afterDamage, InconsistencyError, storeError } from "../../base/sqlite/store-error.ts";
import type { ChangeListener, FormerColumns } from "./tables/change-feed.ts";
import { TableChanges } from "./migration/table-changes.ts";
import { readTable } from "./local/table-rows.ts";
import type { SqliteStoreOptions } from "./store-options.ts";
import { ConflictList } from "./conflict-list.ts";
import { convertReleasedFile } from "./database/first-opening.ts";
import { readStripped } from "./database/stripped-versions.ts";
import { copyBeforeUpgrade } from "./copies/upgrade-copy.ts";
import type { Copied } from "./copies/backup.ts";
import type { CheckpointOptions, WalCheckpoint } from "./database/upkeep.ts";
import { openHistory } from "./open-history.ts";
import type { HistoryRecorder } from "./history/recorder.ts";
import { GuardedWork } from "./guarded-work.ts";
import { StoreFile } from "./store-file.ts";
import { thresholds as ofProcess } from "../../base/process/thresholds.ts";
import { Gate } from "../../../core/order/gate.ts";
import { SqliteOrderPort } from "./order-port.ts";
import { closeKeepingLog } from "./file/kept-log.ts";
import { holdingsOf } from "../../../core/node/held-versions.ts";

/**
 * A node's database without the network. It records local transactions as versions, and merges those of other stores.
 * @example
 * ```ts
 * import { SqliteStore } from "patina";
 * import { actorId } from "patina/core";
 *
 * const schema = ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)"];
 * const a = new SqliteStore({ path: "a.db", actor: actorId("a".repeat(32)), schema });
 * const b = new SqliteStore({ path: "b.db", actor: actorId("b".repeat(32)), schema });
 * const outcome = a.commit(Date.now(), [["insert", "kv", { k: "colour", v: "green" }]]);
 * if (outcome.type === "committed") b.receive(Date.now(), outcome.chunks, []);
 * console.log([...b.rows("kv")]); // => [ [ 'colour', 'green' ] ]
 * a.close();
 * b.close();
 * ```
 */
export class SqliteStore implements Store {
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #session: SqlSession;
  readonly #writer: LocalWriter;
  readonly #cluster: ClusterSchema;
  readonly #tables: TableChanges;
  readonly schemaChanges: SchemaChanges;
  readonly #path: string;
  readonly #lock: Db | null;
  readonly #dead: DeadRows;
  readonly #conflicts: ConflictList;
  readonly #work: GuardedWork;
  readonly #order: SqliteOrderPort;
  readonly #gate: Gate;
  readonly file: StoreFile;
  readonly opening: Opening;
  /** Whether opening changed the schema of an existing database. */
  schemaGrew = false;
  /** What the schema change at startup added, changed and dropped. */
  changedByStart: readonly string[] = [];
  /** The rows that the schema change at startup put aside or brought back: one line per table. */
  asideByStart: readonly string[] = [];

  /** @throws StoreOpenError, SchemaRefusedError */
  constructor(options: SqliteStoreOptions) {
    this.#path = options.path;
    const synchronous = options.synchronous ?? "full";
    this.#lock =
      options.lock === false || options.path === ":memory:" ? null : lockDatabase(options.path);
    let db: Db | null = null;
    let history: HistoryRecorder | null = null;
    try {
      db = openDatabase({
        path: options.path,
        actor: options.actor,
        node: options.node ?? noNode,
        synchronous,
        cacheKiB: options.cacheKiB ?? null,
        maxBytes: options.maxBytes ?? null,
        beforeUpgrade: (old) => {
          const copy = copyBeforeUpgrade(old);
          if (copy !== null) options.upgraded?.(copy);
        },
      });
      options.prepare?.(db);
      watchStoredSchema(db);
      const { actor, driftMs } = options;
      const thresholds = { ...ofProcess, ...options.thresholds };
      const packVersions = options.versionsPerPack ?? thresholds.packVersions;
      this.#engine = new Engine(db, { actor, node: noNode, epoch: 0 }, driftMs, {
        ...thresholds,
        packVersions,
      });
      this.#engine.sealer = options.sealer ?? null;
      this.#cluster = new ClusterSchema(this.#engine, options.name);
      addHoldingsFunction(db);
      this.#capture = new Capture(db);
      this.#engine.capture = this.#capture;
      this.#session = new SqlSession(this.#engine, this.#capture);
      this.#writer = new LocalWriter(this.#engine, this.#capture, {
        path: options.path,
        chunkBytes: options.chunkBytes ?? targetChunkBytes,
      });
      this.#tables = new TableChanges(this.#engine, this.#capture, this.#cluster, {
        adopted: (plain, fails) => this.#session.adopt(plain, fails),
        putFailingAside: (tables) => this.#work.putFailingAside(tables),
      });
      this.#work = new GuardedWork(this.#path, this.#engine, (change) =>
        this.#tables.reshape(change),
      );
      if (options.journal !== undefined)
        this.#engine.isolation = new Isolation(options.journal, (work) => this.#work.merge(work));
      this.file = new StoreFile(this.#path, db, this.#work);
      this.schemaChanges = new SchemaChanges(
        {
          guard: (work) => this.#work.guard(work),
          merge: (work) => this.#work.merge(work),
          commit: (wallMs, ops, also) => this.commit(wallMs, ops, also),
          prove: (sources, how) => this.#dryRunSchema(sources, how),
        },
        this.#engine,
        this.#tables,
        this.#cluster,
      );
      this.#order = new SqliteOrderPort(this.#engine, this.#work, this.schemaChanges);
      this.#gate = new Gate(this.#order);
      this.#dead = new DeadRows(this.#engine, () =>
        dropSavedWrites(this.#engine, !this.schemaChanges.lateWrites.mayHaveNews),
      );
      this.#conflicts = new ConflictList(this.#engine, this.#work);
      this.#tables.reload();
      history = openHistory(this.#engine, options);
      this.#engine.history = history;
      this.opening = this.#start({ ...options, synchronous });
    } catch (error) {
      history?.files.close();
      if (db !== null) closeKeepingLog(db);
      this.#lock?.close();
      if (error instanceof SchemaRefusedError || error instanceof StoreOpenError) throw error;
      if (error instanceof InconsistencyError)
        throw new StoreOpenError(`${this.#path}: ${error.message}`);
      const failure = storeError(this.#path, error);
      throw new StoreOpenError((failure ?? (error as Error)).message, failure?.code);
    }
  }

  #start(options: SqliteStoreOptions): Opening {
    const engine = this.#engine;
    if (!engine.region.isKept) engine.region.name = options.region ?? "";
    const state = readState(engine.statements);
    if (!state.clean) {
      const [problem] = checkTail(engine);
      if (problem !== undefined) {
        throw new StoreOpenError(
          `${this.#path} is inconsistent after the last stop: ${problem.where}: ${problem.what}; ${afterDamage}`,
        );
      }
    }
    convertReleasedFile(engine);
    const bootId = options.bootId ?? readBootId();
    const place = options.place ?? fileIdentity(this.#path);
    const { actor, node = noNode, renew = null } = options;
    const durable = options.synchronous === "full";
    const path = this.#path;
    const opening = new Opening(engine, state, {
      path,
      actor,
      node,
      renew,
      bootId,
      place,
      durable,
    });
    const had = engine.plans.size > 0;
    const stood = asideCounts(engine);
    const before = storedSchema(engine.db);
    const changed = this.#applyFiles(options, state.opened.backup || hasRestoredMark(engine.db));
    this.schemaGrew = had && changed;
    if (this.schemaGrew) {
      this.changedByStart = describeSchemaChange(before, storedSchema(engine.db));
      this.asideByStart = describeAsideChange(stood, asideCounts(engine));
    }
    this.#work.merge(() => normaliseStored(engine));
    if (options.retriesFailed === true) retryFailed(engine, exitReason);
    this.#work.merge(() => releaseQuarantined(engine, null));
    this.#work.merge(() => applyCensuses(engine));
    if (this.#cluster.isAwaitedByAny || this.#cluster.isBehind)
      this.schemaChanges.follower.follow(null);
    const { region = this.region } = options;
    if (region !== this.region && holdsNoRegion(engine)) this.enterRegion(region);
    return opening;
  }

  /**
   * Applies the schema files at startup (rules SC16, SC25).
   * @returns whether anything changed
   * @throws SchemaRefusedError
   */
  #applyFiles(options: SqliteStoreOptions, isRestored: boolean): boolean {
    const { actor, schema, postponed } = options;
    const { db } = this.#engine;
    const files = schema?.map(asSource) ?? null;
    const keepsRows = (): boolean => options.unfitFiles !== undefined;
    try {
      const changed = this.schemaChanges.follower.apply(files, { ...options, keepsRows });
      if (isRestored) setRestoredMark(db, false);
      return changed;
    } catch (error) {
      if (error instanceof UnfitRowsError) {
        // The node starts all the same: the rows may be corrected by versions that it has yet to receive.
        options.unfitFiles?.(error);
        return this.schemaChanges.follower.apply(
          files?.filter(({ builtIn }) => builtIn === true) ?? null,
          options,
        );
      }
      if (!(error instanceof SchemaRefusedError) || postponed === undefined) throw error;
      if (isRestored) setRestoredMark(db, true);
      else if (error instanceof MisspeltPolicyError) throw error;
      // Files that are invalid even for an empty database are always refused.
      new SqliteStore({ path: ":memory:", actor, schema }).close();
      if (!isRestored) {
        const why = `${error.refusal.why} (if patina schema apply made this change while the node was down, start it once without db.schema_paths)`;
        throw new SchemaRefusedError({ ...error.refusal, why });
      }
      postponed(error);
      return this.schemaChanges.follower.apply(null, options);
    }
  }

  /** Reads the whole file and returns every inconsistency. An empty list means that the file is consistent. */
  check(): readonly Problem[] {
    return this.#work.guard(() => checkStore(this.#engine));
  }

  /** The store's engine, for other code that keeps state in the same file. */
  get engine(): Engine {
    return this.#engine;
  }

  get gate(): VersionGate {
    return this.#gate;
  }

  get copyBytes(): number {
    return this.#engine.thresholds.snapshotVerifyBytes;
  }

  get actor(): ActorId {
    return this.#engine.identity.actor;
  }

  get regionalActor(): ActorId {
    return this.#engine.regionalActor;
  }

  get region(): string {
    return this.#engine.region.name;
  }

  mayLeaveRegion(wallMs: number, upTo: number): boolean {
    return mayLeaveRegion(this.#engine, wallMs, upTo);
  }

  enterRegion(region: string): void {
    this.#work.guard(() => this.#gate.leaveRegion(this.region));
    this.schemaChanges.undoing.discardRegion();
    this.#work.guard(() => enterRegion(this.#engine, this.#tables, region));
  }

  get tables(): readonly TableSchema[] {
    const schemas = [...this.#engine.plans.values()].map(({ schema }) => schema);
    return schemas.filter(({ name }) => name !== schemaTable);
  }

  holdings(): readonly ActorHoldings[] {
    return holdingsOf(this.#engine.actors.logs);
  }

  summary(): StoreSummary {
    return this.#engine.summary();
  }

  /** Runs `ops` as one local transaction. @param also runs in the same transaction; its writes are not replicated. */
  commit(wallMs: number, ops: readonly Op[], also?: () => void): CommitOutcome {
    const body = (): void => {
      this.#session.expectOperations();
      for (const op of ops) {
        this.#capture.operatesOn = op[1];
        runOp(this.#engine, op);
      }
      this.#capture.operatesOn = null;
      if (this.#session.asides.any)
        this.#session.asides.settle(0, (to) => this.#session.expectTriggers(to));
      also?.();
    };
    return this.#work.guard(() => this.#writer.one(wallMs, body));
  }

  /**
   * Runs `body` as one local transaction, which fails if `body` throws. SQL errors are returned as the outcome; other
   * errors are rethrown.
   */
  transact(wallMs: number, body: (transaction: LocalTransaction) => void): CommitOutcome {
    return this.#work.guard(() => this.#writer.one(wallMs, () => this.#runBody(body)));
  }

  /** Runs statements in the forms of the HTTP API as one local transaction. */
  commitSql(wallMs: number, statements: readonly unknown[]): CommitOutcome {
    return this.transact(wallMs, (transaction) => {
      for (const given of statements) {
        const statement = parseStatement(given);
        if (statement === null) throw new OpError("SQLITE_MISUSE", "invalid statement");
        transaction.run(statement.sql, statement.parameters);
      }
    });
  }

  /**
   * Commits several local transactions together. Each has its own version and outcome, and one's failure does not
   * affect the others. All are durable on return, at the cost of one disk sync. The bodies run in order and see the
   * writes of earlier ones. If the group runs out of disk space or memory, each body is run again on its own.
   */
  commitGroup(
    wallMs: number,
    bodies: readonly ((transaction: OpenTransaction) => void)[],
  ): readonly MemberOutcome[] {
    if (bodies.length === 0) return [];
    const members = bodies.map((body) => () => this.#runBody(body));
    return this.#work.guard(() => this.#writer.group(wallMs, members));
  }

  /** Runs a transaction without committing it (`LocalWriter.rehearse`). Nothing else may use the store before `endRehearsal`. */
  rehearse(body: (open: () => OpenTransaction) => void): MemberOutcome | null {
    return this.#work.guard(() => this.#writer.rehearse(() => body(() => this.#session.open())));
  }

  /** Keeps the writes of `rehearse` as a version, instead of rolling them back. Call within `OwnVersions.enclose`. */
  keepRehearsal(wallMs: number): CommitOutcome {
    return this.#work.guard(() => this.#writer.keepRehearsal(wallMs));
  }

  endRehearsal(): void {
    this.#writer.endRehearsal();
  }

  #runBody(body: (transaction: OpenTransaction) => void): void {
    const transaction = this.#session.open();
    body(transaction);
    transaction.finish();
  }

  receive(
    wallMs: number,
    chunks: readonly Chunk[],
    overwritten: readonly VersionRange[],
  ): ReceiveOutcome {
    if (overwritten.length > 0) this.schemaChanges.undoing.beforeMarkers(wallMs, overwritten);
    const outcome = this.#work.merge(() =>
      receiveIsolated(
        this.#engine,
        wallMs,
        chunks,
        overwritten,
        () => this.schemaChanges.follower.followed++,
      ),
    );
    const hasCensus = this.#engine.censuses.all.length > 0;
    const hasEnded = hasCensus && this.#work.merge(() => applyCensuses(this.#engine));
    return this.schemaChanges.follower.followAfter(
      wallMs,
      hasEnded ? { ...outcome, summary: this.summary() } : outcome,
    );
  }

  serve(wants: readonly Want[], maxBytes: number): Served {
    return this.#work.guard(() => serveVersions(this.#engine, wants, maxBytes));
  }

  tableDigests(): readonly (readonly [table: string, hash: string])[] {
    return [...this.#engine.byId].map(([id, { sum }]) => [id, sum.hex()] as const);
  }

  rangeDigests(
    table: string,
    from: Uint8Array,
    to: Uint8Array,
    parts: number,
  ): readonly RangeDigest[] {
    assert(parts >= 1, "a range is cut into at least one part");
    const plan = this.#engine.byId.get(table);
    if (plan === undefined) return [];
    return this.#work.guard(() => {
      this.#engine.flushNow();
      return rangeDigests(this.#engine, plan, from, to, parts);
    });
  }

  readRows(
    table: string,
    from: Uint8Array,
    to: Uint8Array,
    maxBytes: number,
  ): { readonly rows: readonly RowState[]; readonly next: Uint8Array | null } {
    const plan = this.#engine.byId.get(table);
    if (plan === undefined) return { rows: [], next: null };
    return this.#work.guard(() => {
      this.#engine.flushNow();
      return readRows(this.#engine, plan, from, to, maxBytes);
    });
  }

  /** Which versions wrote a row's values; null if there is no such row. */
  origins(table: string, key: readonly Value[]): CellOrigin[] | null {
    return this.#work.guard(() => rowOrigins(this.#engine, table, key));
  }

  /** A row's visible state, and its writes that are not applied yet. @param versions further versions known to write it */
  rowState(table: string, key: readonly Value[], versions: readonly VersionName[]): StoredRowState {
    return this.#work.guard(() =>
      rowState(this.#engine, table, key, versions, this.#gate.waiting()),
    );
  }

  mergeRows(
    wallMs: number,
    rows: readonly RowState[],
  ): { readonly changed: number; readonly summary: StoreSummary } {
    const changed = this.#work.merge(() => mergeRowStates(this.#engine, wallMs, rows));
    if (this.#cluster.isBehind) this.schemaChanges.follower.follow(wallMs);
    return { changed, summary: this.summary() };
  }

  /** Syncs the file, and drops the content of overwritten versions. @param upTo a log id; later versions keep their content */
  checkpoint(upTo = Infinity): void {
    this.#work.guard(() => this.#engine.checkpoint(upTo));
  }

  /** Removes from the list of left-out writes (`patina left-out`) those that have been applied after all. */
  unlistApplied(): void {
    this.#work.guard(() => this.#order.unlistApplied(this));
  }

  /** Writes buffered clocks and versions to their tables. The store does so by itself when there are many. */
  fold(): void {
    this.#work.guard(() => this.#engine.flushNow());
  }

  get baseline(): readonly VersionRange[] {
    return this.#engine.baseline.ranges;
  }

  setBaseline(versions: readonly VersionRange[]): void {
    const engine = this.#engine;
    this.#work.guard(() => engine.inTransaction(() => engine.baseline.set(versions)));
  }

  get collection(): PurgeState {
    return this.#engine.purges.collection;
  }

  keepCollection(collection: PurgeState): void {
    const engine = this.#engine;
    this.#work.guard(() => {
      engine.inTransaction(() => {
        if (differInEra(collection, engine.purges.collection))
          this.schemaChanges.undoing.beforePurging();
        engine.purges.keep(collection);
      });
      engine.checkpoint();
    });
    this.#gate.reset();
  }

  strippedVersions(): Pick<Chunk, "actor" | "version" | "hlc">[] {
    return this.#work.guard(() => [...readStripped(this.#engine)]);
  }

  waitingVersions(): readonly VersionRange[] {
    const waiting = this.#work.guard(() => quarantinedVersions(this.#engine));
    return waiting.map(({ actor, version }) => ({ actor, from: version, to: version }));
  }

  asCopyOf(source: Store, work: () => void): void {
    assert(source instanceof SqliteStore, "a store is copied from a store of the same kind");
    source.fold();
    this.#engine.roots = new Roots(source.#engine);
    try {
      work();
    } finally {
      this.#engine.roots = null;
    }
  }

  copyStripped(
    source: Store,
    wallMs: number,
    group: TableGroup,
    takes: (origin: Origin) => boolean = () => true,
  ): readonly string[] {
    assert(source instanceof SqliteStore, "a store is copied from a store of the same kind");
    source.fold();
    const [any] = readStripped(source.#engine);
    if (any === undefined) return [];
    // The schema's rows are not applied before the next merge, since the versions that complete them are yet to come.
    const needsTable = group === "schema" && source.#engine.plans.has(schemaTable);
    if (needsTable || this.#cluster.isBehind) this.schemaChanges.follower.follow(wallMs);
    return this.#work.merge(() => {
      const lacking = copyStripped(source.#engine, this.#engine, wallMs, group, takes);
      applyCensuses(this.#engine);
      return lacking;
    });
  }

  /** The last purge round (era) with `erases` whose tombstones and contents `forgetDead` has dropped since the store opened. */
  get purgedEra(): number {
    return this.#dead.purgedEra;
  }

  /** Why `forgetDead` could not finish the current era's purge; null if nothing has stopped it. */
  get whyUnpurged(): string | null {
    return this.#dead.whyUnfinished;
  }

  forgetDead(maxRows: number): boolean {
    return this.#work.guard(() => this.#dead.purgeSome(maxRows));
  }

  /** Applies schema files to this node alone; compare `changeSchema`. @param options the same as at startup. */
  migrate(
    wallMs: number,
    schema: readonly (string | SchemaSource)[],
    options: ApplyOptions = {},
  ): ReceiveOutcome {
    return this.schemaChanges.follower.migrate(wallMs, schema.map(asSource), options);
  }

  /**
   * Changes the schema of the whole cluster: the differences are written as rows, which every node applies, including
   * this one.
   * @returns the resulting versions, several if rows are copied; no chunks if the cluster has this schema already.
   * @throws SchemaRefusedError
   */
  changeSchema(
    wallMs: number,
    schema: readonly (string | SchemaSource)[],
    options: ApplyOptions = {},
  ): CommitOutcome {
    return this.schemaChanges.schemaWriter.change(wallMs, schema.map(asSource), options);
  }

  /** Tries a change on an empty copy of the schema. @throws SchemaRefusedError if the change is not possible */
  #dryRunSchema(sources: readonly SchemaSource[], options: ApplyOptions): void {
    const { actor } = this;
    const schema = storedStatements(this.#engine.db);
    using copy = closing(new SqliteStore({ path: ":memory:", actor, schema }));
    copy.#tables.change(sources, options);
  }

  /** The cluster's schema, and how much of it this node has applied. */
  get cluster(): Pick<ClusterSchema, "rows" | "left" | "unlike" | "compare" | "settleNames"> {
    return this.#cluster;
  }

  /** Counts changes of the schema that came from the cluster. */
  get followed(): number {
    return this.schemaChanges.follower.followed;
  }

  /**
   * From now on, reports which rows each commit and merge changed, in order.
   * @param listener null stops the reports.
   * @param tables the tables to watch, in lower case; null for all.
   * @param exact the tables for which every row is reported, with what happened to it.
   * @param former the columns whose values before each commit are reported too.
   */
  onChanges(
    listener: ChangeListener | null,
    tables: ReadonlySet<string> | null = null,
    exact: ReadonlySet<string> = new Set(),
    former: FormerColumns = new Map(),
  ): void {
    this.#work.guard(() => this.#engine.changes.listen(listener, tables, exact, former));
  }

  /** The id of the last commit (see `ChangeListener`). */
  get lastCommit(): number {
    return this.#engine.changes.commitOf(this.#engine.lastId);
  }

  /** Live rows that violate a CHECK or a foreign key after a merge. */
  conflicts(): Conflict[] {
    return this.#conflicts.list();
  }

  rows(table: string): Iterable<readonly Value[]> {
    const plan = this.#engine.plans.get(table);
    if (plan === undefined) throw new RangeError(`no such table: ${table}`);
    return readTable(this.#engine, plan);
  }

  /** Records that no other node uses this actor id, and that peers reach this node at `address`. */
  settle(address: string): void {
    this.#work.guard(() => this.opening.settle(address));
  }

  /** Which id the store replaced on opening, and why; null if it kept the file's ids. */
  get renewal(): Renewal | null {
    return this.opening.renewal;
  }

  counts(): StoreCounts {
    return this.#work.guard(() => countStore(this.#engine));
  }

  /** The number of rows that `conflicts` lists. Scans all rows of tables with a CHECK or a foreign key. */
  conflictCount(): number {
    return this.#conflicts.count();
  }

  /** Replaces the signing key; null turns signing off. */
  setSealer(sealer: Sealer | null): void {
    this.#engine.sealer = sealer;
  }

  /** Writes as `actor` from now on. The id must never have been used. */
  renew(actor: ActorId): void {
    this.#work.guard(() => this.#engine.renew(actor, null));
  }

  /** Signs the chunk with this store's key; returns it unchanged if signing is off. */
  sealed(chunk: Chunk): Chunk {
    const { sealer } = this.#engine;
    return sealer === null ? chunk : { ...chunk, seal: sealer.seal(chunk) };
  }

  /** The saved credentials, ordered by key id. */
  credentials(): Uint8Array[] {
    return this.#work.guard(() => loadCredentials(this.#engine));
  }

  saveCredential(key: Uint8Array, credential: Uint8Array): void {
    this.#work.guard(() => saveCredentials(this.#engine, [[key, credential]]));
  }

  /** The identity epoch last saved. */
  get epoch(): number {
    return this.#engine.identity.epoch;
  }

  get nodeId(): NodeId {
    return this.#engine.identity.node;
  }

  /** Saves the node's identity epoch, which must never decrease. */
  saveEpoch(epoch: number): void {
    this.#engine.saveEpoch(epoch);
  }

  // Shortcuts for the methods of `file`.

  sizeBytes(): number {
    return this.file.sizeBytes();
  }

  walBytes(): number {
    return this.file.walBytes();
  }

  checkpointWal(options?: CheckpointOptions): WalCheckpoint {
    return this.file.checkpointWal(options);
  }

  vacuum(): void {
    this.file.vacuum();
  }

  vacuumSome(pages: number): number {
    return this.file.vacuumSome(pages);
  }

  backupTo(to: string): Copied {
    return this.file.backupTo(to);
  }

  close(): void {
    try {
      if (!this.#work.isBroken) this.#work.guard(() => this.#engine.close());
    } finally {
      this.#engine.history?.files.close();
      this.file.freeSpace.stop();
      closeKeepingLog(this.#engine.db);
      this.file.freeSpace.close();
      this.#lock?.close();
    }
  }

  /** Closes the file as a crash would leave it: for tests and simulated disks. */
  abandon(): void {
    this.#engine.db.close();
    this.file.freeSpace.close();
    this.#lock?.close();
  }
}

function asSource(schema: string | SchemaSource, i: number): SchemaSource {
  return typeof schema === "string" ? { name: `schema ${i + 1}`, text: schema } : schema;
}
