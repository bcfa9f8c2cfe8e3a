/**
 * The Store port: synchronous and transactional. Two implementations, one contract suite
 * (`test/contract/store-contract.ts`): in memory (`sim/store`) and SQLite (`runtime/engine/store`).
 * The protocol never calls a store: it emits a `store` effect and is handed the answer as a
 * `stored` event, so that a host may run the store on another thread (`core/node/run-store.ts`).
 */
import type { ActorId } from "../base/ids.ts";
import type { Hlc } from "../clock/hlc.ts";
import type { TableSchema } from "../crdt/schema.ts";
import type { Value } from "../crdt/value.ts";
import type { PurgeState } from "./purge-state.ts";

/**
 * One piece of a version. Its actor splits the version once, so a chunk's bytes are the same on every node for ever. A
 * version is `count` chunks, indexes 0 to count−1; most have one.
 */
export interface Chunk {
  readonly actor: ActorId;
  /** The version number. Each actor numbers its versions consecutively from 1. */
  readonly version: number;
  readonly index: number;
  readonly count: number;
  readonly hlc: Hlc;
  /** Encoded row changes (`core/wire/changes.ts`). Opaque to the protocol. */
  readonly payload: Uint8Array;
  /**
   * The actor's proof that the chunk is its own, at most `maxSealBytes`; absent where nothing is
   * signed. Opaque to protocol and stores, which carry it with the chunk wherever it goes.
   */
  readonly seal?: Uint8Array;
}

/** Versions `from` to `to`, both included, of one actor. */
export interface VersionRange {
  readonly actor: ActorId;
  readonly from: number;
  readonly to: number;
}

/** What a peer lacks. `chunks` narrows a single version (from = to) to the chunk ranges missing. */
export interface Want extends VersionRange {
  readonly chunks?: readonly (readonly [from: number, to: number])[];
}

/**
 * The versions of one actor that a store holds. Everything in 1..head that is in neither `gaps` nor `partial` is held
 * in full.
 */
export interface ActorHoldings {
  readonly actor: ActorId;
  /** The highest version of which anything is held. */
  readonly head: number;
  /** The version ranges missing below `head`: ascending, disjoint, both ends included. */
  readonly gaps: readonly (readonly [from: number, to: number])[];
  /** Versions held in part, with the chunk indexes held. */
  readonly partial: readonly PartialHolding[];
}

/** A version of `count` chunks, of which a store holds the index ranges in `have`. */
export interface PartialHolding {
  readonly version: number;
  readonly count: number;
  readonly have: readonly (readonly [from: number, to: number])[];
}

/** A store's state after each call that may change it. */
export interface StoreSummary {
  /**
   * 16 hex digits over all live rows and their merge metadata, except regional tables. Stores with equal hashes hold
   * equal data and would merge alike.
   */
  readonly hash: string;
  /** The row count of all tables. */
  readonly rows: number;
  /** The summary of the regional tables alone; absent if there are none. */
  readonly regional?: StoreSummary;
}

/** One operation of a local transaction, as in the `ops` workload of scenario files. */
export type Op =
  | readonly ["insert", table: string, row: Readonly<Record<string, Value>>]
  | readonly ["upsert", table: string, row: Readonly<Record<string, Value>>]
  | readonly [
      "update",
      table: string,
      key: Readonly<Record<string, Value>>,
      set: Readonly<Record<string, Value>>,
    ]
  | readonly ["delete", table: string, key: Readonly<Record<string, Value>>];

/** The result of a local transaction. */
export type CommitOutcome =
  /** `chunks` is empty when nothing replicated changed: then there is no version. */
  | {
      readonly type: "committed";
      readonly chunks: readonly Chunk[];
      readonly summary: StoreSummary;
    }
  /** The transaction was rolled back. No state changed, and no version number was used. */
  | {
      readonly type: "failed";
      readonly code: string;
      readonly error: string;
      /** What to do instead, if the store itself refused the transaction. */
      readonly hint?: string;
    };

/** What a store did with one received version. */
export type VersionOutcome =
  /** The version was applied in full. `won` counts the cells that changed the table, `lost` those that did not. */
  | {
      readonly type: "applied";
      readonly actor: ActorId;
      readonly version: number;
      readonly won: number;
      readonly lost: number;
    }
  /** Chunks are missing. Or, if `have` equals `of`, the version is complete and staged (`VersionGate`). */
  | {
      readonly type: "buffered";
      readonly actor: ActorId;
      readonly version: number;
      readonly have: number;
      readonly of: number;
    }
  /** The version is stored durably and counts as held, but waits for a schema that has its tables and columns. */
  | {
      readonly type: "quarantined";
      readonly actor: ActorId;
      readonly version: number;
      readonly why: string;
    }
  /** The version was already held; nothing changed. */
  | { readonly type: "known"; readonly actor: ActorId; readonly version: number }
  /** The bytes are not a valid version (hostile or damaged); nothing was stored. */
  | {
      readonly type: "rejected";
      readonly actor: ActorId;
      readonly version: number;
      readonly why: string;
    };

/** The result of `Store.receive`: an outcome for each version, and the store's state afterwards. */
export interface ReceiveOutcome {
  readonly versions: readonly VersionOutcome[];
  /** Versions that had been quarantined or staged, and were merged now. For traces. */
  readonly late?: readonly VersionOutcome[];
  /** How many more versions were applied than `late` has room for. */
  readonly unlisted?: number;
  /** The actors whose versions have left the stage. */
  readonly unstaged?: readonly Unstaged[];
  /**
   * How many timestamps were ahead of the wall clock by more than the drift bound. They were merged, but did not advance
   * the clock.
   */
  readonly farFuture: number;
  readonly summary: StoreSummary;
}

/** What a store holds of an actor after some of its versions have left the stage. */
export interface Unstaged {
  readonly actor: ActorId;
  readonly held: readonly (readonly [from: number, to: number])[];
  /** Whether other versions of the actor are still staged. */
  readonly hasMore: boolean;
}

/** What the protocol hands to a store at one time. */
export interface Delivery {
  readonly chunks: readonly Chunk[];
  readonly overwritten: readonly VersionRange[];
  /** Versions that, with those held, make up a peer's whole state. The staged ones are applied with the markers. */
  readonly vouched?: readonly VersionRange[];
  /** Actors whose staged versions can never be applied. They are listed and dropped. */
  readonly abandoned?: readonly ActorId[];
  /** Revoked actors, whose staged versions are dropped without being listed. */
  readonly discarded?: readonly ActorId[];
  /** Set if the versions write regional tables. */
  readonly region?: string;
}

/** One actor's staged versions, and what the first of them waits for. */
export interface WaitingWrites {
  readonly actor: ActorId;
  readonly versions: number;
  /** When the first of them arrived, by the wall clock. */
  readonly sinceMs: number;
  readonly cause: "version" | "row" | "schema" | "migration";
  /** For operators, such as "version 7" or "table seats". */
  readonly what: string;
}

/**
 * Applies each actor's versions in order. One that arrives too early is *staged*: stored, but neither applied nor counted
 * as held. `runStore` goes through the gate, whereas `Store.receive` itself merges in any order.
 */
export interface VersionGate {
  receive(store: Store, wallMs: number, delivery: Delivery): ReceiveOutcome;
  /** Like `Store.serve`, but with the oldest versions first. */
  serve(store: Store, wants: readonly Want[], maxBytes: number): Served;
  staged(): readonly VersionRange[];
  /** The longest wait first. */
  waiting(): readonly WaitingWrites[];
}

/** The result of `Store.serve`: what to send to a peer that asked for versions. */
export interface Served {
  /** Newest version first per actor, chunks of a version in order. */
  readonly chunks: readonly Chunk[];
  /**
   * Versions that are fully overwritten here, so their content is gone. The receiver may count them as held only once
   * it holds all that this store held.
   */
  readonly overwritten: readonly VersionRange[];
  /** The wanted versions that did not fit in `maxBytes`, and must be requested again. */
  readonly rest: readonly Want[];
}

/** A row with its merge metadata, as repair by range and snapshots carry it. */
export interface RowState {
  readonly table: string;
  /** Canonical key bytes (`core/crdt/key.ts`). */
  readonly key: Uint8Array;
  /** Odd if the row is alive. For a row with several generations, this is the causal length of the main one. */
  readonly causalLength: number;
  /** Encoded cells with values and timestamps (`core/wire/row-state.ts`). */
  readonly cells: Uint8Array;
}

/** The row count and hash of a range of keys. Repair compares them to find the rows that differ. */
export interface RangeDigest {
  /** First key of the range, included; empty = from the beginning. */
  readonly from: Uint8Array;
  readonly rows: number;
  readonly hash: string;
}

/** A node's rows and versions. All methods are synchronous. */
export interface Store {
  /** Payload bytes to read at a time when this store is copied into another. Tests lower it. */
  readonly copyBytes?: number;
  readonly gate: VersionGate;
  readonly actor: ActorId;
  /**
   * The actor of this store's writes to regional tables (`region.ts`). A transaction writes only regional tables, or
   * none.
   */
  readonly regionalActor: ActorId;
  /** The region whose rows the regional tables hold. */
  readonly region: string;
  /** Replicated tables, sorted by name (code unit order). */
  readonly tables: readonly TableSchema[];
  holdings(): readonly ActorHoldings[];
  summary(): StoreSummary;

  /**
   * One local transaction. When it returns, it is as durable as the store's settings allow. `wallMs`: the local wall
   * clock.
   */
  commit(wallMs: number, ops: readonly Op[]): CommitOutcome;

  /**
   * Stores the chunks and applies, in one transaction, every version that they complete. `overwritten` ranges are
   * marked as held without content. The caller guarantees that everything the serving peer held is held here too, or
   * comes in this call.
   */
  receive(
    wallMs: number,
    chunks: readonly Chunk[],
    overwritten: readonly VersionRange[],
  ): ReceiveOutcome;

  /** Returns the versions that a peer asks for, skipping those not held. Returns at least one chunk if any is held. */
  serve(wants: readonly Want[], maxBytes: number): Served;

  /** Digest of each table's live rows: `[name, hash]`, in table order. */
  tableDigests(): readonly (readonly [table: string, hash: string])[];
  /** Cuts `[from, to)` of a table (empty `to` = to the end) into at most `parts` ranges of about equal rows. */
  rangeDigests(
    table: string,
    from: Uint8Array,
    to: Uint8Array,
    parts: number,
  ): readonly RangeDigest[];
  /** Rows of `[from, to)`, tombstones included, in key order, until `maxBytes`; `next` is where to continue. */
  readRows(
    table: string,
    from: Uint8Array,
    to: Uint8Array,
    maxBytes: number,
  ): { readonly rows: readonly RowState[]; readonly next: Uint8Array | null };
  /** Merges row states (repair); returns how many rows changed. */
  mergeRows(
    wallMs: number,
    rows: readonly RowState[],
  ): { readonly changed: number; readonly summary: StoreSummary };

  /**
   * Makes everything so far safe against power loss, then drops the content of versions that are fully overwritten (no
   * live cell, row or tombstone refers to them) so that `serve` lists them as `overwritten`. The host calls it whenever
   * it chooses.
   */
  checkpoint(): void;

  /** Whoever has applied these versions has had every generation without a name that this store has had (CR39). */
  readonly baseline: readonly VersionRange[];
  /** Call after versions were copied from another store: in a copy, an update may come before its insert, and pass for one. */
  setBaseline(versions: readonly VersionRange[]): void;

  readonly collection: PurgeState;
  /** Stores `collection`, and makes it and all held versions safe against power loss. */
  keepCollection(collection: PurgeState): void;
  /**
   * The stable versions (those that all members hold) whose content was dropped although rows still refer to them. An unknown
   * number is 0.
   */
  strippedVersions(): Iterable<Pick<Chunk, "actor" | "version" | "hlc">>;
  /**
   * Drops tombstones of stable versions, if `collection.free` allows it. Scans about `maxRows` rows.
   * @returns whether there is more to scan.
   */
  forgetDead(maxRows: number): boolean;

  /** Versions that are held, and wait to be applied. */
  waitingVersions(): readonly VersionRange[];
  /**
   * While `work` runs, versions that `source` has applied are received without their changes to rows whose tombstones
   * it has purged. @param source a store of the same kind
   */
  asCopyOf(source: Store, work: () => void): void;
  /**
   * Copies from the rows of `source` what it cannot serve as versions: the writes of stripped versions, and those that came
   * by repair. Each keeps its actor, timestamp and number.
   * @returns what this store's schema lacks for some of them, which were skipped
   */
  copyStripped(source: Store, wallMs: number, group: "regional"): readonly string[];

  /** Changes the schema, and applies the quarantined versions that it makes applicable. */
  migrate(wallMs: number, schema: readonly string[]): ReceiveOutcome;

  /**
   * Whether the store may drop its region's data, given that its own versions up to `upTo` are held elsewhere. If it
   * has written more, regional tables refuse writes for a moment, so that the handover can catch up.
   */
  mayLeaveRegion(wallMs: number, upTo: number): boolean;
  /**
   * Drops all data of the current region, and its purge state, and joins `region`. The store must not have written under its
   * current actor yet.
   */
  enterRegion(region: string): void;

  /** The live rows of a table in primary-key order, values in column order; for display, tests and `--dump`. */
  rows(table: string): Iterable<readonly Value[]>;
  close(): void;
}
