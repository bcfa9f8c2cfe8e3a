/** The requests and effects of the state machine for PostgreSQL locks (`locks.ts`). It reads its node through a `MigrationView`. */
import type { Address } from "../base/ids.ts";
import type { LockMessage } from "../wire/lock-messages.ts";

export const maxLocksAtOnce = 1000;

export interface LockWish {
  /** Unique in the node's process. */
  readonly id: number;
  /** The session. */
  readonly owner: number;
  /** Each is the letter of a mode, followed by a name (see `LockTable`). They are granted and released together. */
  readonly locks: readonly string[];
  /** Whether the request waits for a holder, or is refused. */
  readonly waits: boolean;
}

export type LockOutcome =
  /** `generation` rises with each grant that may have brought versions which no earlier one has. */
  | { readonly type: "granted"; readonly generation: number }
  /** `taken` lists the locks in the way. It is empty if the locks are free, but the member's writes have not arrived in time. */
  | { readonly type: "refused"; readonly by: Address; readonly taken: readonly string[] }
  | { readonly type: "deadlock" };

/** Whether a session may commit under its locks. `unconfirmed`: not yet, since the node has been paused (LK10). */
export type Standing = "held" | "unconfirmed" | "lost";

export type LockEffect =
  /** A message to send reliably. */
  | { readonly type: "send"; readonly to: Address; readonly message: LockMessage }
  /** Comes once for each request that is not released first. Unless it is granted, the request is over. */
  | { readonly type: "decided"; readonly id: number; readonly outcome: LockOutcome }
  /** The node has long been stalled, and the lock keeps out a member. It stays held until it is released (LK09). */
  | { readonly type: "stalled"; readonly id: number; readonly to: Address }
  /** Another member holds the lock too and keeps it, or took it while this node was paused. The request is over, and its session must be told. */
  | { readonly type: "lost"; readonly id: number; readonly to: Address };
