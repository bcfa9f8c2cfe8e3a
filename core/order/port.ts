/** What the gate (`gate.ts`), which applies versions in causal order, needs from a store, besides the public `Store` interface. */
import type { ActorId } from "../base/ids.ts";
import type { IntervalSet } from "../base/interval-set.ts";
import type { Hlc } from "../clock/hlc.ts";
import type { TableRules } from "../crdt/table-rules.ts";
import type { Value } from "../crdt/value.ts";
import type { Chunk, VersionRange } from "../node/store.ts";
import type { Generation } from "../wire/changes.ts";

/** The replicated tables as they are now. */
export interface TableView {
  /** Undefined for a table that is unknown or dropped. */
  rulesOf(table: string): TableRules | undefined;
  isDropped(table: string): boolean;
  /**
   * For each key, the causal length in the slot of the generation at the same index; 0 if the store has neither a generation there nor a
   * tombstone that still counts (CT02).
   */
  lengthsOf(
    rules: TableRules,
    keys: readonly (readonly Value[])[],
    generations: readonly Generation[],
  ): readonly number[];
  /** Whether every member has applied the insert of this generation (CT23). */
  isSettled(generation: Generation): boolean;
}

export interface OrderPort extends TableView {
  /** Runs work that uses this port, and reports a failure as the store's own methods do. */
  guard<T>(work: () => T): T;
  /** Gets the chunks of each delivery before any of them is merged or staged. */
  noteArrivals(chunks: readonly Chunk[]): void;
  heldOf(actor: ActorId): IntervalSet | undefined;
  partsOf(actor: ActorId, version: number): Parts | undefined;
  /** Whether a quarantined version writes this table. */
  holdsBack(table: string): boolean;
  /** Makes all merges and schema changes of `work` one transaction. */
  atomically(work: () => void): void;
  /** The payload bytes that are merged in one call, and those of one segment. */
  readonly sizes: { readonly batchBytes: number; readonly segmentBytes: number };

  /** The versions of all stored segments (the records in which staged versions are kept on disk). */
  segments(): Iterable<VersionRange>;
  /** When the actor's first staged version arrived, by the wall clock. */
  stagedSince(actor: ActorId): number;
  /** Stores the segments in one transaction, and drops the parts of their versions. */
  addSegments(wallMs: number, segments: Iterable<Segment>): void;
  /** The segment with this chunk, which must be staged. */
  readSegment(actor: ActorId, version: number, index: number): Segment;
  /** Removes each actor's segments that end at or before its version, in one transaction. */
  removeSegments(upTo: ReadonlyMap<ActorId, number>): void;
  /** Lists the writes of versions that are about to be dropped from the stage. */
  listAbandoned(wallMs: number, chunks: Iterable<Chunk>): void;
}

/** The chunks that a store holds of an incomplete version. */
export interface Parts {
  readonly count: number;
  readonly hlc: Hlc;
  readonly have: IntervalSet;
}

/** One chunk of a large version, or consecutive versions of one actor that have one chunk each. Never empty. */
export type Segment = readonly Chunk[];
