/**
 * Changes the schema of an open store, from the node's files or from the cluster's schema rows. Versions that waited
 * for a table or column are applied as soon as it exists.
 */
import type { Canary } from "../../../../core/schema/canary.ts";
import {
  nextStep,
  opOfStep,
  type Dropped,
  type SchemaStep,
  type Successor,
  activeChanges,
  stepsIn,
  tablesDigest,
} from "../../../../core/schema/schema-history.ts";
import { type Applied, opOfApplied } from "../../../../core/rejoin/applied-writes.ts";
import { restoredIds } from "../../../../core/schema/schema-names.ts";
import { droppedBy, restoredBy } from "../../../../core/schema/schema-undo.ts";
import { goneIn, schemaTable } from "../../../../core/schema/schema-rows.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type {
  Chunk,
  Op,
  CommitOutcome,
  ReceiveOutcome,
  VersionOutcome,
  VersionRange,
} from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { StoreError } from "../../../base/sqlite/store-error.ts";
import { isSomeDue, releaseCopies, releaseQuarantined } from "../merge/quarantine.ts";
import { receiveVersions } from "../merge/receive.ts";
import type { ApplyOptions } from "../schema/apply-schema.ts";
import { SchemaRefusedError } from "../schema/schema-refusal.ts";
import type { ClusterSchema, SchemaWrites } from "../schema/cluster-schema.ts";
import { MissingAsideTableError } from "../tables/row-store.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { type Backfill, backfill, backfillFor } from "./backfill.ts";
import { copyRows } from "./copy-rows.ts";
import { CopyWriter } from "./copy-writer.ts";
import { heldWhole, LateRows } from "./late-rows.ts";
import { rebuiltBy, refuseRebuild, replicatedIn, successorsOf, tagsOf } from "../schema/rebuilt.ts";
import { carryLateRows } from "./late-rebuilt.ts";
import { droppedTotals, withoutCounted } from "./conversion/dropped-totals.ts";
import { countLeftOut } from "../database/left-out-table.ts";
import { RestoredWrites } from "./restored-writes.ts";
import { copiesOf, savedLateRows } from "./late-undone.ts";
import type { LeftOut } from "../../../../core/node/left-out.ts";
import { type NotUndoable, type Undoable, UndoChoice } from "./undo-choice.ts";
import type { MadeUp } from "./local-tables.ts";
import { tryLocalTables, UndoCopies, type UndoTrial } from "./undo-trial.ts";
import { UndoSources } from "./undo-sources.ts";
import {
  type LatePart,
  type Lost,
  regionalTables,
  undoKeptMs,
  type UndoRecord,
  UndoRecords,
} from "./schema-undo.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
  type SplitSchema,
} from "../../../../core/schema/schema-source.ts";
import type { TableChanges } from "./table-changes.ts";
import { positionTableSql } from "../sequences/positions.ts";
import { LateWrites } from "./conversion/late-writes.ts";
import { redefinitions } from "./conversion/redefinitions.ts";
import { type Conversion, type ConversionStep, opOfConversion } from "./conversion/conversions.ts";

/** What `SchemaChanges` needs from the store. */
export interface ChangingStore {
  /** Runs work that touches the file. @throws StoreError */
  guard<T>(work: () => T): T;
  /** Runs work that merges rows. @throws StoreError */
  merge<T>(work: () => T): T;
  /** @param also runs in the same transaction; what it writes is not replicated */
  commit(wallMs: number, ops: readonly Op[], also?: () => void): CommitOutcome;
  /** Tries a change on an empty copy of the schema. @throws SchemaRefusedError */
  prove(sources: readonly SchemaSource[], options: ApplyOptions): void;
}

const noWrites: SchemaWrites = { found: [], changed: [] };

export class SchemaChanges {
  readonly #store: ChangingStore;
  readonly #engine: Engine;
  readonly #tables: TableChanges;
  readonly #cluster: ClusterSchema;
  readonly #undo: UndoRecords;
  readonly #sources: UndoSources;
  readonly #choice: UndoChoice;
  readonly late: LateRows;
  readonly lateWrites: LateWrites;
  /** Whether changes leave a record for the `lateWrites` of other nodes. The simulator's stores leave none. */
  recordsConversions = false;
  /** What the last `change` has recreated. */
  recreated: readonly Successor[] = [];
  /** Counts changes that came from the cluster. */
  followed = 0;
  /** Whether an undo may have arrived that lacks rows written by this node. */
  #mayRestore = true;
  /** For each undo whose regional rows have not arrived, the versions that insert them. */
  #awaited: (readonly VersionRange[])[] = [];
  #isUnfinished = false;
  /** Copies that the last `apply` has applied with their tables. */
  #filled: readonly VersionOutcome[] = [];

  constructor(store: ChangingStore, engine: Engine, tables: TableChanges, cluster: ClusterSchema) {
    this.#store = store;
    this.#engine = engine;
    this.#tables = tables;
    this.#cluster = cluster;
    this.#undo = new UndoRecords(engine);
    this.#sources = new UndoSources(engine);
    this.#choice = new UndoChoice(engine, this.#undo, this.#sources);
    this.late = new LateRows(engine, {
      commit: (wallMs, ops, also) => this.#followOwn(wallMs, store.commit(wallMs, ops, also)),
      copy: (wallMs, chunks) => this.#receiveOwn(wallMs, chunks),
    });
    this.lateWrites = new LateWrites(
      engine,
      (...write) => this.receiveOwnWith(...write),
      () => stepsIn(this.#cluster.rows()),
    );
  }

  /** The wall-clock time at which the node started. */
  get upSinceMs(): number {
    return this.#sources.upSinceMs;
  }

  set upSinceMs(wallMs: number) {
    this.start(wallMs);
  }

  /** Call when the node starts to take part in the cluster. */
  start(wallMs: number): void {
    this.#sources.upSinceMs = wallMs;
    this.#sources.beganEmpty = !Iterator.from(this.#engine.actors.logs).some(
      ({ head }) => head > 0,
    );
  }

  /** Call before markers are received in place of versions. */
  beforeMarkers(wallMs: number, ranges: readonly VersionRange[]): void {
    const news = this.#sources.noteMarkers(wallMs, ranges);
    const regional = news.filter(({ actor }) => this.#engine.region.has(actor));
    if (regional.length > 0) this.#store.guard(() => this.#undo.noteMarkers(regional));
  }

  /** Runs work that tries a change and leaves the store as it was. @throws StoreError */
  trial<T>(work: () => T): T {
    return this.#store.guard(work);
  }

  /** Applies the node's own schema files. @throws SchemaRefusedError */
  migrate(wallMs: number, sources: readonly SchemaSource[], options: ApplyOptions): ReceiveOutcome {
    this.#store.guard(() => {
      this.apply(sources, options);
    });
    return this.#store.merge(() => releaseQuarantined(this.#engine, wallMs));
  }

  /**
   * Implements `SqliteStore.changeSchema`.
   * @throws SchemaRefusedError
   */
  change(wallMs: number, files: readonly SchemaSource[], options: ApplyOptions): CommitOutcome {
    const before = storedSchema(this.#engine.db);
    const { sources, split, anew, unrebuilt } = this.#resolveIdentities(files, before, options);
    const undone = this.#undo.find(options.undoes);
    this.recreated = anew;
    const asked = splitSchema(files);
    const step = this.#nextStep(wallMs, undone ?? null, {
      anew,
      drops: undone === undefined ? this.#dropsOf(before, split.objects) : [],
      back:
        undone !== undefined && asked.ok ? restoredIds(before, asked.objects, split.objects) : [],
    });
    this.#store.guard(() => {
      // A destructive change is applied only after it is committed. Otherwise a full disk could leave it on this node
      // alone.
      if (options.mayDrop === undefined) this.#tables.apply(sources, { ...options, own: true });
      else {
        if (!this.#engine.isEnclosed) this.#store.prove(sources, options);
        this.#cluster.makeTable((all, how) => this.#tables.apply(all, how));
      }
      const keep = (): void => {
        const had = (tables: readonly string[]) => this.#sources.had(wallMs, tables);
        if (step.undoes === null) this.#undo.keep(step.id, before, split.objects, had);
        else this.#undo.note(step.id);
      };
      this.#keepUnlessDiskFull(keep, [step.id]);
    });
    const writes = this.#cluster.changesFor(before, split.objects, step.undoes !== null);
    const isSame = writes.found.length + writes.changed.length === 0;
    if (isSame && step.undoes === null) return this.#write(wallMs, []);
    const tables = replicatedIn(split.objects);
    const copies = options.isBackfilled === true;
    const steps = this.recordsConversions ? redefinitions(before, split.objects, anew) : [];
    const dropped = steps.length === 0 ? [] : droppedBy(replicatedIn(before), tables);
    const totals = droppedTotals(this.#engine, dropped);
    const record =
      steps.length === 0 ? [] : [opOfConversion(this.#engine, steps, undefined, { totals })];
    const { isCutOff = false } = options;
    const all = { ...writes, changed: [...writes.changed, ...record], isCutOff };
    return this.#writeStep(wallMs, { ...step, copies }, all, (writer) => {
      if (undone !== undefined) {
        this.#copyBack(writer, step, undone, undone.lost, tables);
        this.#undo.convertBack(writer, undone, tables);
      }
      const wanted = new Map(replicatedIn(unrebuilt).map((table) => [table.name, table]));
      for (const table of tables) {
        const unfilled = backfillFor(this.#engine, table, undone !== undefined);
        if (unfilled !== null) backfill(this.#engine, writer, unfilled);
        if (undone !== undefined) continue;
        const successor = anew.find(({ to }) => to === idOf(table));
        copyRows(this.#engine, writer, wanted.get(table.name) as TableSchema, table, successor);
      }
    });
  }

  /** Begins a transaction around several changes and local transactions. @returns the function that ends it */
  enclose(): (commits: boolean) => void {
    const engine = this.#engine;
    const [forget, freed, isUnfinished] = [
      this.#cluster.mark(),
      [...engine.freed],
      this.#isUnfinished,
    ];
    // Positions outlive a rollback.
    engine.db.exec(positionTableSql);
    engine.enclose();
    return (commits) => {
      if (commits) this.#tables.renewView();
      engine.endEnclosing(commits);
      if (commits) return;
      forget();
      engine.freed = freed;
      this.#isUnfinished = isUnfinished;
      this.#tables.afterRollback();
    };
  }

  /** Writes a bracket: peers apply the versions between two of them together (OR03). Call within `enclose`. */
  writeBracket(wallMs: number): CommitOutcome {
    const writer = new CopyWriter(this.#engine, wallMs);
    writer.addBracket();
    return this.#receiveOwn(wallMs, writer.chunks);
  }

  /** Writes one slice of a backfill. @returns also what is left, or null */
  backfill(wallMs: number, work: Backfill): [CommitOutcome, Backfill | null] {
    const engine = this.#engine;
    const writer = new CopyWriter(engine, wallMs);
    const rest = this.#store.guard(() =>
      backfill(engine, writer, work, engine.thresholds.backfillRows),
    );
    return [this.#receiveOwn(wallMs, writer.chunks), rest];
  }

  #dropsOf(before: readonly SchemaObject[], next: readonly SchemaObject[]): Dropped[] {
    return droppedBy(replicatedIn(before), replicatedIn(next)).map((one) => {
      return { ...one, digest: this.#engine.byId.get(one.table)?.sum.hex() ?? "" };
    });
  }

  #copyBack(
    writer: CopyWriter,
    step: SchemaStep,
    record: UndoRecord,
    lost: readonly Lost[],
    tables: readonly TableSchema[],
  ): void {
    this.#undo.copyBack(writer, record, lost, [...stepsIn(this.#cluster.rows()), step], tables);
  }

  /** Stores a change and the rows it copies in one transaction. */
  #writeStep(
    wallMs: number,
    step: SchemaStep,
    { found, changed: ops, isCutOff = false }: SchemaWrites & Pick<ApplyOptions, "isCutOff">,
    copy: (writer: CopyWriter) => void,
  ): CommitOutcome {
    const writer = new CopyWriter(this.#engine, wallMs);
    this.#store.guard(() => {
      writer.recordSchema(found);
      // A migration has brackets of its own.
      if (!this.#engine.isEnclosed) writer.beginWhole();
      copy(writer);
    });
    const hasCopies = writer.chunks.length > 0;
    const inserts = step.undoes === null ? [] : writer.inserts.ranges();
    const copied = { copies: step.copies || hasCopies, ...(inserts.length > 0 ? { inserts } : {}) };
    const all = [...ops, opOfStep({ ...step, ...copied })];
    if (!hasCopies && !isCutOff) return this.#write(wallMs, all);
    writer.writeSchema(all, isCutOff);
    writer.endWhole();
    return this.#followOwn(wallMs, this.#receiveOwn(wallMs, writer.chunks));
  }

  #receiveOwn(wallMs: number, chunks: readonly Chunk[]): CommitOutcome {
    try {
      const { summary } = this.#store.merge(() =>
        receiveVersions(this.#engine, wallMs, chunks, []),
      );
      return { type: "committed", chunks, summary };
    } catch (error) {
      if (!(error instanceof StoreError) || error.damaged) throw error;
      return { type: "failed", code: error.code, error: error.message };
    }
  }

  /** Stores versions of this node that no statement has made, and runs `also`, in one transaction. */
  receiveOwnWith(wallMs: number, chunks: readonly Chunk[], also: () => void): CommitOutcome {
    const end = this.enclose();
    try {
      const outcome = this.#receiveOwn(wallMs, chunks);
      if (outcome.type === "committed") also();
      end(outcome.type === "committed");
      return outcome;
    } catch (error) {
      end(false);
      throw error;
    }
  }

  /** Records what a migration's statements did. Call within `enclose`. @param result a chunk of their version */
  writeConversion(
    wallMs: number,
    steps: readonly ConversionStep[],
    result: Chunk | undefined,
    recent: Conversion["recent"],
  ): CommitOutcome {
    this.#makeSchemaTable();
    return this.#write(wallMs, [opOfConversion(this.#engine, steps, result, { recent })]);
  }

  /**
   * Records that left-out writes were applied. To the turn this is a migration, so the next holder waits for it.
   * @param also runs in the same transaction
   */
  writeApplied(wallMs: number, records: readonly Applied[], also: () => void): CommitOutcome {
    this.#makeSchemaTable();
    const { identity, own } = this.#engine;
    const ops = [
      opOfApplied(`${identity.actor}/${own.head + 1}`, records),
      opOfConversion(this.#engine, [], undefined),
    ];
    return this.#followOwn(wallMs, this.#store.commit(wallMs, ops, also));
  }

  /** Commits rows of the cluster's schema, and applies them on this node first. */
  #write(wallMs: number, ops: readonly Op[]): CommitOutcome {
    return this.#followOwn(wallMs, this.#store.commit(wallMs, ops));
  }

  #followOwn(wallMs: number, outcome: CommitOutcome): CommitOutcome {
    if (outcome.type === "failed") return outcome;
    this.#isUnfinished = true;
    this.finish(wallMs);
    return { ...outcome, summary: this.#engine.summary() };
  }

  /** Whether a change that this node committed is not applied here yet, because the disk was full. */
  get isUnfinished(): boolean {
    return this.#isUnfinished;
  }

  /** Applies the change that this node wrote. It is already committed, and replicates even if this fails. */
  finish(wallMs: number): void {
    try {
      this.#store.guard(() => this.apply(null, {}));
      this.follow(wallMs);
      this.#isUnfinished = false;
    } catch (error) {
      if (!(error instanceof StoreError) || error.damaged) throw error;
    }
  }

  /** @param undone the record whose rows the step restores @param undoes the change, if that is not the record's own */
  #nextStep(
    wallMs: number,
    undone: UndoRecord | null,
    { anew = [], drops = [], back = [] }: Partial<Pick<SchemaStep, "anew" | "drops" | "back">>,
    undoes = undone?.id ?? null,
  ): SchemaStep {
    const { identity, actors, region } = this.#engine;
    const version = (actors.find(identity.actor)?.head ?? 0) + 1;
    const isOfRegion = undone !== null && regionalTables(undone).length > 0;
    const steps = stepsIn(this.#cluster.rows());
    const id = `${identity.actor}/${version}`;
    const held = anew.length + drops.length > 0 ? heldWhole(this.#engine) : {};
    const heads = Object.entries(drops.length > 0 ? this.#sources.heads() : {});
    return nextStep(steps, id, wallMs, undoes, {
      region: isOfRegion ? region.name : null,
      anew,
      drops,
      held,
      ahead: Object.fromEntries(heads.filter(([actor, head]) => head > (held[actor] ?? 0))),
      by: this.#cluster.name,
      home: region.name,
      back,
      upTo: undone?.had?.held ?? {},
      from: steps.length === 0 ? this.#tablesDigest() : null,
    });
  }

  #tablesDigest(): string {
    return tablesDigest(replicatedIn(storedSchema(this.#engine.db)));
  }

  /** Tables whose versions some nodes apply first. */
  canaries(): readonly Canary[] {
    return this.#cluster.canaries();
  }

  /** Applies the canary versions whose hold time is over. Null if there are none. */
  releaseDue(wallMs: number): ReceiveOutcome | null {
    const engine = this.#engine;
    if (engine.held.size === 0) return null;
    engine.nowMs = wallMs;
    if (!isSomeDue(engine)) return null;
    this.followed++;
    return this.#store.merge(() => releaseQuarantined(engine, wallMs, true));
  }

  /** @param ops results of `opOfCanary` */
  orderCanaries(wallMs: number, ops: readonly Op[]): CommitOutcome {
    this.#makeSchemaTable();
    return this.#write(wallMs, ops);
  }

  #makeSchemaTable(): void {
    if (this.#engine.plans.has(schemaTable)) return;
    this.#store.guard(() => {
      this.#cluster.makeTable((sources, how) => this.#tables.apply(sources, how));
    });
  }

  /** The requested schema, with each table and column tied to its identity. @throws SchemaRefusedError */
  #resolveIdentities(
    files: readonly SchemaSource[],
    before: readonly SchemaObject[],
    { undoes, mayDrop }: ApplyOptions,
  ): {
    readonly sources: readonly SchemaSource[];
    readonly split: Extract<SplitSchema, { ok: true }>;
    readonly anew: readonly Successor[];
    /** The same objects, with the former ids of what is rebuilt. */
    readonly unrebuilt: readonly SchemaObject[];
  } {
    const isOld = undoes !== undefined;
    const settle = (anew?: ReadonlyMap<string, string>) => {
      const sources = this.#cluster.settleNames(files, isOld, anew);
      const split = splitSchema(sources);
      if (!split.ok) throw new SchemaRefusedError(split.refusal);
      return { sources, split };
    };
    const first = settle();
    const unrebuilt = first.split.objects;
    const rebuilt = mayDrop === undefined ? [] : rebuiltBy(before, first.split.objects);
    if (rebuilt.length === 0) return { ...first, anew: [], unrebuilt };
    // An undo needs no check: it restores the earlier rows.
    for (const one of isOld ? [] : rebuilt) {
      const object = first.split.objects.find(({ name }) => name === one.to.name) as SchemaObject;
      refuseRebuild(this.#engine, one, object);
    }
    const settled = settle(tagsOf(rebuilt));
    return { ...settled, anew: successorsOf(rebuilt, settled.split.objects), unrebuilt };
  }

  /** @param sources the node's schema files; null to keep the previous ones. @returns whether anything changed. */
  apply(sources: readonly SchemaSource[] | null, options: ApplyOptions): boolean {
    const changed = this.#applySources(sources, options);
    this.#tables.adoptGone();
    const { db } = this.#engine;
    const pending = this.#undo.pending();
    if (pending.length > 0)
      this.#engine.inTransaction(() => this.#undo.settle(pending, storedSchema(db)));
    const steps = stepsIn(this.#cluster.rows());
    if (changed) this.#undo.followRestored(activeChanges(steps)[0]?.id);
    this.#undo.followLocalRows(steps);
    return changed;
  }

  #applySources(sources: readonly SchemaSource[] | null, options: ApplyOptions): boolean {
    const steps = stepsIn(this.#cluster.rows());
    const fill = (): void => {
      this.#filled = releaseCopies(this.#engine);
    };
    this.late.wake();
    this.lateWrites.wake();
    this.#mayRestore = true;
    return this.#cluster.apply(sources, options, (all, given) => {
      if (all !== null) this.#keepForUndo(all);
      const keepRows = this.#undo.rowKeeper(steps, all ?? []);
      const leaving: ApplyOptions["leaving"] = (plan, rows) => {
        this.late.take(steps, plan, rows);
        keepRows(plan, rows);
      };
      const how = { ...given, leaving, localUndo: this.#undo.localUndo(steps) };
      const needsRows = (plan: TablePlan): boolean => this.late.takes(steps, plan);
      this.#filled = [];
      try {
        const hasCopies = steps.some(({ copies }) => copies);
        return this.#tables.change(all, { ...how, fill: hasCopies ? fill : undefined }, needsRows);
      } catch (error) {
        if (!(error instanceof MissingAsideTableError)) throw error;
        // SQLite rejected a copied row. Retry without the copies: their later release from quarantine creates an aside
        // table for it.
        return this.#tables.change(all, how, needsRows);
      }
    });
  }

  /**
   * Applies any schema rows that a merge brought.
   * @returns the merge's outcome, plus the versions this released from quarantine.
   */
  followAfter(wallMs: number, outcome: ReceiveOutcome): ReceiveOutcome {
    const cluster = this.#cluster;
    if (!cluster.isBehind && !cluster.isAwaited(outcome)) return outcome;
    const late = new Map<string, VersionOutcome>(
      this.follow(wallMs).map((one) => [`${one.actor} ${one.version}`, one]),
    );
    const versions = outcome.versions.map((one) => {
      const key = `${one.actor} ${one.version}`;
      const now = one.type === "quarantined" ? (late.get(key) ?? one) : one;
      late.delete(key);
      return now;
    });
    return { ...outcome, versions, late: [...late.values()], summary: this.#engine.summary() };
  }

  /** Catches up with the cluster's schema. @returns the versions this released from quarantine. */
  follow(wallMs: number | null): readonly VersionOutcome[] {
    const applied: VersionOutcome[] = [];
    const release = (): void => {
      applied.push(...this.#store.merge(() => releaseQuarantined(this.#engine, wallMs)).versions);
    };
    this.followed++;
    this.#store.guard(() =>
      this.#cluster.makeTable((sources, options) => this.#tables.apply(sources, options)),
    );
    release();
    // The released versions may themselves change the schema.
    while (this.#cluster.isBehind) {
      this.#store.guard(() => this.apply(null, {}));
      applied.push(...this.#filled);
      release();
    }
    return applied;
  }

  // Undoing the last change

  /** Saves undo data before a change to the cluster's schema is applied here. @param next the new schema */
  #keepForUndo(next: readonly SchemaSource[]): void {
    const rows = this.#cluster.rows();
    const steps = stepsIn(rows);
    this.#undo.beforeDrop(goneIn(rows).tables, steps);
    const seen = this.#undo.seen();
    const news = steps.filter(({ id }) => !seen.has(id));
    if (news.length === 0) return;
    const split = splitSchema(next);
    const changes = news.filter(({ undoes }) => undoes === null);
    const last = changes.at(-1);
    const ids = news.map(({ id }) => id);
    this.#keepUnlessDiskFull(() => {
      if (last !== undefined && split.ok) {
        // Changes that arrive together cannot be undone one by one here. Their rows are still saved: an undo elsewhere
        // lacks those of local tables, of other regions, and this node's latest writes.
        const isAlone = news.every(({ id, undoes }) => (undoes ?? id) === last.id);
        const isShared = !isAlone || !this.#wasThereFor(last);
        const atMs = (changes[0] as SchemaStep).atMs;
        const had = (tables: readonly string[]) => this.#sources.had(atMs, tables);
        this.#undo.keep(last.id, storedSchema(this.#engine.db), split.objects, had, isShared);
      }
      for (const id of ids) this.#undo.note(id);
    }, ids);
  }

  /**
   * Whether this node was already a member when the change was made. A node that joined later lacks the previous schema
   * or rows, so its undo would drop what it should restore.
   */
  #wasThereFor({ atMs, from }: SchemaStep): boolean {
    return !this.#undo.isNew || (this.#sources.upSinceMs <= atMs && from === this.#tablesDigest());
  }

  /** Skips the undo copy on a full disk: otherwise no table could be dropped to free space. */
  #keepUnlessDiskFull(keep: () => void, ids: readonly string[]): void {
    const engine = this.#engine;
    try {
      engine.inTransaction(keep);
    } catch (error) {
      if ((error as { readonly code?: unknown }).code !== "SQLITE_FULL") throw error;
      engine.inTransaction(() => {
        for (const id of ids) this.#undo.note(id);
      });
    }
  }

  /** The next change that can be undone; see `UndoChoice.next`. */
  undoable(wallMs: number, asked: string | null = null, mayLack = false): Undoable | NotUndoable {
    return this.#choice.next(stepsIn(this.#cluster.rows()), wallMs, asked, mayLack);
  }

  /** Undoes the change: restores the schema and the data it dropped. */
  undo(
    wallMs: number,
    what: Pick<Undoable, "record" | "schema"> & Partial<Undoable>,
  ): CommitOutcome {
    const found = { change: what.record.id, lost: what.record.lost, ...what };
    const { record, schema, change } = found;
    const outcome =
      schema === null
        ? this.#restoreRegion(wallMs, found)
        : this.change(wallMs, schema, { mayDrop: () => true, undoes: change });
    if (this.#isUsedUp(stepsIn(this.#cluster.rows()), record)) this.#forget(record.id);
    return outcome;
  }

  /**
   * Whether all saved data of the record has been restored. A local table whose rows do not fit stays as it is, and
   * gets its saved values once they do.
   */
  #isUsedUp(steps: readonly SchemaStep[], record: UndoRecord): boolean {
    const mayWait = (record.local ?? []).length > 0 && this.#cluster.left.length > 0;
    return !this.#isUnfinished && !mayWait && this.#choice.isUsedUp(steps, record);
  }

  /** What `undo` would write on this node. Nothing is changed. @throws SchemaRefusedError */
  tryUndo({ record, schema, lost, change }: Undoable): UndoTrial {
    const engine = this.#engine;
    const copies = new UndoCopies();
    const steps = stepsIn(this.#cluster.rows());
    if (schema === null) {
      const tables = [...engine.plans.values()].map((plan) => plan.schema);
      return { copies, madeUp: this.#undo.copyBack(copies, record, lost, steps, tables) };
    }
    const { step, objects } = this.#undoStep(record, schema, change);
    const tables = replicatedIn(objects);
    return { copies, madeUp: this.#undo.copyBack(copies, record, lost, [...steps, step], tables) };
  }

  /** As `tryUndo`, for local tables. @throws SchemaRefusedError if their rows do not fit */
  tryLocalUndo({ record, schema, change }: Undoable): MadeUp[] {
    if (schema === null) return [];
    const { step, sources, objects } = this.#undoStep(record, schema, change);
    const undo = this.#undo.localUndo([...stepsIn(this.#cluster.rows()), step]);
    return tryLocalTables(this.#engine, sources, objects, undo);
  }

  #undoStep(record: UndoRecord, schema: readonly SchemaSource[], undoes: string) {
    const before = storedSchema(this.#engine.db);
    const options = { mayDrop: () => true, undoes };
    const { sources, split } = this.#resolveIdentities(schema, before, options);
    const asked = splitSchema(schema);
    const back = asked.ok ? restoredIds(before, asked.objects, split.objects) : [];
    return { step: this.#nextStep(0, record, { back }), sources, objects: split.objects };
  }

  #restoreRegion(wallMs: number, { record, change, lost }: Undoable): CommitOutcome {
    const step = this.#nextStep(wallMs, record, {}, change);
    const tables = [...this.#engine.plans.values()].map(({ schema }) => schema);
    return this.#writeStep(wallMs, step, noWrites, (writer) =>
      this.#copyBack(writer, step, record, lost, tables),
    );
  }

  /** Call inside the transaction that allows tombstones to be collected. */
  beforeCollecting(): void {
    this.#undo.forgetDeleted();
  }

  /** Call when the node moves to another region. */
  forgetRegion(): void {
    if (this.#undo.withLostRows().length + this.#undo.lateParts().length === 0) return;
    this.#store.guard(() => this.#engine.inTransaction(() => this.#undo.forgetRegion()));
  }

  /** Carries over writes made to tables before their change was known. */
  *carry(wallMs: number): Generator<CommitOutcome> {
    const corrected = this.lateWrites.settle(wallMs);
    if (corrected?.type === "failed") return;
    if (corrected !== null) yield corrected;
    // If a new key was undone, its maker copies the same rows. It merges them by their stamps, so its copy must be the later.
    if (this.#isRestoreDue) yield* this.#restoreLateRows(wallMs);
    yield* this.late.carry(wallMs, () => this.#cluster.rows());
  }

  /** False if `carry` certainly has nothing to do. */
  get mayCarry(): boolean {
    return this.lateWrites.mayHaveNews || this.late.mayCarry || this.#isRestoreDue;
  }

  get #isRestoreDue(): boolean {
    return this.#mayRestore || this.#awaited.some((versions) => this.#holds(versions));
  }

  #holds(versions: readonly VersionRange[]): boolean {
    const { actors } = this.#engine;
    return versions.every(({ actor, to }) => (actors.find(actor)?.complete ?? 0) >= to);
  }

  /** Copies back this node's writes to dropped tables and columns, if the node that undid the drop lacked them. */
  *#restoreLateRows(wallMs: number): Generator<CommitOutcome> {
    const engine = this.#engine;
    const hasEntries = countLeftOut(engine.statements) > 0;
    const parts = this.#undo.lateParts();
    const steps = parts.length > 0 || hasEntries ? stepsIn(this.#cluster.rows()) : [];
    const restored = new RestoredWrites(engine, steps);
    const used = yield* this.#copyLateRows(wallMs, parts, steps, restored);
    // The disk may be full; retries after the next command.
    if (used === null) return;
    // Until this commits, a restart repeats the copies.
    const finish = (): void => {
      restored.reduceList();
      for (const table of used) engine.db.exec(`DROP TABLE ${table}`);
    };
    if (used.length > 0 || (hasEntries && steps.some(({ back }) => back.length > 0)))
      this.#store.guard(() => engine.inTransaction(finish));
    this.#mayRestore = false;
  }

  /** @returns the tables of the parts that are restored; null if a copy could not be stored */
  *#copyLateRows(
    wallMs: number,
    parts: readonly LatePart[],
    steps: readonly SchemaStep[],
    restored: RestoredWrites,
  ): Generator<CommitOutcome, string[] | null> {
    const engine = this.#engine;
    const used: string[] = [];
    this.#awaited = [];
    for (const part of parts) {
      const back = restoredBy(steps, part);
      const plan = engine.byId.get(back?.table ?? "");
      if (back === null || plan === undefined) continue;
      const undo = part.regional ? this.#choice.undoHere(steps, back.step.undoes) : back.step;
      if (undo === undefined) continue;
      // A region's versions travel apart from the change. Until they are here, its rows would seem to be deleted.
      const inserts = (undo.inserts ?? []).filter(({ actor }) => engine.region.has(actor));
      if (part.regional && !this.#holds(inserts)) {
        this.#awaited.push(inserts);
        continue;
      }
      const target = { ...back, step: undo, plan, steps, isWhole: part.columns === null, wallMs };
      for (const rows of savedLateRows(engine, part.savedIn)) {
        const writer = new CopyWriter(engine, wallMs);
        const copies = copiesOf(engine, rows, target);
        restored.noteCopies(plan, copies, wallMs);
        writer.copy(plan.schema, copies);
        const outcome = this.#receiveOwn(wallMs, writer.chunks);
        if (outcome.type === "failed") return null;
        yield outcome;
      }
      used.push(part.savedIn);
    }
    return used;
  }

  /**
   * Call on a snapshot into which the versions of the `former` database have just been carried.
   * @param former null if its rows must not be used
   * @returns those of the entries that are still left out
   * @throws StoreError
   */
  carryRebuilt(
    wallMs: number,
    former: Engine | null,
    entries: readonly LeftOut[],
  ): readonly LeftOut[] {
    const engine = this.#engine;
    const schema = this.#cluster.rows();
    const steps = stepsIn(schema);
    const left = this.#store.guard(() => carryLateRows(engine, former, wallMs, schema, entries));
    // The first `carry` would do this too, but the rebuild reports how many writes are left out.
    const restored = new RestoredWrites(engine, steps);
    const copying = this.#copyLateRows(wallMs, this.#undo.lateParts(), steps, restored);
    let last = copying.next();
    while (last.done !== true) last = copying.next();
    for (const table of last.value ?? []) engine.db.exec(`DROP TABLE ${table}`);
    return this.#store.guard(() =>
      withoutCounted(engine, steps, left).flatMap(
        (entry) => (last.value === null ? entry : restored.remaining(entry)) ?? [],
      ),
    );
  }

  /** Takes over the late rows of nodes that rebuilt a table and are gone. */
  adopt(wallMs: number): Generator<CommitOutcome> {
    return this.late.adopt(wallMs, this.#cluster.rows());
  }

  /** Frees the data of changes that can no longer be undone. */
  forgetOldUndo(wallMs: number): void {
    this.#store.guard(() => this.late.forgetOld(wallMs, () => stepsIn(this.#cluster.rows())));
    const ids = this.#undo.ids();
    if (ids.length === 0) return;
    const steps = stepsIn(this.#cluster.rows());
    const madeAtMs = new Map(steps.map(({ id, atMs }) => [id, atMs]));
    const undone = new Set(steps.map(({ undoes }) => undoes));
    for (const id of ids) {
      const isOld = wallMs - (madeAtMs.get(id) ?? -Infinity) > undoKeptMs;
      const record = undone.has(id) ? this.#undo.find(id) : undefined;
      if (isOld || (record !== undefined && this.#isUsedUp(steps, record))) this.#forget(id);
    }
  }

  #forget(id: string): void {
    this.#store.guard(() => this.#engine.inTransaction(() => this.#undo.forget(id)));
  }
}
