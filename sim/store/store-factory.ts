/**
 * The interfaces of simulated disks and of the stores on them. The caller of a run passes in a factory of disks, so the simulator
 * depends on no particular store. A disk outlives its node's processes.
 */
import type { ActorId, NodeId } from "../../core/base/ids.ts";
import type { Value } from "../../core/crdt/value.ts";
import type { CommitOutcome, ReceiveOutcome, Store } from "../../core/node/store.ts";

/** Creates the disks of a run's nodes. Pass it as `storeFactory`. */
export interface StoreFactory {
  readonly name: "memory" | "sqlite";
  disk(node: number): Disk;
  /**
   * A copy of another node's disk as it is now.
   * @param lies drop some data from the copy, if the store supports that
   */
  copy(node: number, of: Disk, wallMs: number, lies?: boolean): Disk;
}

/** A simulated node's storage, which outlives its processes. */
export interface Disk {
  /** Opens the store. An empty disk takes `freshActor` and `freshNodeId`; one that may have lost commits takes only the actor. */
  open(options: {
    readonly schema: readonly string[];
    readonly freshActor: ActorId;
    readonly freshNodeId: NodeId;
    readonly wallMs: number;
    /** The node's name, "" by default. */
    readonly name?: string;
    /** The node's configured region, "" by default. Its store may still hold the rows of another region. */
    readonly region?: string;
  }): Opened;
  /** Replaces the data with `image`, a copy of another node's disk, under a fresh actor and node id. */
  adopt(image: Disk): void;
  saveEpoch(epoch: number): void;
  /** Applies a crash to the data. `torn` loses everything since the store's last checkpoint. */
  crash(disk: "kept" | "torn" | "lost"): void;
}

interface Opened {
  readonly store: SimStore;
  readonly nodeId: NodeId;
  /** The highest identity epoch saved; 0 on a new disk. */
  readonly lastEpoch: number;
  /** Whether the disk was empty. */
  readonly fresh: boolean;
  /** On the first open after `adopt`, the store that the image replaced; otherwise null. */
  readonly aside: SimStore | null;
}

/** Returns the `CREATE` statements of a new schema, given those of the current one. */
export type SchemaEdit = (statements: readonly string[]) => readonly string[];

/** A store with the operations that simulated schema changes and canary tables need. */
export interface SimStore extends Store {
  /** How many versions wait for a schema that has their tables and columns. */
  readonly quarantined: number;
  /** Changes the cluster's schema to `edit` of this node's schema, even if that drops data. */
  alter(wallMs: number, edit: SchemaEdit): CommitOutcome;
  /**
   * Makes the last table a canary table: the node named `first` applies its changes at once, all others `seconds`
   * later. 0 turns the delay off.
   */
  orderCanary(wallMs: number, first: string, seconds: number): CommitOutcome;
  /** Whether the store is holding back versions of a canary table. */
  readonly holdsBack: boolean;
  /** Applies the held-back versions that are due. Null if there are none. */
  releaseDue(wallMs: number): ReceiveOutcome | null;
  /** Counts changes of the schema that came from the cluster. */
  readonly followed: number;
  /** A hash of each regional table and column that the cluster's schema has dropped. */
  readonly regionalDrops: readonly number[];
  /** Switches to `actor`, which must be unused, for all further writes. */
  renew(actor: ActorId): void;
}

/** A store that also takes SQL, for the workload kind `sql`. */
export interface SqlStore extends SimStore {
  commitSql(wallMs: number, statements: readonly unknown[]): CommitOutcome;
  /** Reads the node's file as any SQLite tool would. */
  look(): FileLook;
}

/** A store that gives the rows of SQL statements, for a module's clients. */
export interface ClientStore extends SqlStore {
  /** @param each gets every statement's result; an `OpError` that it throws fails the transaction */
  commitSql(wallMs: number, statements: readonly unknown[], each?: EachResult): CommitOutcome;
  /** Runs one read-only statement. */
  query(
    wallMs: number,
    statement: unknown,
  ): (SqlRows & { readonly type: "rows" }) | Extract<CommitOutcome, { type: "failed" }>;
}

/** Receives the result of each statement of `ClientStore.commitSql`. */
export type EachResult = (rowsAffected: number, rows: SqlRows) => void;

/** The column names and rows that a statement returned. */
export interface SqlRows {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Value[])[];
}

/** The contents of a node's file, for comparison with another node's. */
export interface FileLook {
  /** By replicated table: its rows, each with the storage class and the exact value of every column. */
  readonly tables: ReadonlyMap<string, readonly string[]>;
  /** By virtual table: its search results. */
  readonly searches: ReadonlyMap<string, readonly string[]>;
  /** The rows of `patina_conflicts`. */
  readonly conflicts: readonly string[];
  /** What SQLite's own check finds wrong with the file. */
  readonly damage: readonly string[];
}

/** Whether the store runs SQL and lets checks read its file. */
export function takesSql(store: SimStore): store is SqlStore {
  return "look" in store;
}

/** Whether the store can answer a module's clients. */
export function takesClients(store: SimStore): store is ClientStore {
  return "query" in store;
}
