/** The messages, events and effects that the Raft state machine in `agreement.ts` exchanges with other nodes and with its host. */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Command, Result } from "./commands.ts";
import type { AgreementConfig } from "./config.ts";
import type { Change, Group, GroupPosition, Position, VoterName } from "./state.ts";

/** The rows that one round (a batch of commands) has changed. `base` is Raft's prevLogTerm and prevLogIndex. */
export interface LogEntry {
  readonly base: Position;
  readonly position: Position;
  readonly changes: readonly Change[];
}

export type VoterBody =
  /** A `preVote` asks whether a `requestVote` would succeed, and raises no term. */
  | { readonly kind: "preVote" | "requestVote"; readonly position: Position }
  /** `stale` answers a lower term. With `timeoutNow` a leader names its successor. */
  | { readonly kind: "preVoteGranted" | "voteGranted" | "stale" | "timeoutNow" }
  /** Without entries, a heartbeat. */
  | { readonly kind: "append"; readonly round: number; readonly entries: readonly LogEntry[] }
  /** A chunk of the whole state, from row `at`. */
  | {
      readonly kind: "snapshot";
      readonly round: number;
      readonly position: Position;
      readonly at: number;
      readonly total: number;
      readonly rows: readonly Change[];
    }
  /** `position` is on the sender's disk. It has `received` rows of a snapshot. */
  | {
      readonly kind: "ack";
      readonly round: number;
      readonly position: Position;
      readonly received: number;
    };

/** `from` and `to` are ids of voters. */
export type VoterMessage = VoterBody & {
  readonly group: number;
  readonly term: number;
  readonly from: string;
  readonly to: string;
};

/** A voter asks whether its id is in use, says where it is, or answers that it has that id itself. */
export interface Announcement {
  readonly id: string;
  readonly is: "asking" | "here" | "taken";
}

export type AgreementMessage =
  | VoterMessage
  /** Only a leader answers `who`. An announcement travels with it. */
  | { readonly kind: "who"; readonly voter?: Announcement | undefined }
  | { readonly kind: "leader"; readonly group: number; readonly term: number }
  | { readonly kind: "request"; readonly id: number; readonly command: Command }
  | { readonly kind: "reply"; readonly id: number; readonly result: Result };

export interface HardState {
  readonly id: string;
  /** The id of the newest group that has addressed this voter. */
  readonly group: number;
  readonly term: number;
  /** Whom it voted for in this term, or "". */
  readonly vote: string;
}

/** A voter's file, or a write to it. */
export interface Stored {
  readonly hardState: HardState;
  readonly position: Position;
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
  /** The group as published in a replicated table. It tells where to ask, and can stop a superseded voter, but grants nothing. */
  | { readonly type: "group"; readonly group: Group }
  /** The node's mirror (its table of agreed keys) is at a new position. It is only reported in the status. */
  | { readonly type: "mirror"; readonly at: GroupPosition | undefined }
  /** The node is about to stop. A leader hands over within `electionMs`. */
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
      readonly stamp: Position;
      readonly isWhole: boolean;
      readonly changes: readonly Change[];
    }
  | { readonly type: "deposed" }
  /** The voter runs at another address too. The host must set the file aside, and start anew without it. */
  | { readonly type: "copy"; readonly of: Address }
  /** A peer's message broke the protocol, and is to be counted. */
  | { readonly type: "dropped"; readonly from: Address; readonly why: string };

/** What the parts of the machine share while it handles an event. */
export interface Context {
  readonly address: Address;
  readonly config: AgreementConfig;
  readonly rng: Rng;
  nowMs: number;
  out: AgreementEffect[];
  readonly addressOf: (voter: VoterName) => Address;
  readonly send: (to: Address, message: AgreementMessage) => void;
  drop(from: Address, why: string): void;
}
