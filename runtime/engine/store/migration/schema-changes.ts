/** Assembles the parts that change the schema of an open store. */
import type { Canary } from "../../../../core/schema/canary.ts";
import { stepsIn } from "../../../../core/schema/schema-history.ts";
import type { CommitOutcome } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import type { ClusterSchema } from "../schema/cluster-schema.ts";
import { LateRows } from "./late-rows.ts";
import { UndoChoice } from "./undo-choice.ts";
import { UndoSources } from "./undo-sources.ts";
import { UndoRecords } from "./schema-undo.ts";
import type { TableChanges } from "./table-changes.ts";
import { LateWrites } from "./conversion/late-writes.ts";
import type { ChangingStore } from "./changing-store.ts";
import { OwnVersions } from "./own-versions.ts";
import { SchemaFollower } from "./schema-follower.ts";
import { SchemaWriter } from "./schema-writer.ts";
import { Undoing } from "./undoing.ts";
import { LateRestore } from "./late-restore.ts";

export class SchemaChanges {
  readonly follower: SchemaFollower;
  readonly own: OwnVersions;
  readonly schemaWriter: SchemaWriter;
  readonly undoing: Undoing;
  readonly late: LateRows;
  readonly lateWrites: LateWrites;
  readonly lateRestore: LateRestore;
  readonly #store: ChangingStore;
  readonly #cluster: ClusterSchema;
  readonly #sources: UndoSources;

  constructor(store: ChangingStore, engine: Engine, tables: TableChanges, cluster: ClusterSchema) {
    const [undo, sources] = [new UndoRecords(engine), new UndoSources(engine)];
    this.#store = store;
    this.#cluster = cluster;
    this.#sources = sources;
    this.late = new LateRows(engine, {
      commit: (wallMs, ops, also) => this.own.commit(wallMs, ops, also),
      copy: (wallMs, chunks) => this.own.receive(wallMs, chunks),
    });
    this.lateWrites = new LateWrites(
      engine,
      (...write) => this.own.receiveWith(...write),
      () => stepsIn(cluster.rows()),
    );
    const choice = new UndoChoice(engine, undo, sources);
    const parts = { store, engine, tables, cluster, undo, sources, choice, late: this.late };
    const wake = (): void => {
      for (const part of [this.late, this.lateWrites, this.lateRestore]) part.wake();
    };
    this.follower = new SchemaFollower({ ...parts, wake });
    this.own = new OwnVersions({ ...parts, follower: this.follower });
    this.schemaWriter = new SchemaWriter({ ...parts, own: this.own });
    this.undoing = new Undoing({ ...parts, own: this.own, schemaWriter: this.schemaWriter });
    this.lateRestore = new LateRestore({ ...parts, own: this.own });
  }

  /** Call when the node starts to take part in the cluster. */
  start(wallMs: number): void {
    this.#sources.start(wallMs);
  }

  /** Runs work that tries a change and leaves the store as it was. @throws StoreError */
  trial<T>(work: () => T): T {
    return this.#store.guard(work);
  }

  /** Tables whose versions some nodes apply first. */
  canaries(): readonly Canary[] {
    return this.#cluster.canaries();
  }

  /** Carries over writes made to tables before their change was known. */
  *carry(wallMs: number): Generator<CommitOutcome> {
    const corrected = this.lateWrites.settle(wallMs);
    if (corrected?.type === "failed") return;
    if (corrected !== null) yield corrected;
    // Order matters: if a change of key was undone, `late.carry` on the node that made it copies the same rows. It merges them by
    // their timestamps, so its copy must be the later one.
    if (this.lateRestore.isDue) yield* this.lateRestore.restore(wallMs);
    yield* this.late.carry(wallMs, () => this.#cluster.rows());
  }

  /** False if `carry` certainly has nothing to do. */
  get mayCarry(): boolean {
    return this.lateWrites.mayHaveNews || this.late.mayCarry || this.lateRestore.isDue;
  }

  /** Takes over the late rows of nodes that rebuilt a table and are gone. */
  adopt(wallMs: number): Generator<CommitOutcome> {
    return this.late.adopt(wallMs, this.#cluster.rows());
  }
}
