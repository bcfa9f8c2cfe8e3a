/** Provides SQLite storage for the gate (`core/order`), which holds received versions back until earlier ones are applied. */
import type { ActorId } from "../../../core/base/ids.ts";
import type { IntervalSet } from "../../../core/base/interval-set.ts";
import { knownTo } from "../../../core/sync/receipts.ts";
import type { Chunk, Store, VersionRange } from "../../../core/node/store.ts";
import { abandonedWrites } from "../../../core/order/abandoned.ts";
import type { OrderPort, Parts, Segment } from "../../../core/order/port.ts";
import type { Engine } from "./database/engine.ts";
import { abandonedVersions, addAbandoned, removeAbandoned } from "./database/left-out-table.ts";
import {
  deleteSegments,
  listSegments,
  readSegment,
  stagedSince,
  writeSegment,
} from "./database/stage-table.ts";
import type { GuardedWork } from "./guarded-work.ts";
import { asLongMerge } from "./merge/long-merge.ts";
import { deleteParts } from "./merge/parts.ts";
import { heldBackIn } from "./merge/quarantine.ts";
import { EngineTables } from "./merge/table-view.ts";
import { saveUnseenWrites } from "./migration/conversion/saved-writes.ts";
import type { SchemaChanges } from "./migration/schema-changes.ts";
import type { VersionSet } from "../../../core/sync/version-set.ts";

export class SqliteOrderPort extends EngineTables implements OrderPort {
  readonly sizes: OrderPort["sizes"];
  readonly #engine: Engine;
  readonly #work: GuardedWork;
  readonly #schemaChanges: SchemaChanges;
  /** The staged versions that were given up and are listed as left out; null until they are read from the file. */
  #abandoned: VersionSet | null = null;

  constructor(engine: Engine, work: GuardedWork, schemaChanges: SchemaChanges) {
    super(engine);
    this.#engine = engine;
    this.#work = work;
    this.#schemaChanges = schemaChanges;
    const { stageBatchBytes, stageSegmentBytes } = engine.thresholds;
    this.sizes = { batchBytes: stageBatchBytes, segmentBytes: stageSegmentBytes };
  }

  guard<T>(work: () => T): T {
    try {
      return this.#work.guard(work);
    } catch (error) {
      // Earlier batches may be committed, so the node must hear of the schema and the quarantine again.
      this.#schemaChanges.follower.followed++;
      throw error;
    }
  }

  noteArrivals(chunks: readonly Chunk[]): void {
    saveUnseenWrites(this.#engine, chunks);
  }

  heldOf(actor: ActorId): IntervalSet | undefined {
    return this.#engine.actors.find(actor)?.held;
  }

  partsOf(actor: ActorId, version: number): Parts | undefined {
    return this.#engine.actors.find(actor)?.partials.get(version);
  }

  holdsBack(table: string): boolean {
    return heldBackIn(this.#engine).has(table);
  }

  atomically(work: () => void): void {
    const end = this.#schemaChanges.own.enclose();
    try {
      asLongMerge(this.#engine, work);
      end(true);
    } catch (error) {
      end(false);
      throw error;
    }
  }

  segments(): Iterable<VersionRange> {
    return listSegments(this.#engine.statements);
  }

  stagedSince(actor: ActorId): number {
    return stagedSince(this.#engine.statements, actor);
  }

  addSegments(wallMs: number, segments: Iterable<Segment>): void {
    const engine = this.#engine;
    this.#unsynced(() => {
      for (const segment of segments) {
        writeSegment(engine.statements, wallMs, segment);
        const { actor, version, index, count } = segment[0] as Chunk;
        const log = engine.actors.find(actor);
        if (log?.partials.has(version) !== true) continue;
        // One by one, so that the stage reuses their pages.
        deleteParts(engine, log, version, index + 1);
        if (index === count - 1) log.dropPartial(version);
      }
    });
  }

  readSegment(actor: ActorId, version: number, index: number): Segment {
    return readSegment(this.#engine.statements, actor, version, index);
  }

  removeSegments(upTo: ReadonlyMap<ActorId, number>): void {
    this.#unsynced(() => {
      for (const [actor, last] of upTo) deleteSegments(this.#engine.statements, actor, last);
    });
  }

  listAbandoned(wallMs: number, chunks: Iterable<Chunk>): void {
    const { statements } = this.#engine;
    this.#abandoned = null;
    this.#engine.inTransaction(() => {
      const listed = abandonedVersions(statements);
      for (const chunk of chunks) {
        if (listed.has(chunk.actor, chunk.version)) continue;
        addAbandoned(statements, chunk, abandonedWrites(this, chunk, wallMs));
      }
    });
  }

  /** Removes from the left-out list the versions that have been applied after all, because their actor has returned. */
  unlistApplied(store: Store): void {
    const { statements } = this.#engine;
    const listed = (this.#abandoned ??= abandonedVersions(statements));
    if (listed.count === 0) return;
    const applied = listed.common(knownTo(store, listed.ranges())).ranges();
    if (applied.length === 0) return;
    this.#abandoned = null;
    this.#engine.inTransaction(() => {
      for (const range of applied) removeAbandoned(statements, range);
    });
  }

  /** The node does not tell peers that it holds staged versions, so they need not survive a loss of power. */
  #unsynced(work: () => void): void {
    const { db } = this.#engine;
    const isFull = db.pragma("synchronous", { simple: true }) === 2;
    if (isFull) db.pragma("synchronous = NORMAL");
    try {
      this.#engine.inTransaction(work);
    } finally {
      if (isFull) db.pragma("synchronous = FULL");
    }
  }
}
