/**
 * How the schema of an open store changes: by the files of its node, or by rows that the whole cluster shares.
 * Versions that waited for a table or a column are applied as soon as it is there.
 */
import type { Canary } from "../../../core/crdt/canary.ts";
import {
  isSameSchema,
  nextStep,
  opOfStep,
  type SchemaStep,
  type Successor,
  nameOfStep,
  standing,
  stepsIn,
  takenBack,
  takenBackByRegion,
  whyCopiesLack,
} from "../../../core/crdt/schema-history.ts";
import { idOf, type TableSchema } from "../../../core/crdt/schema.ts";
import type {
  Chunk,
  Op,
  CommitOutcome,
  ReceiveOutcome,
  VersionOutcome,
} from "../../../core/node/store.ts";
import type { Capture } from "../capture/capture.ts";
import type { Engine } from "../engine/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { StoreError } from "../file/store-error.ts";
import { holdsAllBefore } from "../merge/merge-versions.ts";
import {
  type HeldVersion,
  isSomeDue,
  lackingCopies,
  releaseCopies,
  releaseQuarantined,
} from "../merge/quarantine.ts";
import { receiveVersions } from "../merge/receive.ts";
import { type ApplyOptions, installCapture, SchemaRefusedError } from "../schema/apply-schema.ts";
import type { ClusterSchema } from "../schema/cluster-schema.ts";
import { NoPlaceAside } from "../tables/row-store.ts";
import { copyToSuccessor, keepDefaults } from "./copy-rows.ts";
import { CopyWriter } from "./copy-writer.ts";
import { heldWhole, LateRows } from "./late-rows.ts";
import { rebuiltBy, refuseRebuild, replicatedIn, successorsOf, tagsOf } from "../schema/rebuilt.ts";
import { regionalTables, undoKeptMs, type UndoRecord, UndoRecords } from "./schema-undo.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
  type SplitSchema,
} from "../sql/schema-source.ts";
import type { TableChanges } from "./table-changes.ts";

/** What the store that is changed does for it. */
export interface ChangingStore {
  /** Runs what touches the file. @throws StoreError */
  guard<T>(work: () => T): T;
  /** Runs what merges rows. @throws StoreError */
  merge<T>(work: () => T): T;
  /** @param also run in the same transaction: what it writes is this node's alone */
  commit(wallMs: number, ops: readonly Op[], also?: () => void): CommitOutcome;
  /** Tries a change on an empty copy of the schema. @throws SchemaRefusedError */
  prove(sources: readonly SchemaSource[], options: ApplyOptions): void;
}

/** The last change of the cluster's schema, as this node can take it back. */
export interface Undoable {
  readonly record: UndoRecord;
  /** What there is to be then; null: it is there, and only rows are lacking still. */
  readonly schema: readonly SchemaSource[] | null;
}

/** Why there is nothing to take back at this node. */
export type NotUndoable =
  /** There is no such change, or it was too long ago. */
  | { readonly why: "none" }
  /** It came to this node together with others, or before the node was there. */
  | { readonly why: "elsewhere" }
  | {
      readonly why: "another";
      /** The one that would be taken back next. */
      readonly next: { readonly name: string; readonly atMs: number };
      /** The last one was taken back with the rows of this region, or of others alone; null: another one was asked for. */
      readonly isHere: boolean | null;
    };

export class SchemaChanges {
  readonly #store: ChangingStore;
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #tables: TableChanges;
  readonly #cluster: ClusterSchema;
  readonly #undo: UndoRecords;
  readonly late: LateRows;
  /** Counts changes that came from the cluster. */
  followed = 0;
  /** Changes that wait for the rows which were copied for them; null: that has to be looked up. */
  #lacking: readonly HeldVersion[] | null = null;
  #isUnfinished = false;
  /** Copies that the last `apply` has applied with their tables. */
  #filled: readonly VersionOutcome[] = [];

  constructor(
    store: ChangingStore,
    engine: Engine,
    capture: Capture,
    tables: TableChanges,
    cluster: ClusterSchema,
  ) {
    this.#store = store;
    this.#engine = engine;
    this.#capture = capture;
    this.#tables = tables;
    this.#cluster = cluster;
    this.#undo = new UndoRecords(engine.db);
    this.late = new LateRows(engine, {
      commit: (wallMs, ops, also) => this.#followOwn(wallMs, store.commit(wallMs, ops, also)),
      copy: (wallMs, chunks) => this.#receiveOwn(wallMs, chunks),
    });
  }

  /** Takes over what the node's own files say. @throws SchemaRefusedError */
  migrate(wallMs: number, sources: readonly SchemaSource[], options: ApplyOptions): ReceiveOutcome {
    this.#store.guard(() => {
      if (this.apply(sources, options)) installCapture(this.#engine, this.#capture);
    });
    return this.#store.merge(() => releaseQuarantined(this.#engine, wallMs));
  }

  /** As `SqliteStore.changeSchema`. @throws SchemaRefusedError */
  change(wallMs: number, files: readonly SchemaSource[], options: ApplyOptions): CommitOutcome {
    const before = storedSchema(this.#engine.db);
    const { sources, split, anew } = this.#settled(files, before, options);
    const step = this.#nextStep(wallMs, options.undoes ?? null, anew);
    this.#store.guard(() => {
      // What takes something away happens once it is written, or a full disk could leave this node alone with it.
      if (options.mayDrop === undefined) this.#tables.apply(sources, { ...options, own: true });
      else {
        this.#store.prove(sources, options);
        this.#cluster.makeTable((all, how) => this.#tables.apply(all, how));
      }
      const keep = (): void => {
        if (step.undoes === null) this.#undo.keep(step.id, before, split.objects);
        else this.#undo.note(step.id);
      };
      this.#keepIfRoom(keep, [step.id]);
      installCapture(this.#engine, this.#capture);
    });
    const ops = this.#cluster.changesFor(before, split.objects, step.undoes !== null);
    if (ops.length === 0 && step.undoes === null) return this.#write(wallMs, []);
    return this.#writeStep(wallMs, step, ops, replicatedIn(split.objects));
  }

  /** A change and the rows that it copies are stored in one transaction. @param tables as they are going to be */
  #writeStep(
    wallMs: number,
    step: SchemaStep,
    ops: readonly Op[],
    tables: readonly TableSchema[],
  ): CommitOutcome {
    const engine = this.#engine;
    const writer = new CopyWriter(engine, wallMs);
    const undone = this.#undo.all().find(({ id }) => id === step.undoes);
    this.#store.guard(() => {
      if (undone !== undefined) this.#undo.copyBack(engine, writer, undone, tables);
      for (const table of tables) {
        const successor = step.anew.find(({ to }) => to === idOf(table));
        if (successor !== undefined && undone === undefined)
          copyToSuccessor(engine, writer, successor, table);
        keepDefaults(engine, writer, table);
      }
    });
    if (writer.chunks.length === 0) return this.#write(wallMs, [...ops, opOfStep(step)]);
    writer.writeSchema([...ops, opOfStep({ ...step, copies: true })]);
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

  /** Rows that the whole cluster follows, this node first. */
  #write(wallMs: number, ops: readonly Op[]): CommitOutcome {
    return this.#followOwn(wallMs, this.#store.commit(wallMs, ops));
  }

  #followOwn(wallMs: number, outcome: CommitOutcome): CommitOutcome {
    if (outcome.type === "failed") return outcome;
    this.#isUnfinished = true;
    this.finish(wallMs);
    return { ...outcome, summary: this.#engine.summary() };
  }

  /** A change that this node has written is not in force here: the disk had no room for that. */
  get isUnfinished(): boolean {
    return this.#isUnfinished;
  }

  /** Applies what this node has written. It is committed, and goes to the others even if that fails. */
  finish(wallMs: number): void {
    try {
      this.#store.guard(() => this.apply(null, {}));
      this.follow(wallMs);
      this.#isUnfinished = false;
    } catch (error) {
      if (!(error instanceof StoreError) || error.damaged) throw error;
    }
  }

  #nextStep(wallMs: number, undoes: string | null, anew: readonly Successor[] = []): SchemaStep {
    const { identity, actors, region } = this.#engine;
    const version = (actors.find(identity.actor)?.head ?? 0) + 1;
    const record = this.#undo.all().find(({ id }) => id === undoes);
    const isOfRegion = record !== undefined && regionalTables(record).length > 0;
    const steps = stepsIn(this.#cluster.rows());
    const id = `${identity.actor}/${version}`;
    const held = anew.length > 0 ? heldWhole(this.#engine) : {};
    return nextStep(steps, id, wallMs, undoes, {
      region: isOfRegion ? region.name : null,
      anew,
      held,
    });
  }

  /** Tables whose versions some nodes apply first. */
  canaries(): readonly Canary[] {
    return this.#cluster.canaries();
  }

  /** Applies versions of canary tables that were held back for as long as they were to be; null: there are none. */
  releaseDue(wallMs: number): ReceiveOutcome | null {
    const engine = this.#engine;
    if (engine.held.size === 0) return null;
    engine.nowMs = wallMs;
    if (!isSomeDue(engine)) return null;
    this.followed++;
    return this.#store.merge(() => releaseQuarantined(engine, wallMs, true));
  }

  /** @param ops of `opOfCanary` */
  orderCanaries(wallMs: number, ops: readonly Op[]): CommitOutcome {
    this.#store.guard(() => {
      this.#cluster.makeTable((sources, how) => this.#tables.apply(sources, how));
      installCapture(this.#engine, this.#capture);
    });
    return this.#write(wallMs, ops);
  }

  /** The schema as it is asked for, each thing in it under its identity. @throws SchemaRefusedError */
  #settled(
    files: readonly SchemaSource[],
    before: readonly SchemaObject[],
    { undoes, mayDrop }: ApplyOptions,
  ): {
    readonly sources: readonly SchemaSource[];
    readonly split: Extract<SplitSchema, { ok: true }>;
    readonly anew: readonly Successor[];
  } {
    const isOld = undoes !== undefined;
    const settle = (anew?: ReadonlyMap<string, string>) => {
      const sources = this.#cluster.settleNames(files, isOld, anew);
      const split = splitSchema(sources);
      if (!split.ok) throw new SchemaRefusedError(split.refusal);
      return { sources, split };
    };
    const first = settle();
    const rebuilt = mayDrop === undefined ? [] : rebuiltBy(before, first.split.objects);
    if (rebuilt.length === 0) return { ...first, anew: [] };
    // What comes back has the rows of before.
    for (const one of isOld ? [] : rebuilt) {
      const object = first.split.objects.find(({ name }) => name === one.to.name) as SchemaObject;
      refuseRebuild(this.#engine.db, one, object);
    }
    const settled = settle(tagsOf(rebuilt));
    return { ...settled, anew: successorsOf(rebuilt, settled.split.objects) };
  }

  /** @param sources what the node's files say; null: what they said before. @returns whether anything changed. */
  apply(sources: readonly SchemaSource[] | null, options: ApplyOptions): boolean {
    const changed = this.#applied(sources, options);
    this.#tables.adoptGone();
    const { db } = this.#engine;
    if (this.#undo.all().some(({ after }) => after === null))
      this.#engine.inTransaction(() => this.#undo.settle(storedSchema(db)));
    return changed;
  }

  #applied(sources: readonly SchemaSource[] | null, options: ApplyOptions): boolean {
    const steps = stepsIn(this.#cluster.rows());
    const leaving: ApplyOptions["leaving"] = (plan, rows) => this.late.take(steps, plan, rows);
    const fill = (): void => {
      this.#filled = releaseCopies(this.#engine);
    };
    this.late.wake();
    return this.#cluster.apply(sources, options, (all, how) => {
      if (all !== null) this.#keepForUndo(all);
      this.#filled = [];
      try {
        const hasCopies = steps.some(({ copies }) => copies);
        return this.#tables.change(all, { ...how, leaving, fill: hasCopies ? fill : undefined });
      } catch (error) {
        if (!(error instanceof NoPlaceAside)) throw error;
        // SQLite refuses a copied row. The ordinary release that follows makes a place aside for it.
        return this.#tables.change(all, { ...how, leaving });
      }
    });
  }

  /** A merge may have brought rows of the cluster's schema. @returns its outcome, with what was applied that waited. */
  followAfter(wallMs: number, outcome: ReceiveOutcome): ReceiveOutcome {
    const cluster = this.#cluster;
    if (!cluster.isBehind && !cluster.isAwaited(outcome) && !this.#hasAllCopies(outcome))
      return outcome;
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

  /** Whether a change that waited for its copies has them now. */
  #hasAllCopies({ versions }: ReceiveOutcome): boolean {
    if (versions.some((one) => one.type === "quarantined" && one.why === whyCopiesLack))
      this.#lacking = null;
    this.#lacking ??= this.#store.guard(() => lackingCopies(this.#engine));
    return this.#lacking.some((version) => holdsAllBefore(this.#engine, version));
  }

  /** Brings the schema to what the cluster's is by now. @returns what was applied that waited for it. */
  follow(wallMs: number | null): readonly VersionOutcome[] {
    const applied: VersionOutcome[] = [];
    const release = (): void => {
      installCapture(this.#engine, this.#capture);
      applied.push(...this.#store.merge(() => releaseQuarantined(this.#engine, wallMs)).versions);
    };
    this.followed++;
    this.#lacking = null;
    this.#store.guard(() =>
      this.#cluster.makeTable((sources, options) => this.#tables.apply(sources, options)),
    );
    release();
    // What waited may itself be of the schema.
    while (this.#cluster.isBehind) {
      this.#store.guard(() => this.apply(null, {}));
      applied.push(...this.#filled);
      release();
    }
    return applied;
  }

  // Taking back the last change

  /** Before a change of the cluster's schema comes into force here. @param next what there is to be */
  #keepForUndo(next: readonly SchemaSource[]): void {
    const steps = stepsIn(this.#cluster.rows());
    const news = steps.filter(({ id }) => !this.#undo.knows(id));
    if (news.length === 0) return;
    const split = splitSchema(next);
    // What was taken back meanwhile is of use still where its rows come back region by region.
    const isOver = (id: string): boolean =>
      isUndone(steps, id) && !steps.some(({ undoes, region }) => undoes === id && region !== null);
    const changes = news.filter(({ id, undoes }) => undoes === null && !isOver(id));
    const [one] = changes;
    // Of several that come together none can be taken back by itself; and a node that is new has none before.
    const isKept = one !== undefined && changes.length === 1 && !this.#undo.isNew && split.ok;
    const ids = news.map(({ id }) => id);
    this.#keepIfRoom(() => {
      if (isKept) this.#undo.keep(one.id, storedSchema(this.#engine.db), split.objects);
      for (const id of ids) this.#undo.note(id);
    }, ids);
  }

  /** Who drops a table because the disk is full could not do so if what it holds had to be kept. */
  #keepIfRoom(keep: () => void, ids: readonly string[]): void {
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

  /**
   * The last change of the cluster's schema that stands.
   * @param asked only if it is this one, by its name; null: whichever is, unless another may be meant
   */
  undoable(wallMs: number, asked: string | null = null): Undoable | NotUndoable {
    const steps = stepsIn(this.#cluster.rows());
    const records = this.#undo.all();
    const partly = records.find((record) => this.#lacksRegion(steps, record));
    if (partly !== undefined) return { record: partly, schema: null };
    const back = asked === null ? takenBackByRegion(steps) : null;
    const now = storedSchema(this.#engine.db);
    for (const { id, atMs } of standing(steps)) {
      if (wallMs - atMs > undoKeptMs) break;
      const record = records.find((one) => one.id === id);
      const schema = record && takenBack(record.before, record.after ?? now, now);
      // Two may have asked for the same at once.
      if (schema !== undefined && record?.lost.length === 0 && isSameSchema(schema, now)) continue;
      const name = nameOfStep(id);
      if (back !== null || (asked !== null && asked !== name)) {
        const isHere = back?.some(({ region }) => region === this.#engine.region.name) ?? null;
        return { why: "another", next: { name, atMs }, isHere };
      }
      if (record === undefined || schema === undefined) return { why: "elsewhere" };
      const sources = schema.map(({ sql }, i) => ({ name: `schema ${i + 1}`, text: sql }));
      return { record, schema: sources };
    }
    return { why: "none" };
  }

  /** It was taken back elsewhere, where nobody has the rows that this region had. */
  #lacksRegion(steps: readonly SchemaStep[], record: UndoRecord): boolean {
    const { region, plans } = this.#engine;
    const back = steps.filter(({ undoes }) => undoes === record.id);
    if (back.length === 0 || back.some((step) => step.region === region.name)) return false;
    return regionalTables(record).some((name) => plans.get(name)?.schema.regional === true);
  }

  /** Takes that change back: the schema, and what it had dropped. */
  undo(wallMs: number, { record, schema }: Undoable): CommitOutcome {
    const regional = [...this.#engine.plans.values()].flatMap((plan) =>
      plan.schema.regional === true ? plan.schema : [],
    );
    const outcome =
      schema === null
        ? this.#writeStep(wallMs, this.#nextStep(wallMs, record.id), [], regional)
        : this.change(wallMs, schema, { mayDrop: () => true, undoes: record.id });
    if (outcome.type === "committed" && !this.#isUnfinished) this.#forget(record.id);
    return outcome;
  }

  /** The node goes to another region. */
  forgetRegion(): void {
    if (this.#undo.all().length === 0) return;
    this.#store.guard(() => this.#engine.inTransaction(() => this.#undo.forgetRegion()));
  }

  /** Carries over what was written to tables before it was known that they begin anew. */
  carry(wallMs: number): Generator<CommitOutcome> {
    return this.late.carry(wallMs, () => this.#cluster.rows());
  }

  /** Gives back the room of what can be taken back no longer. */
  forgetOldUndo(wallMs: number): void {
    this.#store.guard(() => this.late.forgetOld(wallMs, () => stepsIn(this.#cluster.rows())));
    const records = this.#undo.all();
    if (records.length === 0) return;
    const steps = stepsIn(this.#cluster.rows());
    for (const record of records) {
      const { id } = record;
      const step = steps.find((one) => one.id === id);
      const isOld = step === undefined || wallMs - step.atMs > undoKeptMs;
      const isBack = isUndone(steps, id) && !this.#lacksRegion(steps, record);
      if (isOld || isBack) this.#forget(id);
    }
  }

  #forget(id: string): void {
    this.#store.guard(() => this.#engine.inTransaction(() => this.#undo.forget(id)));
  }
}

function isUndone(steps: readonly SchemaStep[], id: string): boolean {
  return steps.some(({ undoes }) => undoes === id);
}
