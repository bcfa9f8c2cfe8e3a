/** Undoes changes of the cluster's schema, dry-runs an undo to show its plan, and frees the saved data once it is of no use. */
import { type SchemaStep, stepsIn } from "../../../../core/schema/schema-history.ts";
import type { CommitOutcome, VersionRange } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import type { ClusterSchema } from "../schema/cluster-schema.ts";
import type { LateRows } from "./late-rows.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import type { NotUndoable, Undoable, UndoChoice } from "./undo-choice.ts";
import type { MadeUp } from "./local-tables.ts";
import { tryLocalTables, UndoCopies, type UndoTrial } from "./undo-trial.ts";
import type { UndoSources } from "./undo-sources.ts";
import { undoKeptMs, type UndoRecord, type UndoRecords } from "./schema-undo.ts";
import type { ChangingStore } from "./changing-store.ts";
import type { OwnVersions } from "./own-versions.ts";
import type { SchemaWriter } from "./schema-writer.ts";

interface Parts {
  readonly store: ChangingStore;
  readonly engine: Engine;
  readonly cluster: ClusterSchema;
  readonly undo: UndoRecords;
  readonly sources: UndoSources;
  readonly choice: UndoChoice;
  readonly own: OwnVersions;
  readonly schemaWriter: SchemaWriter;
  readonly late: Pick<LateRows, "discardOld">;
}

export class Undoing {
  readonly #store: ChangingStore;
  readonly #engine: Engine;
  readonly #cluster: ClusterSchema;
  readonly #undo: UndoRecords;
  readonly #sources: UndoSources;
  readonly #choice: UndoChoice;
  readonly #own: OwnVersions;
  readonly #schemaWriter: SchemaWriter;
  readonly #late: Pick<LateRows, "discardOld">;

  constructor(parts: Parts) {
    this.#store = parts.store;
    this.#engine = parts.engine;
    this.#cluster = parts.cluster;
    this.#undo = parts.undo;
    this.#sources = parts.sources;
    this.#choice = parts.choice;
    this.#own = parts.own;
    this.#schemaWriter = parts.schemaWriter;
    this.#late = parts.late;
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
        ? this.#schemaWriter.restoreRegion(wallMs, found)
        : this.#schemaWriter.change(wallMs, schema, { mayDrop: () => true, undoes: change });
    if (this.#isUsedUp(stepsIn(this.#cluster.rows()), record)) this.#discard(record.id);
    return outcome;
  }

  /**
   * Whether all saved data of the record has been restored. A local table whose rows do not fit stays as it is, and
   * gets its saved values once they do.
   */
  #isUsedUp(steps: readonly SchemaStep[], record: UndoRecord): boolean {
    const mayWait = (record.local ?? []).length > 0 && this.#cluster.left.length > 0;
    return !this.#own.isUnfinished && !mayWait && this.#choice.isUsedUp(steps, record);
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
    const { step, objects } = this.#schemaWriter.undoStep(record, schema, change);
    const tables = replicatedIn(objects);
    return { copies, madeUp: this.#undo.copyBack(copies, record, lost, [...steps, step], tables) };
  }

  /** As `tryUndo`, for local tables. @throws SchemaRefusedError if their rows do not fit */
  tryLocalUndo({ record, schema, change }: Undoable): MadeUp[] {
    if (schema === null) return [];
    const { step, sources, objects } = this.#schemaWriter.undoStep(record, schema, change);
    const undo = this.#undo.localUndo([...stepsIn(this.#cluster.rows()), step]);
    return tryLocalTables(this.#engine, sources, objects, undo);
  }

  /** Call before markers are received in place of versions. Their rows never arrive, so saved undo data may be incomplete. */
  beforeMarkers(wallMs: number, ranges: readonly VersionRange[]): void {
    const news = this.#sources.noteMarkers(wallMs, ranges);
    const regional = news.filter(({ actor }) => this.#engine.region.has(actor));
    if (regional.length > 0) this.#store.guard(() => this.#undo.noteMarkers(regional));
  }

  /** Frees the saved values of deleted rows. Call inside the transaction that allows tombstones to be purged. */
  beforePurging(): void {
    this.#undo.discardDeleted();
  }

  /** Call when the node moves to another region. */
  discardRegion(): void {
    if (this.#undo.withLostRows().length + this.#undo.lateParts().length === 0) return;
    this.#store.guard(() => this.#engine.inTransaction(() => this.#undo.discardRegion()));
  }

  /** Frees the data of changes that can no longer be undone. */
  discardOldUndo(wallMs: number): void {
    this.#store.guard(() => this.#late.discardOld(wallMs, () => stepsIn(this.#cluster.rows())));
    const ids = this.#undo.ids();
    if (ids.length === 0) return;
    const steps = stepsIn(this.#cluster.rows());
    const madeAtMs = new Map(steps.map(({ id, atMs }) => [id, atMs]));
    const undone = new Set(steps.map(({ undoes }) => undoes));
    for (const id of ids) {
      const isOld = wallMs - (madeAtMs.get(id) ?? -Infinity) > undoKeptMs;
      const record = undone.has(id) ? this.#undo.find(id) : undefined;
      if (isOld || (record !== undefined && this.#isUsedUp(steps, record))) this.#discard(id);
    }
  }

  #discard(id: string): void {
    this.#store.guard(() => this.#engine.inTransaction(() => this.#undo.discard(id)));
  }
}
