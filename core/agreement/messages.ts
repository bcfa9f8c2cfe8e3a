/** What the machine exchanges with other nodes and with its host. */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Command, Result } from "./commands.ts";
import type { AgreementConfig } from "./config.ts";
import type { Change, Group, Stamp } from "./state.ts";

/** The difference between two states. */
export interface Step {
  readonly base: Stamp;
  readonly stamp: Stamp;
  readonly changes: readonly Change[];
}

export type VoterBody =
  /** A `poll` asks whether a `canvass` would succeed, and raises no term (Raft's pre-vote). */
  | { readonly kind: "poll" | "canvass"; readonly stamp: Stamp }
  /** `support` answers a poll, and `stale` a lower term. With `takeOver` a leader names its successor. */
  | { readonly kind: "support" | "vote" | "stale" | "takeOver" }
  /** Without steps, a heartbeat. */
  | { readonly kind: "append"; readonly round: number; readonly steps: readonly Step[] }
  /** Rows of the whole state, from position `at`. */
  | {
      readonly kind: "part";
      readonly round: number;
      readonly stamp: Stamp;
      readonly at: number;
      readonly total: number;
      readonly rows: readonly Change[];
    }
  /** `stamp` is on the sender's disk. It has `received` rows of a whole state. */
  | {
      readonly kind: "ack";
      readonly round: number;
      readonly stamp: Stamp;
      readonly received: number;
    };

/** `from` and `to` are ids of voters. */
export type VoterMessage = VoterBody & {
  readonly group: number;
  readonly term: number;
  readonly from: string;
  readonly to: string;
};

export type AgreementMessage =
  | VoterMessage
  /** Only a leader answers `who`. */
  | { readonly kind: "who" }
  | { readonly kind: "leader"; readonly group: number; readonly term: number }
  | { readonly kind: "request"; readonly id: number; readonly command: Command }
  | { readonly kind: "reply"; readonly id: number; readonly result: Result };

export interface Ballot {
  readonly id: string;
  /** The id of the newest group that has addressed this voter. */
  readonly group: number;
  readonly term: number;
  /** Whom it voted for in this term, or "". */
  readonly vote: string;
}

/** A voter's file, or a write to it. It is valid at one address only. */
export interface Stored {
  readonly ballot: Ballot;
  readonly stamp: Stamp;
  readonly changes: readonly Change[];
}

export type AgreementEvent =
  /** Due every `tickMs` while the machine `isActive`. */
  | { readonly type: "tick" }
  | { readonly type: "message"; readonly from: Address; readonly message: AgreementMessage }
  /** Gets one `answer`, unless it is cancelled. `to` is the node of a `NodeCommand`; by default this one. */
  | {
      readonly type: "request";
      readonly id: number;
      readonly command: Command;
      readonly to?: Address;
    }
  | { readonly type: "cancel"; readonly id: number }
  /** The oldest outstanding `store` is synced. After a failed write the host must start anew from the file. */
  | { readonly type: "stored" }
  /** The group as the fleet has heard of it. It tells where to ask, and can silence a voter, but grants nothing. */
  | { readonly type: "group"; readonly group: Group }
  /** The node is about to stop. */
  | { readonly type: "resign" };

export type AgreementEffect =
  /** An `isReliable` message must not arrive twice. Others may be duplicated, and any may be lost or overtaken. */
  | {
      readonly type: "send";
      readonly to: Address;
      readonly message: AgreementMessage;
      readonly isReliable: boolean;
    }
  /** To be written atomically and in order. If `isWhole`, the changes replace all rows. */
  | ({ readonly type: "store"; readonly isWhole: boolean } & Stored)
  | { readonly type: "answer"; readonly id: number; readonly result: Result }
  /** At the leader: a majority has stored these changes. The first of each term has all rows. */
  | {
      readonly type: "committed";
      readonly stamp: Stamp;
      readonly isWhole: boolean;
      readonly changes: readonly Change[];
    }
  | { readonly type: "deposed" };

/** What the parts of the machine share while it handles an event. */
export interface Context {
  readonly address: Address;
  readonly config: AgreementConfig;
  readonly rng: Rng;
  nowMs: number;
  out: AgreementEffect[];
  send(to: Address, message: AgreementMessage): void;
}
