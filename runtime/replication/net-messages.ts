/**
 * What the main thread and the network thread say to each other. Transactions of clients do not come
 * by here: the main thread hands them to the store process itself.
 */
import type { Address } from "../../core/base/ids.ts";
import type { TransportStats, TransportTls } from "../transport/transport.ts";
import type { SocketKey } from "../process/private-socket.ts";
import type { LiveEvent } from "../observe/live-trace.ts";
import type { SchemaSource } from "../store/sql/schema-source.ts";
import type { LiveQuery } from "./host-messages.ts";
import type { LiveAnswers } from "./live-questions.ts";
import type { StoredSchema, StoreInfo } from "../writer/messages.ts";
import type {
  CanaryOrder,
  MemberInfo,
  NodeStatus,
  PeersWanted,
  SchemaChangeOptions,
  SchemaUndoOptions,
  SchemaPlan,
} from "../service/node-service.ts";

/** What the network thread is started with. */
export interface NetOptions {
  readonly db: {
    readonly path: string;
    readonly synchronous: "full" | "normal";
    /** Pages of the database that the writer keeps in memory. */
    readonly pagesKiB: number;
    readonly scrubHours: number;
    readonly idempotencyHours: number;
    readonly forgetAfterMinutes: number;
  };
  /** Where the store process finds the main thread. */
  readonly clientSocket: SocketKey;
  readonly schema: readonly SchemaSource[];
  readonly name: string;
  readonly gossip: {
    readonly addr: string;
    readonly externalAddr: string | null;
    readonly bootstrap: readonly string[];
    /** Under which authors sign, for ever. */
    readonly clusterId: number;
    /** Under which peers meet since the cluster was brought back to a snapshot; null: under `clusterId`. */
    readonly reseedId: number | null;
    readonly region: string;
    readonly profile: "lan" | "wan" | "fast";
    readonly broadcast: "tree" | "flood";
    readonly transport: "auto" | "quic" | "tcp";
  };
  readonly tls: TransportTls | null;
  /** With TLS: versions are signed, and only signed ones are taken. */
  readonly sign: boolean;
  /** No TLS, and not on loopback alone. */
  readonly plaintextAnywhere: boolean;
}

/** What the network thread knows of the node's state. */
export interface NetStatus
  extends Pick<
    NodeStatus,
    "lag" | "p99Lag" | "gaps" | "heads" | "queues" | "queueSize" | "members" | "counters"
  > {
  readonly hash: string;
  readonly rows: number;
  readonly store: StoreInfo | null;
  readonly transport: TransportStats | null;
  /** How late its timers were lately, in ms. */
  readonly loopDelay: { readonly p99: number; readonly max: number };
}

/** Asked with a number, answered with `reply` under the same. */
export type NetRequest =
  | {
      readonly type: "waitApplied";
      readonly actor: string;
      readonly version: number;
      readonly timeoutMs: number;
    }
  | {
      readonly type: "waitPeers";
      readonly version: number;
      readonly peers: PeersWanted;
      readonly timeoutMs: number;
      readonly author: string | undefined;
    }
  | { readonly type: "status" }
  | { readonly type: "migrate"; readonly schema: readonly SchemaSource[] }
  | { readonly type: "planSchema"; readonly schema: readonly SchemaSource[] }
  | {
      readonly type: "changeSchema";
      readonly schema: readonly SchemaSource[];
      readonly options: SchemaChangeOptions;
    }
  | { readonly type: "undoSchema"; readonly options: SchemaUndoOptions }
  | { readonly type: "orderCanary"; readonly order: CanaryOrder }
  | { readonly type: "check" }
  | { readonly type: "rotate"; readonly tls: TransportTls }
  | { readonly type: "askSchema"; readonly peer: string }
  | { readonly type: "hintSchema"; readonly peer: string }
  | { readonly type: "askLive"; readonly names: readonly string[] }
  | { readonly type: "ping" };

/** Those that write what the whole cluster follows. */
export type ClusterRequest = Extract<
  NetRequest,
  { type: "changeSchema" | "undoSchema" | "orderCanary" }
>;

export type NetCommand =
  | { readonly type: "request"; readonly id: number; readonly request: NetRequest }
  | { readonly type: "trace"; readonly wanted: boolean }
  /** The snapshot that was asked for is made; or why it is not. */
  | { readonly type: "snapshotMade"; readonly path: string; readonly why: string | null }
  /** Which live queries a peer has asked for. */
  | {
      readonly type: "liveTold";
      readonly peer: string;
      readonly id: number;
      readonly queries: readonly LiveQuery[];
    }
  /** The snapshot that was taken is no good. */
  | { readonly type: "refuseSnapshot"; readonly why: string }
  /** End the store process and start it again. */
  | { readonly type: "restartStore"; readonly why: string }
  | { readonly type: "stop"; readonly graceMs: number };

export interface NetReplies {
  readonly waitApplied: boolean;
  readonly waitPeers: { readonly wanted: number; readonly applied: number };
  readonly status: NetStatus;
  readonly migrate: MigrateReply;
  readonly planSchema: PlanReply;
  readonly changeSchema: MigrateReply;
  readonly undoSchema: MigrateReply;
  readonly orderCanary: MigrateReply;
  readonly check: readonly { readonly where: string; readonly what: string }[];
  /** Why the certificates were not taken over; null: they were. */
  readonly rotate: string | null;
  /** Statements of its replicated tables and their UNIQUE indexes; null: it does not tell. */
  readonly askSchema: readonly string[] | null;
  readonly hintSchema: null;
  readonly askLive: LiveAnswers;
  readonly ping: { readonly storeBusyMs: number };
}

export type MigrateReply =
  | {
      readonly type: "migrated";
      readonly schema: StoredSchema;
      readonly changed: boolean;
      /** What was done, a line each. */
      readonly news: readonly string[];
    }
  | { readonly type: "refused"; readonly why: string };

export type PlanReply =
  | { readonly type: "planned"; readonly plan: SchemaPlan }
  | { readonly type: "refused"; readonly why: string };

export type NetLogLevel = "debug" | "info" | "warn" | "error";

/** A snapshot of a peer's database, in a file here. */
export interface PeerSnapshot {
  readonly path: string;
  /** Where the others are in forgetting deleted rows, as enough of them say. */
  readonly era: number;
  /** SHA-256 in hex digits, as its giver told it. */
  readonly digest: string;
}

export type NetReport =
  | {
      readonly type: "started";
      readonly actorId: string;
      readonly nodeId: string;
      readonly address: Address;
      readonly listening: string;
      readonly schema: StoredSchema;
      /** The database had another one before. */
      readonly schemaGrew: boolean;
      /** Why it writes under another actor than before; null: it does not. */
      readonly freshAuthor: string | null;
      /** Of which it has the rows of regional tables. */
      readonly region: string;
    }
  /** The cluster's schema has changed, and this node's with it. */
  | { readonly type: "schema"; readonly schema: StoredSchema }
  /** It writes as another author from now on. */
  | {
      readonly type: "author";
      readonly actorId: string;
      readonly why: string;
      /** Where it has moved to. */
      readonly region?: string;
    }
  /** Why it has not come into its cluster; null: it has. */
  | { readonly type: "joining"; readonly why: string | null }
  /** A copy of the database is wanted in this new file. */
  | { readonly type: "makeSnapshot"; readonly path: string }
  /**
   * The others have forgotten deleted rows without this node. `snapshot`: with which it is to be rebuilt; null: it
   * is on its way.
   */
  | { readonly type: "leftBehind"; readonly why: string; readonly snapshot: PeerSnapshot | null }
  /** Why the store could not take what peers send, this time; null: it can again. */
  | { readonly type: "storing"; readonly failing: string | null }
  /** By how much this machine's clock is ahead of most others', or behind with a minus; null: it is not far off. */
  | { readonly type: "clock"; readonly offSeconds: number | null }
  /** It cannot begin, or not go on. */
  | { readonly type: "failed"; readonly why: string; readonly code: NetFailure }
  /** The hash of a peer's schema that differs from this node's; null: it does not any longer. */
  | { readonly type: "otherSchema"; readonly peer: string; readonly hash: string | null }
  /** A peer says that something differs which the hash does not cover. */
  | { readonly type: "schemaHint"; readonly peer: string }
  /** A peer asks which live queries name one of these tables and views. */
  | {
      readonly type: "liveAsked";
      readonly peer: string;
      readonly id: number;
      readonly names: readonly string[];
    }
  | { readonly type: "reply"; readonly id: number; readonly value: unknown }
  | { readonly type: "members"; readonly list: readonly MemberInfo[] }
  | { readonly type: "forgotten"; readonly addr: string }
  | { readonly type: "rtts"; readonly list: readonly (readonly [addr: string, rttMs: number])[] }
  | {
      readonly type: "log";
      readonly level: NetLogLevel;
      readonly message: string;
      readonly fields: object;
    }
  | { readonly type: "trace"; readonly events: readonly LiveEvent[] }
  | { readonly type: "stopped" };

/** `certificate`: one of the node's own files. */
export type NetFailure = "schema" | "open" | "damaged" | "disk" | "bug" | "listen" | "certificate";
