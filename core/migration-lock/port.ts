/** What the state machines of the migration lock read from their node, and what they ask of its host. */
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import type { Head, RollReceipt, MigrationMessage } from "../wire/migration-messages.ts";
import type { Stall } from "../stall/stall.ts";
import type { MemberStatus } from "../members/member-view.ts";

/** A grant ends this long after the last request for it. */
export const leaseMs = 5000;

export interface MigrationView {
  readonly self: Address;
  readonly elector: number;
  /** Whether the node knows the members, and is not stopping. */
  readonly isReady: boolean;
  /** The other members, including the absent ones that may return. */
  members(now: Now): readonly MemberStatus[];
  holds(head: Head): boolean;
  /** Why the member's store makes no progress; null if it does. The member may be this node. */
  stallOf(member: Address): Stall | null;
  /** What the node holds of all actors that write shared tables. */
  heads(): readonly Head[];
  /** A digest of the heads of the actors that belong to no running member. Never 0. */
  absentDigest(): number;
  isInRegion(member: Address): boolean;
}

/** The versions with which a node last wrote the fenced tables (those that a migration blocks), or later ones. */
export interface OwnHeads {
  readonly shared: Head;
  readonly regional: Head | null;
}

/** What a node reports once it has blocked writes to those tables. */
export interface FencedHeads extends OwnHeads {
  /** The latest migrations that it holds, whoever has made them. */
  readonly migrations: readonly Head[];
}

/** A member that takes no part in a lock. Its writes may be missing, and it may go on writing. */
export interface Absentee extends Omit<MemberStatus, "state"> {
  readonly why: "down" | "stopped" | "unreachable" | "stalled" | "behind";
  /** Set by the node's host if a later member runs under this one's name (MR05). */
  readonly isReplaced?: boolean;
}

export interface HeldMigrationLock {
  readonly absent: readonly Absentee[];
  /** Whether the members that may be running without this node are at least as many as those with it. */
  readonly isCutOff: boolean;
  readonly hasMajority: boolean;
  /** The absent members that may have committed a migration which none of the present ones holds. */
  readonly undecided: readonly Absentee[];
}

export type MigrationEffect =
  /** A message to send reliably. */
  | { readonly type: "send"; readonly to: Address; readonly message: MigrationMessage }
  /** Make writes to exactly these names wait, and then call `fenced`. `holder` is null when a grant ends. */
  | {
      readonly type: "fence";
      readonly token: number;
      readonly holder: Address | null;
      readonly names: readonly string[];
    }
  /** Store `MigrationLock.rolls` durably, and then call `saved`. If that fails, the offer gets no receipt. */
  | {
      readonly type: "save";
      readonly to: Address;
      readonly receipt: Omit<RollReceipt, "migrations">;
    }
  /** The node waits for versions, so an open migration must let its store merge. */
  | { readonly type: "catchUp" }
  /** The node has given up the lock, or its request for it, because its own store is stalled. No `held` follows. */
  | { readonly type: "lost"; readonly stall: Stall }
  /** An operator at another node wants this session ended. */
  | { readonly type: "terminate"; readonly session: number }
  /** Answers all calls of `hold` so far. */
  | { readonly type: "held"; readonly migrationLock: HeldMigrationLock };
