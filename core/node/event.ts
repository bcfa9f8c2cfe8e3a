/**
 * A replica has one entry point: `handle(now, event, out)`. Events are its inputs. Effects are commands for the host,
 * pushed to `out` in the order in which they must be carried out.
 */
import type { ActorId, Address, NodeId } from "../base/ids.ts";
import type { MessageKind } from "../wire/kinds.ts";
import type { PurgeState } from "./purge-state.ts";
import type {
  Chunk,
  Delivery,
  RangeDigest,
  ReceiveOutcome,
  RowState,
  Served,
  StoreSummary,
  Want,
} from "./store.ts";

/** `monoMs` never jumps and drives every timer; `wallMs` is the wall clock, which may be far off. Fractions allowed. */
export interface Now {
  readonly monoMs: number;
  readonly wallMs: number;
}

/**
 * The protocol of a message, which decides what a loss costs. Swim uses datagrams. Gossip and sync use streams, except
 * for redundant copies, which may be lost.
 */
export type Plane = "swim" | "gossip" | "sync";

/** An input of `Replica.handle`. */
export type Event =
  /**
   * A replica's first event: it starts its timers and contacts `seeds` and `known`, the members that this node knew
   * before it was stopped.
   */
  | {
      readonly type: "start";
      readonly seeds: readonly Address[];
      readonly known?: readonly Address[];
      /** What `Replica.absentMembers` returned before the node was stopped. */
      readonly absent?: readonly AbsentMember[];
      /** Who was at which address when the node was stopped. */
      readonly former?: readonly (Pick<AbsentMember, "address" | "nodeId" | "name" | "protocol"> & {
        readonly region?: string | undefined;
        readonly epoch?: number;
      })[];
      readonly retired?: readonly RetiredMember[];
    }
  /** The bootstrap nodes' addresses have changed. This list replaces the earlier one. */
  | { readonly type: "seeds"; readonly seeds: readonly Address[] }
  | {
      readonly type: "message";
      readonly from: Address;
      readonly plane: Plane;
      readonly bytes: Uint8Array;
      /** Whether more messages of the same batch follow at once. Their contents go to the store together. */
      readonly more?: boolean;
    }
  | { readonly type: "timer"; readonly token: number }
  /** A local transaction is durable. */
  | {
      readonly type: "committed";
      readonly chunks: readonly Chunk[];
      readonly summary: StoreSummary;
      /** From 0, the default, to 1 if the machine's cores are saturated. Commits are then batched at any rate. */
      readonly busy?: number;
    }
  | { readonly type: "stored"; readonly id: number; readonly response: StoreResponse }
  /** A reliable message could not be delivered (connection refused, broken or timed out). */
  | { readonly type: "unreachable"; readonly to: Address; readonly plane: Plane }
  | { readonly type: "rtt"; readonly peer: Address; readonly rttMs: number }
  /** The host has taken the fresh actor that it was asked for, and writes as that actor from now on. */
  | {
      readonly type: "author";
      readonly actor: ActorId;
      /** In answer to `handedOver`: the node's new region, of which it holds nothing yet. */
      readonly region?: string;
      readonly summary?: StoreSummary;
    }
  /**
   * There are enough tombstones for a purge round. This member starts one if it is the leader. `regional`: they
   * are in regional tables, so the member tells the leader.
   */
  | { readonly type: "collect"; readonly regional?: boolean }
  /**
   * Reliable messages from a peer have been arriving without a pause, so more are queued behind a full link. Repeated
   * while bytes arrive, also within one long message. `ended`: the last of them is complete.
   */
  | {
      readonly type: "backlog";
      readonly from: Address;
      readonly plane: "gossip" | "sync";
      readonly ended: boolean;
    }
  /** Somebody waits for a version, or the host is about to stop: versions that wait for their batch leave now. */
  | { readonly type: "hurry" }
  /** `Replica.stallOf` has changed. */
  | { readonly type: "stall" }
  /** The life cycle wants a report of what this peer holds. */
  | { readonly type: "askHoldings"; readonly peer: Address }
  /** The operator says that an absent member is gone for good. */
  | { readonly type: "retire"; readonly address: Address }
  /** The operator asks for a graceful leave; `{notice: left}` follows once it has been announced. */
  | { readonly type: "leave" };

/** A command from a replica to its host. Effects must be carried out in order. */
export type Effect =
  | {
      readonly type: "send";
      readonly to: Address;
      readonly plane: Plane;
      /**
       * False: one datagram, which may be lost. True: a stream; it arrives complete and in order, or `unreachable` is
       * reported.
       */
      readonly reliable: boolean;
      /** If true, later messages without this mark may overtake this one while it waits to be sent. */
      readonly bulk?: boolean;
      readonly kind: MessageKind;
      readonly bytes: Uint8Array;
    }
  /** Hand back `{type: "timer", token}` after `delayMs`. Timers cannot be cancelled: a stale token is ignored. */
  | { readonly type: "timer"; readonly token: number; readonly delayMs: number }
  | { readonly type: "store"; readonly id: number; readonly request: StoreRequest }
  /**
   * Tells the host whether it may write as its actor. If that was in doubt, the host acknowledges nothing before this effect. If
   * `fresh` is null, the actor is kept. Otherwise the host first takes another actor and reports it with an `author` event.
   */
  | { readonly type: "author"; readonly fresh: FreshAuthor | null }
  /**
   * The others have purged tombstones without this node, so it may hold deleted rows, and it stops taking part. The host stops
   * acknowledging writes, rebuilds the node from a snapshot of one peer's database, and writes again what no other node had
   * (`carry-over.ts`). Repeated until then, with the peers in another order. `era`: the last purge round that enough members
   * confirm; a snapshot of a later one must not be trusted yet.
   */
  | { readonly type: "outdated"; readonly peers: readonly Address[]; readonly era: number }
  /**
   * This node's rows do not match its versions: the others agree with each other and not with it (`Outlier`). The host
   * rebuilds the node as for `outdated`. Repeated until then.
   */
  | { readonly type: "outlier"; readonly peer: Address }
  /**
   * The node is moving to another region, and another member of its current region holds all its regional data, including its own
   * versions up to `upTo`. If the node has written none since, the host drops that data, takes a fresh actor and reports it with
   * an `author` event. Otherwise this effect is repeated.
   */
  | { readonly type: "handedOver"; readonly upTo: number }
  | { readonly type: "notify"; readonly notice: Notice };

/** Asks the host to write under a new actor id. */
export interface FreshAuthor {
  /** Why a fresh actor is needed, for the log. */
  readonly why: string;
  /** This node's writes since this wall-clock time must be written again (`write-again.ts`). */
  readonly sinceMs: number;
}

/** The work that a `store` effect asks for. `runStore` does it. */
export type StoreRequest = StoreOrder & {
  /** Set if the request is about this region's tables; absent for all other tables. */
  readonly region?: string;
};

type StoreOrder =
  | ({ readonly type: "receive"; readonly via: "gossip" | "sync" } & Delivery)
  | { readonly type: "serve"; readonly wants: readonly Want[]; readonly maxBytes: number }
  | { readonly type: "tableDigests" }
  | {
      readonly type: "rangeDigests";
      readonly table: string;
      readonly from: Uint8Array;
      readonly to: Uint8Array;
      readonly parts: number;
    }
  | {
      readonly type: "readRows";
      readonly table: string;
      readonly from: Uint8Array;
      readonly to: Uint8Array;
      readonly maxBytes: number;
    }
  | { readonly type: "mergeRows"; readonly rows: readonly RowState[] }
  | { readonly type: "keepCollection"; readonly collection: PurgeState };

/** The answer to a `StoreRequest`, which the host hands back in a `stored` event. */
export type StoreResponse =
  | ({ readonly type: "receive" } & ReceiveOutcome)
  | ({ readonly type: "serve" } & Served)
  | {
      readonly type: "tableDigests";
      readonly digests: readonly (readonly [table: string, hash: string])[];
      readonly summary: StoreSummary;
    }
  | {
      readonly type: "rangeDigests";
      readonly table: string;
      readonly ranges: readonly RangeDigest[];
    }
  | {
      readonly type: "readRows";
      readonly rows: readonly RowState[];
      readonly next: Uint8Array | null;
    }
  | { readonly type: "mergeRows"; readonly changed: number; readonly summary: StoreSummary }
  | { readonly type: "keepCollection" }
  /** The request failed (disk full, I/O error). Nothing changed, and the protocol may retry later. */
  | { readonly type: "failed"; readonly why: string };

/** A member's state in SWIM. `left` means that it announced its departure. */
export type MemberState = "alive" | "suspect" | "down" | "left";

/** A member that purge rounds wait for, or that still counts for their majority. */
export interface AbsentMember {
  readonly address: Address;
  /** The member's node id; null if this node has not seen the member since starting. */
  readonly nodeId: NodeId | null;
  readonly state: "down" | "left";
  readonly region: string;
  readonly name?: string | undefined;
  /** The version of the protocol that the member speaks; see `Identity`. */
  readonly protocol?: number;
  /** Whether the member has been seen at another address since. */
  readonly hasMoved?: boolean | undefined;
  /** This node's era (its last purge round) when the member departed. */
  readonly era: number;
  /** How long this node has been running without the member. */
  readonly awayMs: number;
}

/** A member that is gone for good, up to this epoch and incarnation. */
export interface RetiredMember {
  readonly address: Address;
  readonly epoch: number;
  readonly incarnation: number;
  /** When it ended, by the wall clock. */
  readonly atMs: number;
  /** With both of these, the end holds at every address that the member has had. */
  readonly name?: string | undefined;
  readonly nodeId?: NodeId | undefined;
}

/** This node's current view of a member. */
export interface MemberNotice {
  readonly type: "member";
  readonly about: Address;
  readonly nodeId: NodeId;
  readonly state: MemberState;
  readonly incarnation: number;
  readonly epoch: number;
}

/** Why a member that is not down gets no requests. */
export interface Silence {
  /** What does not answer. `flapping`: the member answers again, but has been silent too often. */
  readonly cause: "host" | "region" | "flapping";
  /** The member that made the failure report, and the one that agreed. */
  readonly watcher: Address;
  readonly witness: Address;
}

/** Events that the host may log, count or trace. Notices never affect behaviour. */
export type Notice =
  | MemberNotice
  /** `Replica.silenceOf` has changed for this member. */
  | { readonly type: "silence"; readonly about: Address; readonly silence: Silence | null }
  /** `about` was dropped from the list: it left or went down long ago, or was replaced by another identity. */
  | { readonly type: "forgotten"; readonly about: Address }
  /** A node has introduced itself with a release that is too old. It is no member, and the host should refuse its messages. */
  | { readonly type: "tooOld"; readonly about: Address; readonly name: string }
  | { readonly type: "identityConflict"; readonly address: Address; readonly other: NodeId }
  /** This node renewed its own identity epoch (it met its older self, or another claimed its address). */
  | { readonly type: "renewed"; readonly epoch: number; readonly why: string }
  | { readonly type: "need"; readonly actor: ActorId; readonly from: number; readonly to: number }
  | {
      readonly type: "rejected";
      readonly from: Address;
      readonly plane: Plane;
      readonly why: string;
    }
  /** A message kind or field that only a newer release knows was skipped. */
  | { readonly type: "unknown"; readonly from: Address; readonly what: "kind" | "field" }
  /** A queue or buffer was full and dropped `count` items; sync repairs the loss. */
  | { readonly type: "overflow"; readonly queue: string; readonly count: number }
  /** A peer holds the same versions but has different digests, which means a bug or corruption. */
  | { readonly type: "divergence"; readonly peer: Address; readonly table: string | null }
  /** A peer's schema hash differs from this node's; `hash` is null once they match again. */
  | { readonly type: "schema"; readonly peer: Address; readonly hash: string | null }
  | {
      readonly type: "repaired";
      readonly peer: Address;
      readonly table: string;
      readonly rows: number;
    }
  /** A purge round succeeded (`why` is null), or failed and why. */
  | { readonly type: "collected"; readonly members: number; readonly why: string | null }
  | { readonly type: "synced"; readonly peer: Address; readonly versions: number }
  | { readonly type: "left" };

/** The event that reports messages queued behind a full link. */
export type Backlog = Extract<Event, { type: "backlog" }>;
