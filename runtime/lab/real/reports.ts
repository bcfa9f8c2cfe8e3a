/** The reports that a real node of a user's protocol sends to the test run that controls it, and the orders that it gets. */
import type { CutReason } from "../../../sim/network/cuts.ts";
import type { Envelope } from "../../../sim/network/packet.ts";
import type { CallFailure } from "../../../sim/protocol/api.ts";
import type { NodeStep } from "../../../sim/world/world.ts";

/** A protocol's message between two real nodes. */
export interface Message {
  /** Unique in the cluster. */
  readonly id: string;
  readonly kind: string;
  readonly reliable: boolean;
  /** Its size as the simulator counts it. */
  readonly size: number;
  readonly json: string;
  readonly envelope?: Envelope | undefined;
}

/** The JSON of a value, or why there is none. */
export type Reply = string | Omit<CallFailure, "ok">;

export interface MessageReport {
  readonly type: "sent" | "received";
  readonly from: number;
  readonly to: number;
  readonly message: Message;
  /** Why the message was dropped, if it was. */
  readonly cut?: CutReason | "loss" | null;
}

export type Report =
  | MessageReport
  | { readonly type: "step"; readonly step: NodeStep }
  | { readonly type: "state"; readonly state: unknown }
  | { readonly type: "reply"; readonly id: number; readonly reply: Reply }
  | { readonly type: "note" | "failed"; readonly text: string }
  | { readonly type: "disturbed" | "pong" };

/** The injected link failures: for each peer, why messages to it and from it are dropped, or null if they get through. */
export type PeerCuts = readonly (readonly [there: CutReason | null, back: CutReason | null])[];

export type Order =
  | { readonly type: "start"; readonly bootstrap: readonly number[] }
  | {
      readonly type: "request";
      readonly id: number;
      readonly client?: string | undefined;
      readonly data: string;
      readonly readOnly: boolean;
    }
  | { readonly type: "cuts"; readonly cuts: PeerCuts }
  | { readonly type: "ping" };

/**
 * @param atMs when it happened, by `machineMs`
 * @param key the `reportsKey`, if a step has made the reports
 */
export type Listener = (atMs: number, reports: readonly Report[], key?: string) => void;

/** What a run can do to a node. */
export interface Controls {
  order(order: Order): void;
  signal?(name: "SIGSTOP" | "SIGCONT"): void;
  /** Ends the process. The next order starts another. */
  kill?(losesDisk: boolean): void;
}

/** The run's connection to one real node, which lasts through all the node's restarts. */
export interface Link extends Controls {
  /** Resolves when the node can start without delay. */
  open(listener: Listener): Promise<void>;
  close(): Promise<void>;
}

export function endedText(n: number, why: string): string {
  return `the process of node ${n} ended: ${why}`;
}

export function uncopiedText(why: string): string {
  return `protocol.state must return only data on real nodes: ${why}`;
}
