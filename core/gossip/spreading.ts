/** The interface of a broadcast strategy, which `flood.ts` and `tree.ts` implement. The configuration chooses between them. */
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, Now } from "../node/event.ts";
import type { IdSource } from "../node/ids.ts";
import type { Announcement, ChunkRef } from "../wire/gossip-messages.ts";
import type { BatchDelay } from "./batching.ts";
import type { Intake } from "./broadcast.ts";
import type { GossipConfig } from "./config.ts";
import type { Outbox } from "./outbox.ts";
import type { Overlay, Peers } from "./overlay.ts";
import type { Recent, RecentMessages } from "./recent.ts";

export interface Spreading {
  /** @returns another strategy that replaces this one, or null */
  start?(now: Now, out: Effect[]): Spreading | null;
  /** Handles a message of a kind unknown to Patina. @returns whether this strategy recognises it */
  unknown?(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): boolean;
  /** Forwards a message that is new to this node. */
  spread(now: Now, message: Recent, out: Effect[]): void;
  /** Whether to flag this node's push of size `bytes` as `untimed` (batchable) at any load. Called once, before `spread`. */
  goesAhead(now: Now, actor: ActorId, bytes: number): boolean;
  /** Whether this node's own push must travel without waiting in batches. Default: never. */
  shapes?(now: Now, actor: ActorId): boolean;
  /** `from` pushed a message this node already has. `known` is undefined if it came long ago or by sync. */
  duplicate(now: Now, known: Recent | undefined, from: Address, out: Effect[]): void;
  ihave(now: Now, from: Address, have: readonly Announcement[], out: Effect[]): void;
  graft(now: Now, from: Address, refs: readonly ChunkRef[], out: Effect[]): void;
  prune(now: Now, from: Address, out: Effect[]): void;
  timer(now: Now, token: number, out: Effect[]): void;
  /** Called when `peer` has left or is down. */
  gone(now: Now, peer: Address, out: Effect[]): void;
  /** Called when a message to `peer` was lost in transit. */
  unreachable(now: Now, peer: Address, out: Effect[]): void;
  /** The members to which this node pushes its own versions directly. */
  pushesTo?(): readonly Address[];
  /** The neighbour towards the root of the tree, if there is one. */
  readonly parent?: Address | null;
  /** The number of announced messages still awaited. */
  readonly missing: number;
}

/** The dependencies of both flood and tree. */
export interface SpreadingParts {
  readonly self: Address;
  readonly config: GossipConfig;
  readonly rng: Rng;
  readonly peers: Peers;
  readonly intake: Intake;
  readonly ids: IdSource;
  readonly batching: BatchDelay;
  readonly recent: RecentMessages;
  readonly outbox: Outbox;
  readonly overlay: Overlay;
}
