/** The commands that a node can send to the group of voters (the Raft cluster for locks and agreed keys), and their results. */
import type { ActorId } from "../base/ids.ts";
import { utf8Length } from "../base/utf8.ts";
import type { Head } from "../wire/migration-messages.ts";
import { limits } from "./config.ts";
import {
  type Entry,
  entryBytes,
  type Group,
  type GroupPosition,
  type Session,
  type Position,
  sum,
  type VoterName,
} from "./state.ts";

/** The verbs of Consul's transactions. */
export const verbs = [
  "set",
  "cas",
  "lock",
  "unlock",
  "delete",
  "delete-cas",
  "delete-tree",
  "get",
  "get-or-empty",
  "get-tree",
  "check-index",
  "check-session",
  "check-not-exists",
] as const;

export interface Operation {
  readonly verb: (typeof verbs)[number];
  readonly key: string;
  readonly value?: Uint8Array;
  readonly flags?: string;
  readonly index?: number;
  readonly session?: string;
}

/** Why an operation did not apply. `stale`: the index differs. `delayed`: a lock delay is running. */
export const reasons = [
  "missing",
  "exists",
  "stale",
  "held",
  "notHolder",
  "delayed",
  "noSession",
] as const;
export type Reason = (typeof reasons)[number];

/** A command whose answer would be larger fails with `tooLarge`, so that a node can make room for it first. */
export interface Bounded {
  readonly maxBytes?: number;
}

/** A read with `after` blocks until its index is above that one, or the host cancels it. */
export type Read = Bounded & { readonly after?: number } & (
    | { readonly op: "get" | "list"; readonly key: string }
    | { readonly op: "sessions"; readonly id?: string; readonly node?: string }
  );

/** The last database version that a lock's earlier holders wrote as one actor. The next holder's node must first apply it. */
export interface Owed extends Head {
  /** A holder has used this actor's node and has not released there, so it may have written more. */
  readonly isOpen: boolean;
}

/** What a node adds to a command that may acquire, renew or release a lock. Older releases send none, and are not checked. */
export interface Carried {
  /** The asking node's actor. */
  readonly actor: ActorId;
  /** The last versions that the client may have written to the database, which the lock's next holder must see. */
  readonly heads: readonly Head[];
  /**
   * Answers an `owed` result: the node has applied the writes that were owed at `index`. `corrected` has the actors whose last
   * version turned out to differ from the one owed.
   */
  readonly caughtUp?: { readonly index: number; readonly corrected: readonly Head[] } | undefined;
}

export type LeaderCommand =
  | Read
  /** All or nothing. */
  | (Bounded & {
      readonly op: "txn";
      readonly operations: readonly Operation[];
      readonly carried?: Carried;
    })
  /** The id must be random: one that is used again would revive an ended session. */
  | { readonly op: "create"; readonly session: Omit<Session, "createIndex"> }
  | { readonly op: "renew" | "destroy"; readonly id: string; readonly carried?: Carried }
  /** Sets the wanted voters and the prefixes of agreed keys, provided that the group still has this `version`. */
  | {
      readonly op: "configure";
      readonly version: number;
      readonly wanted: readonly VoterName[];
      readonly prefixes: readonly string[];
    }
  /** Starts a recovery's lock delay anew with this length, if it is running. */
  | { readonly op: "delay"; readonly delayMs: number }
  | { readonly op: "status" };

/** A command that one particular node answers, whether or not the group has a leader. */
export type NodeCommand =
  /** Gives the node's status, with its last version of each of `actors`. */
  | { readonly op: "inspect"; readonly actors?: readonly ActorId[] }
  /** Creates the node's file, so that its id can be named in a group, and gives its status. */
  | { readonly op: "enlist" }
  /** The node will never again serve or found a group with a lower id. */
  | { readonly op: "fence"; readonly group: number }
  /**
   * Starts a group at its first voter, with `keys`, or else with the keys that the node has from an earlier group.
   * No lock is granted for `delayMs`.
   */
  | {
      readonly op: "found";
      readonly group: Group;
      readonly delayMs: number;
      readonly keys?: readonly Entry[];
    };

export type Command = LeaderCommand | NodeCommand;

export interface VoterStatus {
  /** The voter's id, or "" if the node has no voter's file. */
  readonly id: string;
  readonly isLeader: boolean;
  /** The node serves no group with a lower id than this. */
  readonly fence: number;
  /** The whole length of a recovery's lock delay while that runs; otherwise 0. */
  readonly delayMs: number;
  readonly term: number;
  /** Raft's last term and index, for the state that the node holds. */
  readonly stamp: Position;
  readonly group: Group | null;
  readonly keys: number;
  readonly sessions: number;
  readonly bytes: number;
  /** At the leader: the ids of the voters that answer and keep up, including its own. */
  readonly healthy: readonly string[];
  /** The position of the node's mirror (its copy of the agreed keys in a replicated table). */
  readonly mirror?: GroupPosition | undefined;
  /** The highest index in a voter's file that the node has set aside. A recovered group must start above it. */
  readonly voidIndex?: number | undefined;
  /** The node's last version of each actor that `inspect` has named. */
  readonly heads?: readonly Head[] | undefined;
}

/**
 * Only with `unknown` may a failed command have had an effect. `notLeader` never reaches a client. `behind` comes from the asking
 * node itself, when it lacks writes of a lock's earlier holders.
 */
export const failureCodes = [
  "unknown",
  "unavailable",
  "notLeader",
  "noGroup",
  "notAgreed",
  "busy",
  "tooLarge",
  "full",
  "invalid",
  "behind",
] as const;

export interface Failure {
  readonly is: "failure";
  readonly code: (typeof failureCodes)[number];
  readonly why: string;
}

export type Result =
  | Failure
  /** For a transaction, there is one entry for each key written, checked or read. Only the keys that were read have a value. */
  | { readonly is: "keys"; readonly index: number; readonly entries: readonly Entry[] }
  /** A transaction changed nothing, because of the operations at these positions. */
  | {
      readonly is: "conflict";
      readonly failed: readonly { readonly at: number; readonly reason: Reason }[];
    }
  /** For `renew` and `destroy`, the list is empty if there is no such session. */
  | { readonly is: "sessions"; readonly index: number; readonly sessions: readonly Session[] }
  | { readonly is: "status"; readonly status: VoterStatus }
  /** A majority has confirmed that a blocking read must go on waiting. It never reaches a client. */
  | { readonly is: "unchanged" }
  /** A transaction changed nothing, because its node must first apply these writes. It never reaches a client. */
  | { readonly is: "owed"; readonly index: number; readonly writes: readonly Owed[] };

export const failure = (code: Failure["code"], why: string): Failure => ({
  is: "failure",
  code,
  why,
});

export const isForNode = (command: Command): command is NodeCommand =>
  ["inspect", "enlist", "fence", "found"].includes(command.op);

export const isBlocking = (command: Command): command is Read & { after: number } =>
  "after" in command && command.after !== undefined;

export const isReadVerb = (verb: Operation["verb"]): boolean => /^(get|check)/.test(verb);

/** Whether a command may be sent again although it may have run. */
export function isRepeatable(command: Command): boolean {
  if (command.op === "txn") return command.operations.every(({ verb }) => isReadVerb(verb));
  return !["create", "destroy", "configure", "found"].includes(command.op);
}

export function keysOf(command: Command): readonly { key: string; value?: Uint8Array }[] {
  if (command.op === "txn") return command.operations;
  return "key" in command ? [command] : [];
}

export const commandBytes = (command: Command): number =>
  command.op === "create"
    ? limits.sessionBytes
    : limits.rowBytes + sum(keysOf(command), entryBytes);

/** The limit that a command exceeds whatever the state, if any. */
export function checkCommand(command: Command): Failure | null {
  const keys = keysOf(command);
  if (keys.length > limits.operations)
    return failure("tooLarge", `a transaction may have at most ${limits.operations} operations`);
  if (keys.some(({ key }) => utf8Length(key) > limits.keyBytes))
    return failure("invalid", `the key is longer than ${limits.keyBytes} bytes`);
  if (sum(keys, ({ value }) => value?.length ?? 0) > limits.valueBytes)
    return failure(
      "tooLarge",
      `the values of one request may have at most ${limits.valueBytes} bytes`,
    );
  if (command.op === "create") {
    const { id, node, details } = command.session;
    if (id === "" || utf8Length(id + node + details) > limits.sessionBytes)
      return failure("tooLarge", `a session's names may have at most ${limits.sessionBytes} bytes`);
  }
  if (command.op === "found" && sum(command.keys ?? [], entryBytes) > limits.stateBytes)
    return failure("tooLarge", `agreed keys may take at most ${limits.stateBytes} bytes`);
  if (command.op !== "configure" && command.op !== "found") return null;
  const { wanted, prefixes } = command.op === "found" ? command.group : command;
  const distinct = new Set(wanted.flatMap(({ id, address }) => [id, `@${address}`]));
  if (wanted.length === 0 || wanted.length > limits.voters || distinct.size < 2 * wanted.length)
    return failure("invalid", `a group needs 1 to ${limits.voters} different voters`);
  if (
    prefixes.length > limits.prefixes ||
    prefixes.some((one) => one === "" || utf8Length(one) > limits.keyBytes)
  )
    return failure(
      "invalid",
      `a group may have ${limits.prefixes} prefixes of 1 to ${limits.keyBytes} bytes`,
    );
  return null;
}

/** Counts waiting requests against their limits. */
export class Places {
  #count = 0;
  #bytes = 0;

  take(command: Command): Failure | null {
    // Watchers and writers must leave room for renewals, or a flood of them would end sessions.
    const share = isBlocking(command) ? 0.5 : command.op === "renew" ? 1 : 0.75;
    const bytes = this.#bytes + commandBytes(command);
    if (this.#count >= share * limits.waiting || bytes > share * limits.waitingBytes)
      return failure("busy", "too many requests are waiting for agreement; try again later");
    this.#count++;
    this.#bytes = bytes;
    return null;
  }

  free(command: Command): void {
    this.#count--;
    this.#bytes -= commandBytes(command);
  }
}
