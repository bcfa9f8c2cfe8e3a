/** The messages, effects and results of the state machines that let clients wait for replication (`waits.ts`). */
import type { Address } from "../base/ids.ts";
import type { Reach } from "../migration-lock/reach.ts";
import type { HostMessage } from "../wire/host-messages.ts";

export type WaitMessage = Extract<HostMessage, { kind: "askApplied" | "applied" }>;

export type Majority = Pick<Reach, "running" | "hasMajority">;

/**
 * The result of a wait, which succeeded if `applied` has reached `wanted`. For a wait on this node alone, and for a
 * check of the majority, `wanted` is 1.
 */
export interface WaitResult {
  readonly wanted: number;
  readonly applied: number;
}

export type WaitEffect =
  /** A message to send reliably, on a stream. */
  | { readonly type: "send"; readonly to: Address; readonly message: WaitMessage }
  | { readonly type: "timer"; readonly token: number; readonly delayMs: number }
  /** Pass this to the replica, so that it sends its batched broadcasts at once: the awaited version may be among them. */
  | { readonly type: "hurry" }
  | { readonly type: "done"; readonly id: number; readonly result: WaitResult };
