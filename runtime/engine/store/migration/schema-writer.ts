/** Makes a change of the cluster's schema: writes its rows, its step in the history, and the copies that it needs. */
import {
  nextStep,
  opOfStep,
  type Dropped,
  type SchemaStep,
  type Successor,
  stepsIn,
  tablesDigest,
} from "../../../../core/schema/schema-history.ts";
import { restoredIds } from "../../../../core/schema/schema-names.ts";
import { droppedBy } from "../../../../core/schema/schema-undo.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { CommitOutcome } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import type { ApplyOptions } from "../schema/apply-schema.ts";
import { declaredIn } from "../schema/schema-refusal.ts";
import type { ClusterSchema, SchemaWrites } from "../schema/cluster-schema.ts";
import { type Backfill, backfill, backfillFor } from "./backfill.ts";
import { copyRows } from "./copy-rows.ts";
import { CopyWriter } from "./copy-writer.ts";
import { heldWhole } from "./late-rows.ts";
import { rebuiltBy, refuseRebuild, replicatedIn, successorsOf, tagsOf } from "../schema/rebuilt.ts";
import { droppedTotals } from "./conversion/dropped-totals.ts";
import type { Undoable } from "./undo-choice.ts";
import type { UndoSources } from "./undo-sources.ts";
import { type Lost, regionalTables, type UndoRecord, type UndoRecords } from "./schema-undo.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import type { TableChanges } from "./table-changes.ts";
import { redefinitions } from "./conversion/redefinitions.ts";
import { opOfConversion } from "./conversion/conversions.ts";
import type { ChangingStore } from "./changing-store.ts";
import type { OwnVersions } from "./own-versions.ts";

const noWrites: SchemaWrites = { found: [], changed: [] };

interface Parts {
  readonly store: ChangingStore;
  readonly engine: Engine;
  readonly tables: TableChanges;
  readonly cluster: ClusterSchema;
  readonly undo: UndoRecords;
  readonly sources: UndoSources;
  readonly own: OwnVersions;
}

export class SchemaWriter {
  readonly #store: ChangingStore;
  readonly #engine: Engine;
  readonly #tables: TableChanges;
  readonly #cluster: ClusterSchema;
  readonly #undo: UndoRecords;
  readonly #sources: UndoSources;
  readonly #own: OwnVersions;
  /** Whether changes leave a record for the `LateWrites` of other nodes. The simulator's stores leave none. */
  recordsConversions = false;
  /** The tables and columns that the last `change` has recreated under new ids. */
  recreated: readonly Successor[] = [];

  constructor(parts: Parts) {
    this.#store = parts.store;
    this.#engine = parts.engine;
    this.#tables = parts.tables;
    this.#cluster = parts.cluster;
    this.#undo = parts.undo;
    this.#sources = parts.sources;
    this.#own = parts.own;
  }

  /**
   * Makes `files` the cluster's schema: saves undo data, then commits the difference together with any rows that must be copied.
   * @throws SchemaRefusedError
   */
  change(wallMs: number, files: readonly SchemaSource[], options: ApplyOptions): CommitOutcome {
    const before = storedSchema(this.#engine.db);
    const { sources, objects, anew, unrebuilt } = this.#resolveIdentities(files, before, options);
    const undone = this.#undo.find(options.undoes);
    this.recreated = anew;
    const asked = splitSchema(files);
    const step = this.#nextStep(wallMs, undone ?? null, {
      anew,
      drops: undone === undefined ? this.#dropsOf(before, objects) : [],
      back: undone !== undefined && asked.ok ? restoredIds(before, asked.objects, objects) : [],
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
        if (step.undoes === null) this.#undo.keep(step.id, before, objects, had);
        else this.#undo.note(step.id);
      };
      this.#undo.keepUnlessDiskFull(keep, [step.id]);
    });
    const writes = this.#cluster.changesFor(before, objects, step.undoes !== null);
    const isSame = writes.found.length + writes.changed.length === 0;
    if (isSame && step.undoes === null) return this.#own.commit(wallMs, []);
    const tables = replicatedIn(objects);
    const copies = options.isBackfilled === true;
    const steps = this.recordsConversions ? redefinitions(before, objects, anew) : [];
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
        const asWanted = wanted.get(table.name) as TableSchema;
        copyRows(this.#engine, writer, asWanted, table, successor, options.fillsDefaults !== false);
      }
    });
  }

  /** Writes one slice of a backfill. @returns the outcome, and what is left to fill or null */
  backfill(wallMs: number, work: Backfill): [CommitOutcome, Backfill | null] {
    const engine = this.#engine;
    const writer = new CopyWriter(engine, wallMs);
    const rest = this.#store.guard(() =>
      backfill(engine, writer, work, engine.thresholds.backfillRows),
    );
    return [this.#own.receive(wallMs, writer.chunks), rest];
  }

  /** Undoes a change for this node's region, after another region has restored the schema. */
  restoreRegion(wallMs: number, { record, change, lost }: Undoable): CommitOutcome {
    const step = this.#nextStep(wallMs, record, {}, change);
    const tables = [...this.#engine.plans.values()].map(({ schema }) => schema);
    return this.#writeStep(wallMs, step, noWrites, (writer) =>
      this.#copyBack(writer, step, record, lost, tables),
    );
  }

  /** The step and the schema that an undo would write. @throws SchemaRefusedError */
  undoStep(record: UndoRecord, schema: readonly SchemaSource[], undoes: string) {
    const before = storedSchema(this.#engine.db);
    const options = { mayDrop: () => true, undoes };
    const { sources, objects } = this.#resolveIdentities(schema, before, options);
    const asked = splitSchema(schema);
    const back = asked.ok ? restoredIds(before, asked.objects, objects) : [];
    return { step: this.#nextStep(0, record, { back }), sources, objects };
  }

  /** The requested schema, with each table and column tied to its identity. @throws SchemaRefusedError */
  #resolveIdentities(
    files: readonly SchemaSource[],
    before: readonly SchemaObject[],
    { undoes, mayDrop }: ApplyOptions,
  ): {
    readonly sources: readonly SchemaSource[];
    readonly objects: readonly SchemaObject[];
    readonly anew: readonly Successor[];
    /** The same objects, with the former ids of what is rebuilt. */
    readonly unrebuilt: readonly SchemaObject[];
  } {
    const isOld = undoes !== undefined;
    const settle = (anew?: ReadonlyMap<string, string>) => {
      const sources = this.#cluster.settleNames(files, isOld, anew);
      return { sources, objects: declaredIn(sources) };
    };
    const first = settle();
    const unrebuilt = first.objects;
    const rebuilt = mayDrop === undefined ? [] : rebuiltBy(before, first.objects);
    if (rebuilt.length === 0) return { ...first, anew: [], unrebuilt };
    // An undo needs no check: it restores the earlier rows.
    for (const one of isOld ? [] : rebuilt) {
      const object = first.objects.find(({ name }) => name === one.to.name) as SchemaObject;
      refuseRebuild(this.#engine, one, object);
    }
    const settled = settle(tagsOf(rebuilt));
    return { ...settled, anew: successorsOf(rebuilt, settled.objects), unrebuilt };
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
      // A migration already writes the brackets that make peers apply its versions together.
      if (!this.#engine.isEnclosed) writer.beginWhole();
      copy(writer);
    });
    const hasCopies = writer.chunks.length > 0;
    const inserts = step.undoes === null ? [] : writer.inserts.ranges();
    const copied = { copies: step.copies || hasCopies, ...(inserts.length > 0 ? { inserts } : {}) };
    const all = [...ops, opOfStep({ ...step, ...copied })];
    if (!hasCopies && !isCutOff) return this.#own.commit(wallMs, all);
    writer.writeSchema(all, isCutOff);
    writer.endWhole();
    return this.#own.followOwn(wallMs, this.#own.receive(wallMs, writer.chunks));
  }

  /** Builds the change's entry in the schema's history. For an undo, `undone` has the saved rows and `undoes` names the change. */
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
      from: steps.length === 0 ? tablesDigest(replicatedIn(storedSchema(this.#engine.db))) : null,
    });
  }
}
