/** Stores the versions that this node writes to change the schema or to copy rows, and applies them here first. */
import { type Applied, opOfApplied } from "../../../../core/rejoin/applied-writes.ts";
import type { Chunk, Op, CommitOutcome } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import { StoreError } from "../../../base/sqlite/store-error.ts";
import { receiveVersions } from "../merge/receive.ts";
import type { ClusterSchema } from "../schema/cluster-schema.ts";
import { CopyWriter } from "./copy-writer.ts";
import type { TableChanges } from "./table-changes.ts";
import { positionTableSql } from "../sequences/positions.ts";
import { type Conversion, type ConversionStep, opOfConversion } from "./conversion/conversions.ts";
import type { ChangingStore } from "./changing-store.ts";
import type { SchemaFollower } from "./schema-follower.ts";

interface Parts {
  readonly store: ChangingStore;
  readonly engine: Engine;
  readonly tables: TableChanges;
  readonly cluster: ClusterSchema;
  readonly follower: SchemaFollower;
}

export class OwnVersions {
  readonly #store: ChangingStore;
  readonly #engine: Engine;
  readonly #tables: TableChanges;
  readonly #cluster: ClusterSchema;
  readonly #follower: SchemaFollower;
  #isUnfinished = false;

  constructor(parts: Parts) {
    this.#store = parts.store;
    this.#engine = parts.engine;
    this.#tables = parts.tables;
    this.#cluster = parts.cluster;
    this.#follower = parts.follower;
  }

  /** Begins a transaction around several changes and local transactions. @returns the function that ends it */
  enclose(): (commits: boolean) => void {
    const engine = this.#engine;
    const [discard, freed, isUnfinished] = [
      this.#cluster.mark(),
      [...engine.freed],
      this.#isUnfinished,
    ];
    // The positions of sequences outlive a rollback, so their table is created outside the transaction.
    engine.db.exec(positionTableSql);
    engine.enclose();
    return (commits) => {
      if (commits) this.#tables.renewView();
      engine.endEnclosing(commits);
      if (commits) return;
      discard();
      engine.freed = freed;
      this.#isUnfinished = isUnfinished;
      this.#tables.afterRollback();
    };
  }

  /** Commits rows of the cluster's schema, and applies them on this node first. */
  commit(wallMs: number, ops: readonly Op[], also?: () => void): CommitOutcome {
    return this.followOwn(wallMs, this.#store.commit(wallMs, ops, also));
  }

  /** Stores versions that this node built directly, without SQL statements, by merging them as if a peer had sent them. */
  receive(wallMs: number, chunks: readonly Chunk[]): CommitOutcome {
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

  /** Like `receive`, and runs `also` in the same transaction. */
  receiveWith(wallMs: number, chunks: readonly Chunk[], also: () => void): CommitOutcome {
    const end = this.enclose();
    try {
      const outcome = this.receive(wallMs, chunks);
      if (outcome.type === "committed") also();
      end(outcome.type === "committed");
      return outcome;
    } catch (error) {
      end(false);
      throw error;
    }
  }

  /** Applies the rows of the cluster's schema that were just stored. */
  followOwn(wallMs: number, outcome: CommitOutcome): CommitOutcome {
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
      this.#store.guard(() => this.#follower.apply(null, {}));
      this.#follower.follow(wallMs);
      this.#isUnfinished = false;
    } catch (error) {
      if (!(error instanceof StoreError) || error.damaged) throw error;
    }
  }

  /** Writes a bracket, a delimiting version: peers apply the versions between two brackets together (OR03). Call within `enclose`. */
  writeBracket(wallMs: number): CommitOutcome {
    const writer = new CopyWriter(this.#engine, wallMs);
    writer.addBracket();
    return this.receive(wallMs, writer.chunks);
  }

  /** Writes two brackets with nothing between them. */
  writeEmptyGroup(wallMs: number): CommitOutcome {
    const writer = new CopyWriter(this.#engine, wallMs);
    writer.addBracket();
    writer.addBracket();
    return this.receive(wallMs, writer.chunks);
  }

  /** Records what a migration's statements did. Call within `enclose`. @param result a chunk of their version */
  writeConversion(
    wallMs: number,
    steps: readonly ConversionStep[],
    result: Chunk | undefined,
    recent: Conversion["recent"],
  ): CommitOutcome {
    this.#follower.makeSchemaTable();
    return this.commit(wallMs, [opOfConversion(this.#engine, steps, result, { recent })]);
  }

  /**
   * Records that left-out writes were applied. To the migration lock this is a migration, so the next holder waits for it.
   * @param also runs in the same transaction
   */
  writeApplied(wallMs: number, records: readonly Applied[], also: () => void): CommitOutcome {
    this.#follower.makeSchemaTable();
    const { identity, own } = this.#engine;
    const ops = [
      opOfApplied(`${identity.actor}/${own.head + 1}`, records),
      opOfConversion(this.#engine, [], undefined),
    ];
    return this.commit(wallMs, ops, also);
  }

  /** Commits an operator's orders, about canary tables or for a purge, to the schema table. */
  writeOrders(wallMs: number, ops: readonly Op[]): CommitOutcome {
    this.#follower.makeSchemaTable();
    return this.commit(wallMs, ops);
  }
}
