/**
 * The messages between the writer process and the network thread, and between it and the main thread, which has its own
 * connection. Answers come in the order of the commands, one each, so both threads always know which of their commands
 * the store is running.
 */
import type { ErasureStatus } from "./erase/erasure.ts";
import type { ActorId, Address, NodeId } from "../../../core/base/ids.ts";
import type { StoreRequest, StoreResponse } from "../../../core/node/event.ts";
import type { PurgeState } from "../../../core/node/purge-state.ts";
import type {
  ActorHoldings,
  Chunk,
  StoreSummary,
  VersionRange,
  WaitingWrites,
} from "../../../core/node/store.ts";
import type { AllocatorInput, AllocatorOutput } from "../../../core/sequence/allocator.ts";
import type { SocketKey } from "../../base/process/private-socket.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { JobReport, RevertJob } from "../store/revert/jobs.ts";
import type { CellOrigin } from "../store/merge/row-origins.ts";
import type { StoredRowState } from "../store/merge/row-state.ts";
import type { RowQuestion } from "../service/why/views.ts";
import type { WriteLimit } from "../rights/authenticator.ts";
import type { RowsWritten } from "../store/database/table-writes.ts";
import type { FailedVersion, HeldVersion } from "../store/merge/quarantine.ts";
import type { ListenOrder, TableChanges, Versions } from "./change-listeners.ts";
import type { UpgradeCopy } from "../store/copies/upgrade-copy.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import type { SigningKey } from "./signing-key.ts";
import type { CanaryInfo, NodeStatus, Replay, SchemaPlan } from "../service/node-service.ts";
import type { Backfill } from "../store/migration/backfill.ts";
import type { OperatorCommand } from "../service/operator-command.ts";
import type { PlainError, PlainResult, PlainStatement } from "../service/result.ts";
import type { History } from "../../../core/lineage/greeting.ts";
import type { SavedLineage } from "../../../core/lineage/lineage.ts";
import type { Revocation } from "../../../core/wire/revocation-messages.ts";
import type { ChangeHistory } from "../store/migration/conversion/change-history.ts";
import type { OwnHeads } from "../../../core/migration-lock/port.ts";
import type { Claim } from "../../../core/sequence/claims.ts";
import type { Mandate } from "../../../core/sequence/stand-in.ts";

/** The exit code with which the writer process asks for a successor. */
export const restartExitCode = 75;

export interface OpenStore {
  readonly path: string;
  readonly name: string;
  readonly synchronous: "full" | "normal";
  /** The size of the page cache. */
  readonly pagesKiB: number;
  /** The size of each buffer for the versions of peers (see `fitPeerBuffers`). Default: Infinity. */
  readonly bufferBytes?: number | undefined;
  /** Time between scans of the log for damage; 0 disables them. */
  readonly scrubHours: number;
  /** Files that define custom merge policies. */
  readonly mergeModules?: readonly string[] | undefined;
  /** How long answers are kept under their idempotency keys. */
  readonly idempotencyHours: number;
  /** How long the history is kept; 0: not at all. If absent, none is recorded. */
  readonly historyHours?: number | undefined;
  readonly historyMb?: number | undefined;
  /** The schema files to apply; null to keep the database's current schema. */
  readonly schema: readonly SchemaSource[] | null;
  /** The region that the node should be in. Absent: the region recorded in its database. */
  readonly region?: string;
  /** The actor for a new database. If versions are signed, one derived from the certificate's name is used instead. */
  readonly freshActor: ActorId;
  /** The key that signs versions; null if versions are not signed. */
  readonly signing: SigningKey | null;
  readonly freshNode: NodeId;
  /** The file in which the store records which transaction it is running (`progress.ts`). */
  readonly progressPath: string;
  /** How long to wait for an exiting process to release the file lock. */
  readonly lockWaitMs: number;
  /** Whether to retry the versions that a failed merge has put in quarantine. */
  readonly retriesFailed?: boolean;
  /** Whether the node is starting, and so knows no keys yet. False for a writer that is started again. */
  readonly isFirst?: boolean;
}

export interface StoredSchema {
  /** The schema's `CREATE` statements, in order. */
  readonly statements: readonly string[];
  /** A hash of the replicated tables' schema, as 16 hex digits. Only nodes with equal hashes compare rows. */
  readonly hash: string;
  readonly tables: readonly string[];
  readonly history?: ChangeHistory;
  /** A 32-bit hash of each dropped regional table, and of each dropped column of one, in ascending order. */
  readonly regionalDrops?: readonly number[];
}

/** A client transaction. It is a *member* of a group, whose transactions share one commit. */
export interface GroupTransaction {
  readonly statements: readonly PlainStatement[];
  /** The transaction must not start at or after this `machineMs` time; null for no deadline. */
  readonly deadlineMs: number | null;
  /** Like `deadlineMs`, but a transaction that has already started is not stopped. */
  readonly startByMs?: number | undefined;
  readonly key: string | null;
  /** If set, the transaction runs only with this schema version. */
  readonly schemaVersion?: number | undefined;
  /** If a statement changes no row, the transaction is rolled back. */
  readonly mustChange?: boolean | undefined;
  readonly writesMirror?: boolean | undefined;
  readonly limit?: WriteLimit | undefined;
  readonly token?: string | null | undefined;
  readonly replay?: Replay | undefined;
}

export type StoreCommand =
  | { readonly type: "open"; readonly options: OpenStore }
  /** Starts accepting client transactions. Sent once the node knows of every committed version. */
  | { readonly type: "admit"; readonly clientSocket: SocketKey }
  | { readonly type: "protocol"; readonly request: StoreRequest }
  | (AllocatorInput & { readonly type: "ranges" })
  | { readonly type: "saveRevocation"; readonly revocation: Revocation }
  | { readonly type: "saveLineage"; readonly lineage: SavedLineage }
  /** Give up this node's cluster, and its sequence numbers, to join the cluster of `peer` (LN07). */
  | { readonly type: "yield"; readonly peer: Address; readonly lineage: SavedLineage }
  | { readonly type: "savePeersExcerpt"; readonly excerpt: string }
  | { readonly type: "markRestored" }
  | { readonly type: "saveEpoch"; readonly epoch: number }
  /** Confirms that no other node uses this actor, and records the address at which peers reach this node. */
  | { readonly type: "settle"; readonly address: string }
  | { readonly type: "saveComplete"; readonly isComplete: boolean }
  /** Switch to a fresh actor, and rewrite under it everything written since `sinceMs`. */
  | { readonly type: "renew"; readonly sinceMs: number }
  | {
      readonly type: "saveCredential";
      readonly key: Uint8Array;
      readonly credential: Uint8Array;
    }
  /** Sign with another key. */
  | { readonly type: "rekey"; readonly signing: SigningKey }
  | { readonly type: "migrate"; readonly schema: readonly SchemaSource[] }
  | {
      readonly type: "operate";
      readonly command: OperatorCommand;
      /** `return`: a schema change that needs large backfills only returns them. Run them, and repeat it with `done`. */
      readonly backfills?: "return" | "done";
      /** Whether other nodes may have changed the schema meanwhile, unknown to this one. This change then loses to theirs (TU07). */
      readonly isCutOff?: boolean;
    }
  | { readonly type: "tablesOf"; readonly command: OperatorCommand }
  | { readonly type: "revert"; readonly job: RevertJob }
  | { readonly type: "backfill"; readonly work: Backfill }
  /** Report what changing the whole cluster to this schema would do. */
  | { readonly type: "planSchema"; readonly schema: readonly SchemaSource[] }
  /** Report the actor under which this node writes these tables, whose names are in lower case. */
  | { readonly type: "actorOf"; readonly tables: readonly string[] }
  /** Report which versions wrote a row's values. */
  | { readonly type: "origins"; readonly table: string; readonly key: readonly Value[] }
  /** Report a row, and the writes of it that are not applied. */
  | (RowQuestion & { readonly type: "rowState" })
  /** Move to this region, unless the node has written to its current one after version `upTo`. */
  | { readonly type: "enterRegion"; readonly region: string; readonly upTo: number }
  /**
   * Fetch the node's own versions above `after`, as many whole ones as fit in an answer. `regional` is the same bound
   * for regional tables.
   */
  | { readonly type: "serveOwn"; readonly after: number; readonly regional: number }
  /** Record an operator's request for a purge, for the members that are absent. The version follows the answer. */
  | { readonly type: "requestPurge" }
  | {
      readonly type: "upkeep";
      readonly dirty: boolean;
      readonly isCutOff?: boolean | undefined;
      readonly isClockOff?: boolean | undefined;
      /** The last era (numbered purge round) that the other processes have erased from their files. */
      readonly othersErasedEra?: number;
      /** Whether to check again which copies of purged rows are left. */
      readonly review?: boolean;
      readonly erasesHistory?: boolean;
    }
  | { readonly type: "info" }
  | { readonly type: "check" }
  | { readonly type: "close" };

/** Entries of `patina_left_out` that the node applies by itself (CT40). */
export interface ListedIncrements {
  readonly ids: readonly number[];
  readonly awaitsPurge: boolean;
}

/** The main thread's command to run a group of client transactions. */
export interface GroupCommand {
  readonly type: "group";
  readonly group: number;
  readonly members: readonly GroupTransaction[];
}

export type TransactCommand =
  | GroupCommand
  /** Cancels a member that has not started yet. Gets no answer. */
  | { readonly type: "withdraw"; readonly group: number; readonly member: number }
  /** Sets the *fence*: the tables that only a migration may write. */
  | { readonly type: "fence"; readonly id: number; readonly tables: readonly string[] }
  /** Rolls back the open migration, if any, so that merges need not wait. Gets no answer. */
  | { readonly type: "interruptMigration" }
  /** Sets the tables whose changed rows are reported from now on; null: none. */
  | { readonly type: "listen"; readonly order: ListenOrder | null };

export interface Fenced {
  readonly heads: OwnHeads;
  /** For each replicated table, by case-folded name, a `machineMs` time since which no other node's write has changed it. */
  readonly mergedMs: readonly (readonly [table: string, atMs: number])[];
}

/** The messages from the writer process to the main thread. */
export type TransactAnswer =
  /** The first message, sent when the store is ready, with the results of the last groups. */
  | { readonly type: "hello"; readonly groups: readonly CommittedGroup[] }
  | ({ readonly type: "fenced"; readonly id: number } & Fenced)
  /** The results, by member index. */
  | { readonly type: "group"; readonly results: readonly PlainResult[] }
  /**
   * Unsolicited: the rows that a commit or merge changed, sent before the transaction is answered. Null `changes` mark
   * the start of reporting.
   */
  | {
      readonly type: "changed";
      readonly changes: TableChanges;
      readonly versions: Versions;
      /** The commit's number; null if more changes of the same commit follow. */
      readonly commit: number | null;
    }
  | FailedAnswer;

/** A version of this node that was just committed. */
export interface CommittedVersion {
  readonly chunks: readonly Chunk[];
  readonly summary: StoreSummary;
}

export interface SequenceReserve {
  readonly sequences: Required<NodeStatus>["sequences"];
  readonly isLow: boolean;
  /** The members that take part in allocating sequence numbers and are not up. */
  readonly away: readonly RosterEntry[];
}

export interface RosterEntry {
  readonly address: Address;
  readonly name?: string | undefined;
}

export interface StoreInfo {
  readonly bytes: number;
  readonly walBytes: number;
  /** The part of `bytes` that is free pages. */
  readonly freeBytes: number;
  /** Rows that violate a constraint, such as a CHECK or a foreign key. */
  readonly conflicts: number;
  /** The number of rows in `patina_left_out`. */
  readonly leftOut: number;
  readonly tombstones: number;
  readonly writes: readonly RowsWritten[];
  readonly waiting: readonly WaitingWrites[];
  readonly quarantined: number;
  /** What the schema lacks for the quarantined versions. */
  readonly quarantinedFor: readonly string[];
  /** Why the merge modules would refuse writes that the node has already applied. */
  readonly unacceptedWrites?: readonly string[];
  /** How many quarantined versions failed to merge, and the first few. */
  readonly failed: number;
  readonly failedVersions: readonly FailedVersion[];
  /** How the node's schema files differ from the cluster's schema, and which parts this node cannot apply. */
  readonly schemaTrouble: readonly string[];
  /** The lines of `schemaTrouble` that are about the schema files. */
  readonly unlikeFiles: readonly string[];
  readonly canaries: readonly CanaryInfo[];
  readonly reserve: SequenceReserve | null;
  /** The number of stored idempotency keys. */
  readonly answers: number;
  /** Wall-clock time of the last scan of the log for damage; 0 if none since startup. */
  readonly scrubbedMs: number;
  /** How many damaged or missing items that scan found. */
  readonly scrubDamage: number;
}

/** A recently committed group, with its results by member index, as they were answered. */
export interface CommittedGroup {
  readonly group: number;
  readonly results: readonly PlainResult[];
}

/** A report that the node's schema has changed. */
export interface SchemaNews {
  readonly schema: StoredSchema;
  readonly summary: StoreSummary;
  /** What was added, changed and dropped, and which rows were set aside: one line each. */
  readonly news: readonly string[];
  /** Versions that are still quarantined because the schema lacks a table or column that they need. */
  readonly quarantined: readonly HeldVersion[];
}

export type StoreAnswer =
  | {
      readonly type: "opened";
      readonly actor: ActorId;
      readonly node: NodeId;
      readonly epoch: number;
      readonly lineage: SavedLineage | null;
      readonly peersExcerpt: string | null;
      readonly revocations: readonly Revocation[];
      readonly history: History;
      readonly claims: readonly Claim[];
      readonly mandate: Mandate | null;
      /** Why the node continues under a fresh actor or node id; null if it does not. */
      readonly renewal: { readonly why: string; readonly what: "actor" | "node" } | null;
      readonly staged: readonly VersionRange[];
      readonly holdings: readonly ActorHoldings[];
      readonly summary: StoreSummary;
      readonly collection: PurgeState;
      /** When the database was last empty; 0 if that was not recorded. */
      readonly beganMs: number;
      readonly isComplete: boolean;
      readonly isRestored: boolean;
      readonly schema: StoredSchema;
      /** Set if the file was upgraded from an older release. */
      readonly upgraded: UpgradeCopy | null;
      /** Tables and columns that the database has and the schema files lack. */
      readonly lacking: readonly string[];
      /** Why a restored database has kept its schema instead of that of the files; null if it has not. */
      readonly postponed: string | null;
      /** Why indexes of the schema files were left out, a line each. */
      readonly unfit: readonly string[];
      /** Tables that cannot accept any row, and why: one line each. */
      readonly dead: readonly string[];
      /** Views and triggers that turn nested JSON into a string: one line each. */
      readonly quotedJson: readonly string[];
      /** Whether opening changed the database's schema. */
      readonly schemaGrew: boolean;
      /** The custom merge policies, as this process has loaded them. */
      readonly policies: readonly { readonly policy: string; readonly version: string }[];
      /** What that change added, changed and dropped. */
      readonly changed: readonly string[];
      /** Whether that change did nothing but add. */
      readonly onlyAdded: boolean;
      /** The rows that this change put aside or brought back: one line per table. */
      readonly aside: readonly string[];
      /** How the node's schema files differ from the cluster's schema, and which parts this node cannot apply. */
      readonly schemaTrouble: readonly string[];
      /** Why the merge modules would refuse writes that the node has already applied. */
      readonly unacceptedWrites?: readonly string[];
      /** Versions that are quarantined because the schema lacks a table or column that they need. */
      readonly quarantined: readonly HeldVersion[];
      /** The credentials that prove actors' keys, including this node's own, from `packedCredentials`. */
      readonly credentials: Uint8Array;
      /** Whether the file may be a disk image of another node's, and so share its actor. */
      readonly mayBeImage: boolean;
      /** The node's advertised address when the file was last open; "" if unknown. */
      readonly addressBefore: string;
      /** `region`: the region whose rows the file holds. `movesTo`: the configured region; null if it is the same. */
      readonly region: string;
      readonly movesTo: string | null;
    }
  /** `credential`: what proves the actor's key; null if versions are not signed. */
  | {
      readonly type: "renewed";
      readonly actor: ActorId;
      readonly credential: Uint8Array | null;
      /** The new actor's first versions, which hold the rewritten changes. */
      readonly versions: readonly CommittedVersion[];
    }
  | {
      readonly type: "moved";
      /** The node's actor, as in the `renewed` answer. */
      readonly actor: ActorId;
      readonly credential: Uint8Array | null;
      readonly summary: StoreSummary;
    }
  /** Unsolicited: sent after client transactions have run, in the order of the work. */
  | { readonly type: "committed"; readonly versions: readonly CommittedVersion[] }
  | (AllocatorOutput & {
      readonly type: "ranges";
      readonly mandate: Mandate | null;
      readonly versions: readonly CommittedVersion[];
    })
  /** Unsolicited: asks for the command `ranges`. */
  | { readonly type: "wantsRanges" }
  /** Unsolicited: sent when the kind of data that the database holds has changed (`history-watch.ts`). */
  | { readonly type: "history"; readonly history: History }
  | { readonly type: "claims"; readonly claims: readonly Claim[] }
  | { readonly type: "protocol"; readonly response: StoreResponse }
  | (SchemaNews & { readonly type: "migrated"; readonly changed: boolean })
  /** Unsolicited: the cluster's schema has changed and this node has applied it. `left`: the parts it cannot apply. */
  | (SchemaNews & { readonly type: "followed"; readonly left: readonly string[] })
  | { readonly type: "origins"; readonly origins: readonly CellOrigin[] | null }
  | { readonly type: "rowState"; readonly row: StoredRowState }
  | { readonly type: "actor"; readonly actor: ActorId }
  | { readonly type: "tables"; readonly tables: CommandTables }
  | { readonly type: "planned"; readonly plan: SchemaPlan }
  | (SchemaNews & {
      readonly type: "schemaChanged";
      readonly versions: readonly CommittedVersion[];
      readonly backfills?: readonly Backfill[];
    })
  | {
      readonly type: "backfilled";
      readonly versions: readonly CommittedVersion[];
      readonly rest: Backfill | null;
    }
  | {
      readonly type: "reverted";
      /** A failure means that nothing was changed. */
      readonly result: JobReport | { readonly failure: PlainError };
      readonly versions: readonly CommittedVersion[];
    }
  | { readonly type: "own"; readonly chunks: readonly Chunk[]; readonly summary: StoreSummary }
  /** `now` means that more upkeep is ready to run at once; `later` means that some becomes due in a while. */
  | {
      readonly type: "upkeep";
      readonly more: "now" | "later" | "no";
      /** Whether there are enough tombstones to be worth a purge round. */
      readonly purgeable: "shared" | "regional" | null;
      readonly hasGrown: boolean;
      readonly erasure: ErasureStatus;
      /** Why an operator's request to delete the history of writes is not fulfilled. */
      readonly whyHistoryStays?: string | null;
      readonly increments: ListedIncrements | null;
      /** The era that the other processes are to erase from their files. */
      readonly askedEra: number;
      /** Damage that was found meanwhile, a line each. */
      readonly damage: readonly string[];
    }
  | { readonly type: "info"; readonly info: StoreInfo }
  | {
      readonly type: "checked";
      readonly problems: readonly { readonly where: string; readonly what: string }[];
    }
  | { readonly type: "rekeyed"; readonly credential: Uint8Array }
  | { readonly type: "done" }
  | {
      readonly type: "failed";
      readonly why: string;
      readonly code: "schema" | "open" | "damaged" | "disk" | "bug";
      /** With `open`: SQLite's result code. */
      readonly sqlite?: string | null | undefined;
      readonly mentions?: Mention | null;
    };

/** A node that a message refers to: a prefix of its actor id, and the words that the main thread replaces by its name. */
export interface Mention {
  readonly id: string;
  readonly text: string;
}

export type FailedAnswer = Extract<StoreAnswer, { type: "failed" }>;

/** The tables that an operator's command changes. */
export interface CommandTables {
  /** The ids of the tables whose writes must wait for the command. */
  readonly fenced: readonly string[];
  /** The names of the tables whose rows it converts or copies. */
  readonly converted: readonly string[];
  /** The names of the tables whose rows are inserted anew, by a new primary key or an undo. */
  readonly copied: readonly string[];
  /** What it may do to the rows of other regions, where no plan counts them; one line each. */
  readonly uncounted: readonly string[];
}
