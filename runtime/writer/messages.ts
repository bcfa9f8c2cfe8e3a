/**
 * What the network thread asks of the store process, and what it answers; and what the main thread
 * does, on a connection of its own. Every command has one answer, in the order of the commands: so
 * each of the two always knows what of its own the store is at.
 */
import type { ActorId, NodeId } from "../../core/base/ids.ts";
import type { StoreRequest, StoreResponse } from "../../core/node/event.ts";
import type { ActorHoldings, Chunk, Collection, StoreSummary } from "../../core/node/store.ts";
import type { SocketKey } from "../process/private-socket.ts";
import type { HeldVersion } from "../store/merge/quarantine.ts";
import type { ListenOrder, TableChanges, Versions } from "./change-listeners.ts";
import type { UpgradeCopy } from "../store/engine/upgrade-copy.ts";
import type { SchemaSource } from "../store/sql/schema-source.ts";
import type { SigningKey } from "./signing-key.ts";
import type {
  CanaryInfo,
  CanaryOrder,
  SchemaChangeOptions,
  SchemaPlan,
  SchemaUndoOptions,
} from "../service/node-service.ts";
import type { PlainResult, PlainStatement } from "../service/result.ts";

export interface OpenStore {
  readonly path: string;
  /** Of the node. */
  readonly name: string;
  readonly synchronous: "full" | "normal";
  readonly pagesKiB: number;
  /** From one look through the log for damage to the next; 0: none. */
  readonly scrubHours: number;
  /** For so long the answers to keyed transactions are kept. */
  readonly idempotencyHours: number;
  /** Null: the one that the file has. */
  readonly schema: readonly SchemaSource[] | null;
  /** Where the node is to be. Left out: where its database has it. */
  readonly region?: string;
  /** Taken by a new database; where it signs, an actor of its certificate's name is taken instead. */
  readonly freshActor: ActorId;
  /** Null: versions are not signed. */
  readonly signing: SigningKey | null;
  readonly freshNode: NodeId;
  /** A file in which the store says which transaction of a group it is at (`progress.ts`). */
  readonly progressPath: string;
  /** Wait so long for another process, one that is about to end, to let go of the file. */
  readonly lockWaitMs: number;
}

export interface StoredSchema {
  /** `CREATE` statements in order. */
  readonly statements: readonly string[];
  /** 16 hex digits over the replicated tables: nodes with equal ones compare rows. */
  readonly hash: string;
  readonly tables: readonly string[];
}

/** A transaction in a group. */
export interface Member {
  readonly statements: readonly PlainStatement[];
  /** `machineMs` at which it must not be begun any more; null: whenever. */
  readonly deadlineMs: number | null;
  readonly key: string | null;
  /** With another schema it is not begun. */
  readonly schemaVersion?: number | undefined;
  /** Each of its statements has to change a row. */
  readonly mustChange?: boolean | undefined;
}

export type StoreCommand =
  | { readonly type: "open"; readonly options: OpenStore }
  /** Lets the transactions of clients in: the node has been told of all that is committed. */
  | { readonly type: "admit"; readonly clientSocket: SocketKey }
  | { readonly type: "protocol"; readonly request: StoreRequest }
  | { readonly type: "saveEpoch"; readonly epoch: number }
  /** The author is known to be this node's alone, which peers reach at this address. */
  | { readonly type: "settle"; readonly address: string }
  /** Write as another author from now on, and again what was written since then. */
  | { readonly type: "renew"; readonly sinceMs: number }
  | {
      readonly type: "saveCredential";
      readonly key: Uint8Array;
      readonly credential: Uint8Array;
    }
  /** Sign with another key. */
  | { readonly type: "rekey"; readonly signing: SigningKey }
  | { readonly type: "migrate"; readonly schema: readonly SchemaSource[] }
  /** Take back the last change that was made here. */
  | { readonly type: "undoSchema"; readonly options: SchemaUndoOptions }
  /** What giving the whole cluster this schema would do. */
  | { readonly type: "planSchema"; readonly schema: readonly SchemaSource[] }
  | {
      readonly type: "changeSchema";
      readonly schema: readonly SchemaSource[];
      readonly options: SchemaChangeOptions;
    }
  | { readonly type: "orderCanary"; readonly order: CanaryOrder }
  /** Let go of the present region for this one, if it has written nothing there behind version `upTo`. */
  | { readonly type: "enterRegion"; readonly region: string; readonly upTo: number }
  /** The node's own versions above `after`, whole, as far as one answer goes; `regional`: above that in regional tables. */
  | { readonly type: "serveOwn"; readonly after: number; readonly regional: number }
  | { readonly type: "upkeep"; readonly dirty: boolean }
  | { readonly type: "info" }
  | { readonly type: "check" }
  | { readonly type: "close" };

/** From the main thread. */
export interface GroupCommand {
  readonly type: "group";
  readonly group: number;
  readonly members: readonly Member[];
}

export type TransactCommand =
  | GroupCommand
  /** No answer of its own: a member that is not begun yet is not to be begun. */
  | { readonly type: "withdraw"; readonly group: number; readonly member: number }
  /** Of which tables changed rows are to be told, from now on; null: of none. */
  | { readonly type: "listen"; readonly order: ListenOrder | null };

/** To the main thread. */
export type TransactAnswer =
  /** The first, when the store is ready: what the last groups came to. */
  | { readonly type: "hello"; readonly groups: readonly CommittedGroup[] }
  /** By index. */
  | { readonly type: "group"; readonly results: readonly PlainResult[] }
  /** No answer: what one commit or one merge has changed, before the transaction is answered. Null: telling begins. */
  | {
      readonly type: "changed";
      readonly changes: TableChanges;
      readonly versions: Versions;
      /** As of `ChangeListener`. */
      readonly commit: number | null;
    }
  | FailedAnswer;

/** A version of this node that was just committed. */
export interface CommittedVersion {
  readonly chunks: readonly Chunk[];
  readonly summary: StoreSummary;
}

export interface StoreInfo {
  readonly bytes: number;
  readonly walBytes: number;
  /** Of the bytes, those that hold nothing. */
  readonly freeBytes: number;
  /** Rows in breach of a CHECK or a foreign key… */
  readonly conflicts: number;
  readonly tombstones: number;
  readonly quarantined: number;
  /** What the schema lacks for them. */
  readonly quarantinedFor: readonly string[];
  /** In what the node's schema files and the cluster's schema differ, and what of that this node cannot have. */
  readonly schemaTrouble: readonly string[];
  readonly canaries: readonly CanaryInfo[];
  /** Idempotency keys remembered. */
  readonly answers: number;
  /** When the log was last looked through for damage, by the wall clock; 0: not since the start. */
  readonly scrubbedMs: number;
  /** What was damaged or missing then. */
  readonly scrubDamage: number;
}

/** The last groups that were committed: results by index, as they were answered. */
export interface CommittedGroup {
  readonly group: number;
  readonly results: readonly PlainResult[];
}

/** The node has another schema than before. */
export interface SchemaNews {
  readonly schema: StoredSchema;
  readonly summary: StoreSummary;
  /** What was added, changed and dropped, and which rows stand aside now: a line each. */
  readonly news: readonly string[];
  /** Versions that still wait for a schema that knows them. */
  readonly quarantined: readonly HeldVersion[];
}

export type StoreAnswer =
  | {
      readonly type: "opened";
      readonly actor: ActorId;
      readonly node: NodeId;
      readonly epoch: number;
      /** Why it goes on under a fresh name; null: it does not. */
      readonly renewal: { readonly why: string; readonly what: "actor" | "node" } | null;
      readonly holdings: readonly ActorHoldings[];
      readonly summary: StoreSummary;
      readonly collection: Collection;
      readonly schema: StoredSchema;
      /** The file was of an older release; null: it was not. */
      readonly upgraded: UpgradeCopy | null;
      /** Tables and columns that the database has and the schema files lack. */
      readonly lacking: readonly string[];
      /** Why indexes of the schema files were left out, a line each. */
      readonly unfit: readonly string[];
      /** Tables that can take no row, and why: a line each. */
      readonly dead: readonly string[];
      /** The database had another schema before. */
      readonly schemaGrew: boolean;
      /** Which rows that has put aside, or brought back: a line for each table. */
      readonly aside: readonly string[];
      /** As of `StoreInfo`. */
      readonly schemaTrouble: readonly string[];
      /** Versions that wait for a schema that knows them. */
      readonly quarantined: readonly HeldVersion[];
      /** What proves the keys of authors, this node's own among them. */
      readonly credentials: readonly Uint8Array[];
      /** The file may be an image of another, whose author it has. */
      readonly mayBeImage: boolean;
      /** Where peers reached the node when the file was last open; "" where that is not known. */
      readonly addressBefore: string;
      /** Of which it has the rows of regional tables, and where it is to be instead; null: there. */
      readonly region: string;
      readonly movesTo: string | null;
    }
  /** `credential`: what proves the author's key; null where versions are not signed. */
  | {
      readonly type: "renewed";
      readonly actor: ActorId;
      readonly credential: Uint8Array | null;
      /** Its first versions: what was written again. */
      readonly versions: readonly CommittedVersion[];
    }
  | {
      readonly type: "moved";
      /** As of `renewed`. */
      readonly actor: ActorId;
      readonly credential: Uint8Array | null;
      readonly summary: StoreSummary;
    }
  /** No answer: it comes when transactions of clients were run, in the order of the work. */
  | { readonly type: "committed"; readonly versions: readonly CommittedVersion[] }
  | { readonly type: "protocol"; readonly response: StoreResponse }
  | (SchemaNews & { readonly type: "migrated"; readonly changed: boolean })
  /** No answer: the cluster's schema has changed, and this node has followed. `left`: what of it this node cannot have. */
  | (SchemaNews & { readonly type: "followed"; readonly left: readonly string[] })
  | { readonly type: "planned"; readonly plan: SchemaPlan }
  | (SchemaNews & {
      readonly type: "schemaChanged";
      readonly versions: readonly CommittedVersion[];
    })
  | { readonly type: "own"; readonly chunks: readonly Chunk[]; readonly summary: StoreSummary }
  /** `now`: another slice would find work at once. `later`: something is left to be done in a while. */
  | {
      readonly type: "upkeep";
      readonly more: "now" | "later" | "no";
      /** So many deleted rows are remembered that a round of collection is worth it. */
      readonly forgettable: boolean;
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
    };

export type FailedAnswer = Extract<StoreAnswer, { type: "failed" }>;
