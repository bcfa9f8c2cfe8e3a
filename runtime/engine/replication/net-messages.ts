/**
 * The messages between the main thread and the network thread. Client transactions do not pass through here: the main
 * thread sends them straight to the writer process.
 */
import type { ReceivedSnapshot } from "../writer/rebuild/peer-file.ts";
import type { Expected, Unused } from "../writer/rebuild/verify-snapshot.ts";
import type { Address } from "../../../core/base/ids.ts";
import type { PurgeDelay } from "../../../core/purge/schedule.ts";
import type { LifeCycleState } from "../../../core/life-cycle/life-cycle.ts";
import type { HostInput, HostOutput } from "../agreement/agreement-host.ts";
import type { TransportStats, TransportTls, Visit } from "../transport/transport.ts";
import type { SocketKey } from "../../base/process/private-socket.ts";
import type { LiveEvent } from "../observe/live-trace.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import type { LiveQuery } from "../../../core/wire/host-messages.ts";
import type { Call, Calls, Reply } from "../../base/process/rpc.ts";
import type { NetRequests } from "./thread/net-requests.ts";
import type { Mention, OpenStore, StoredSchema, StoreInfo } from "../writer/messages.ts";
import type { MemberInfo, NodeStatus, SchemaPlan } from "../service/node-service.ts";
import type { LockCalls } from "../service/locks/cluster-locks.ts";
import type { MigrationLockCalls } from "../service/migration-lock/node-migration-lock.ts";
import type { Decree } from "../../../core/wire/decree-messages.ts";
import type { Exclusion } from "../security/rulings.ts";
import type { OwnNote } from "../../../core/stall/own-notes.ts";
import type { NodeConfig } from "../config/node-config.ts";

/** What the network thread is started with. */
export interface NetOptions {
  readonly db: NodeConfig["db"] & Pick<OpenStore, "pagesKiB" | "bufferBytes">;
  /** The socket on which the writer process connects to the main thread. */
  readonly clientSocket: SocketKey;
  readonly schema: readonly SchemaSource[];
  readonly name: string;
  readonly gossip: NodeConfig["gossip"] & {
    /** Where a node that renews its certificate last saw other members. */
    readonly contacts?: readonly string[];
    /** Whether `bootstrap` consists of the contacts, because no bootstrap nodes are configured. */
    readonly bootstrapsByContacts?: boolean;
  };
  readonly tls: TransportTls | null;
  /** The decrees (facts signed by the certificate authority, such as API tokens) that the node has stored. */
  readonly decrees?: readonly Decree[];
  /** Without TLS: false if the node must stay alone (`config/plaintext-peers.ts`). */
  readonly admitsPeers?: boolean;
}

/** What the network thread knows of the node's state. */
export interface NetStatus
  extends Pick<
    NodeStatus,
    "lag" | "p99Lag" | "gaps" | "heads" | "queues" | "queueSize" | "members" | "counters"
  > {
  readonly hash: string;
  readonly rows: number;
  /** The addresses of the members that are still listed, but have left for good or were forgotten. */
  readonly retired: readonly string[];
  /** The members that have been down since before the running nodes started, and so are in no member list. */
  readonly unlisted?: readonly { addr: string; name: string; state: "down" | "left" }[];
  readonly purgeDelay?: PurgeDelay | null;
  /** The maximum age of the information in `store`. */
  readonly storeAgeMs?: number;
  /** The names of the running members whose release cannot use a snapshot of this node's database. */
  readonly olderMembers?: readonly string[];
  /** The nodes that were lately refused because their release is too old. */
  readonly oldNodes?: readonly string[];
  readonly store: StoreInfo | null;
  readonly transport: TransportStats | null;
  /** The network thread's recent event loop delay, in ms. */
  readonly loopDelay: { readonly p99: number; readonly max: number };
}

/** The main thread calls the methods of `NetRequests` as they are. */
export type NetCalls = NetRequests;

export type NetCommand =
  | Call<NetCalls>
  | Reply<string>
  | { readonly type: "agreement"; readonly input: HostInput }
  | { readonly type: "trace"; readonly wanted: boolean }
  /** The requested snapshot is ready, or `why` says why it failed. */
  | { readonly type: "snapshotMade"; readonly path: string; readonly why: string | null }
  /** The answer to a peer's question about live queries. */
  | {
      readonly type: "liveAnswer";
      readonly peer: string;
      readonly id: number;
      readonly queries: readonly LiveQuery[];
    }
  /** The received snapshot is not installed. If it is unconfirmed, its file is now at `path`. */
  | { readonly type: "snapshotUnused"; readonly verdict: Unused; readonly path: string }
  /** What to announce to the members without using the disk (`core/stall`): this node's stall, and its unstored row values. */
  | { readonly type: "stall"; readonly stall: NonNullable<MemberInfo["stall"]> | null }
  | {
      readonly type: "notes";
      readonly notes: readonly OwnNote[];
      readonly withdrawn: readonly string[];
    }
  /** End the writer process and start it again. */
  | { readonly type: "restartStore"; readonly why: string }
  | { readonly type: "stop"; readonly graceMs: number; readonly isForGood: boolean };

export type MigrateReply =
  | {
      readonly type: "migrated";
      readonly schema: StoredSchema;
      readonly changed: boolean;
      /** The changes made, one line each. */
      readonly news: readonly string[];
      /** After an operator's command: the node's latest version. */
      readonly head?: number;
    }
  | { readonly type: "refused"; readonly why: string; readonly mentions?: Mention | null };

export type PlanReply =
  | { readonly type: "planned"; readonly plan: SchemaPlan }
  | { readonly type: "refused"; readonly why: string };

export type NetLogLevel = "debug" | "info" | "warn" | "error";

/** A snapshot of a peer's database, in a local file. */
export interface PeerSnapshot {
  readonly received: ReceivedSnapshot;
  /** The unconfirmed snapshots of other members. */
  readonly earlier: readonly ReceivedSnapshot[];
  readonly expected: Expected;
  /** The file's SHA-256 in hex, according to the sender; null if that was checked before. */
  readonly digest: string | null;
}

/** What the network thread asks of the main thread about certificates and members. */
export interface MainCalls {
  visited(visit: Visit): Promise<string>;
  metIssuer(name: string, address: string): void;
  metMember(name: string): void;
  excluded(why: Exclusion | null): void;
  revoked(name: string): void;
  /** The list of decrees has changed. @returns why it could not be stored, or null */
  decreed(decrees: readonly Decree[]): string | null;
}

/** All that the network thread asks of the main thread. */
export interface CallsOfNet extends MainCalls, MigrationLockCalls, LockCalls {
  /** Erases purged values from the log of live queries. */
  erase(): Promise<void>;
  /** @param region the region of the member that asks */
  answerMember(question: Uint8Array, region: string): Promise<Uint8Array>;
}

/** The network thread's handle on the main thread. */
export type MainThread = Calls<CallsOfNet, string>;

/** What a node reports once it has opened its database and listens for peers. */
export type Started = {
  readonly type: "started";
  readonly actorId: string;
  readonly nodeId: string;
  readonly address: Address;
  readonly listening: string;
  readonly schema: StoredSchema;
  /** Whether opening changed the database's schema. */
  readonly schemaGrew: boolean;
  /** Why the node has switched to a fresh actor; null if it has not. */
  readonly freshAuthor: string | null;
  /** The region whose rows of regional tables the node holds. */
  readonly region: string;
};

export type NetReport =
  | Call<CallsOfNet>
  | Started
  /** The cluster's schema has changed, and this node has applied it. */
  | { readonly type: "schema"; readonly schema: StoredSchema }
  /** The node writes as a different actor from now on. */
  | {
      readonly type: "author";
      readonly actorId: string;
      readonly why: string;
      /** The new region, if the node has moved. */
      readonly region?: string;
    }
  /** The state of the life cycle has changed. `why` repeats its reason. */
  | {
      readonly type: "joining";
      readonly why: string | null;
      readonly state: LifeCycleState;
      readonly isComplete: boolean;
      /** Why the node must not serve, if the cluster was reset to a backup without it; otherwise null. */
      readonly missedReseed: string | null;
      /** Whether the peers have yet to say if this host's clock is right. */
      readonly isClockDeciding: boolean;
    }
  /** Asks for a copy of the database in this new file. */
  | { readonly type: "makeSnapshot"; readonly path: string }
  /**
   * The peers have purged tombstones without this node, so it must be rebuilt. `snapshot` is null until one has
   * arrived.
   */
  | { readonly type: "leftBehind"; readonly why: string; readonly snapshot: PeerSnapshot | null }
  /** Why the store failed to write the latest data from peers; null once it works again. */
  | { readonly type: "storing"; readonly failing: string | null }
  /** A command has waited for the store for a while. */
  | { readonly type: "slowStore" }
  /** The catalog rows that a member has announced (`core/stall`) and that this node's file may lack, by key. */
  | { readonly type: "notes"; readonly about: string; readonly values: ReadonlyMap<string, string> }
  /** How far this machine's clock is ahead of most peers' clocks (negative: behind); null if it is close. */
  | { readonly type: "clock"; readonly offSeconds: number | null; readonly isOutvoted: boolean }
  | { readonly type: "shedding"; readonly sheds: boolean }
  /** The node cannot start or continue. */
  | { readonly type: "failed"; readonly why: string; readonly code: NetFailure }
  /** The hash of a peer's schema that differs from this node's; null once it matches again. */
  | { readonly type: "otherSchema"; readonly peer: string; readonly hash: string | null }
  | { readonly type: "majority"; readonly lostForMs: number | null }
  /** A peer reports a schema difference that the hash does not cover. */
  | { readonly type: "schemaHint"; readonly peer: string }
  | { readonly type: "incrementsDue"; readonly ids: readonly number[] }
  /** A peer asks which live queries name one of these tables and views. */
  | {
      readonly type: "liveAsked";
      readonly peer: string;
      readonly id: number;
      readonly names: readonly string[];
    }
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
  | { readonly type: "agreement"; readonly output: HostOutput }
  | { readonly type: "stopped" };

/** `certificate`: a problem with one of the node's own certificate files. */
export type NetFailure = "schema" | "open" | "damaged" | "disk" | "bug" | "listen" | "certificate";
