/**
 * Messages that bypass the replica, such as those for waits, locks and snapshots, on the channel `host`. Byte 0 is the channel's
 * version and byte 1 the kind. Unknown kinds are ignored, so that different releases can work together.
 */
import type { ActorId } from "../base/ids.ts";
import { type RangeMessage, readRangeMessage, writeRangeMessage } from "./range-messages.ts";
import { type LockMessage, readLockMessage, writeLockMessage } from "./lock-messages.ts";
import { maxFrameBytes } from "./limits.ts";
import { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";
import {
  type Head,
  readHeads,
  writeHeads,
  readMigrationMessage,
  type MigrationMessage,
  writeMigrationMessage,
} from "./migration-messages.ts";

export interface Past {
  readonly actor: ActorId;
  readonly version: number;
}

/** A live query that has a subscriber. */
export interface LiveQuery {
  readonly id: string;
  readonly sql: string;
}

export type HostMessage =
  /** Requests an answer once the peer has applied this version. The answer repeats `id`. */
  | {
      readonly kind: "askApplied";
      readonly id: number;
      readonly actor: ActorId;
      readonly version: number;
      /** Asks for `members` in the answer. */
      readonly isForDecision?: boolean;
      /** Further versions that the peer must hold before it answers (WT12). */
      readonly seen?: readonly Head[];
    }
  /**
   * `past`: the peer's own actor and its latest version at that moment. `members`: a digest of the members that the
   * peer would ask, if the question was for a decision or the peer is stopping.
   */
  | {
      readonly kind: "applied";
      readonly id: number;
      readonly past: Past;
      readonly members?: number;
      /** The sender is stopping, so its copy may not last. Sent only with `members`. */
      readonly isLeaving?: true;
    }
  /** Requests the definitions of the peer's replicated tables. */
  | { readonly kind: "askSchema"; readonly id: number }
  /**
   * The sender's `sharedStatements`, if they pass `fitsInMessage`. Id 0 is an unsolicited hint: my schema differs from
   * yours.
   */
  | { readonly kind: "schema"; readonly id: number; readonly statements: readonly string[] }
  | { readonly kind: "ranges"; readonly message: RangeMessage }
  | { readonly kind: "migration"; readonly message: MigrationMessage }
  | { readonly kind: "locks"; readonly message: LockMessage }
  /** Requests the peer's live queries that use any of these tables and views. */
  | { readonly kind: "askLive"; readonly id: number; readonly names: readonly string[] }
  | { readonly kind: "live"; readonly id: number; readonly queries: readonly LiveQuery[] }
  /** An operator's question, and its answer. Only the hosts read the bodies. An empty answer means: I am busy. */
  | { readonly kind: "question"; readonly id: number; readonly body: Uint8Array }
  | { readonly kind: "answer"; readonly id: number; readonly body: Uint8Array }
  /** Requests a snapshot of the peer's database from this byte offset. `id` identifies the snapshot; 0 starts a new one. */
  | { readonly kind: "askSnapshot"; readonly id: number; readonly from: number }
  /** One part of a snapshot. Id 0 means that there is no snapshot (`total` 0), or that it is still being created. */
  | {
      readonly kind: "snapshotPart";
      readonly id: number;
      readonly total: number;
      readonly from: number;
      readonly bytes: Uint8Array;
      /** SHA-256 of the whole snapshot. */
      readonly digest: Uint8Array;
    };

/** Message kinds on the wire. The numbers 3 and 4 are used by `credentialKinds`. */
export const hostKinds = {
  askApplied: 1,
  applied: 2,
  askSchema: 5,
  schema: 6,
  askSnapshot: 7,
  snapshotPart: 8,
  askLive: 12,
  live: 13,
  ranges: 14,
  migration: 15,
  locks: 16,
  question: 17,
  answer: 18,
} as const;

const maxSnapshotPartBytes = 1024 * 1024;
const digestBytes = 32;

export const maxLiveQueries = 256;
export const maxLiveSqlChars = 2048;
const maxNames = 8192;
const maxNameBytes = 4096;

const maxStatements = 8192;
const maxStatementBytes = 1024 * 1024;
const maxSchemaChars = 4 * 1024 * 1024;

const channelVersion = 1;

export function encodeHost(message: HostMessage): Uint8Array {
  const w = new Writer();
  w.u8(channelVersion);
  w.u8(hostKinds[message.kind]);
  if ("id" in message) w.varint(message.id);
  if (message.kind === "askApplied") {
    w.id(message.actor);
    w.varint(message.version);
    w.u8(Number(message.isForDecision === true));
    if (message.seen !== undefined) writeHeads(w, message.seen);
  } else if (message.kind === "applied") {
    w.id(message.past.actor);
    w.varint(message.past.version);
    if (message.members !== undefined) w.varint(message.members);
    if (message.isLeaving === true) w.u8(1);
  } else if (message.kind === "schema") {
    w.list(message.statements, (statement) => w.string(statement));
  } else if (message.kind === "ranges") {
    writeRangeMessage(w, message.message);
  } else if (message.kind === "migration") {
    writeMigrationMessage(w, message.message);
  } else if (message.kind === "locks") {
    writeLockMessage(w, message.message);
  } else if (message.kind === "askLive") {
    const names = message.names.slice(0, maxNames);
    w.list(names, (name) => w.string(name.slice(0, maxNameBytes / 3)));
  } else if (message.kind === "live") {
    w.list(message.queries, ({ id, sql }) => {
      w.string(id);
      w.string(sql);
    });
  } else if (message.kind === "question" || message.kind === "answer") {
    w.bytes(message.body);
  } else if (message.kind === "askSnapshot") {
    w.varint(message.from);
  } else if (message.kind === "snapshotPart") {
    w.varint(message.total);
    w.varint(message.from);
    w.bytes(message.bytes);
    w.bytes(message.digest);
  }
  return w.finish();
}

/** Whether the statements fit the count and size limits of a message. */
export function fitsInMessage(statements: readonly string[]): boolean {
  const chars = statements.reduce((sum, { length }) => sum + length, 0);
  return (
    statements.length <= maxStatements &&
    chars <= maxSchemaChars &&
    // A UTF-16 code unit takes at most three bytes in UTF-8.
    statements.every(({ length }) => length * 3 <= maxStatementBytes)
  );
}

/** Null for a kind that is not known here. @throws WireError if the bytes are malformed. */
export function decodeHost(bytes: Uint8Array): HostMessage | null {
  const r = new Reader(bytes);
  const version = r.u8();
  if (version !== channelVersion)
    throw new WireError(`unsupported host channel version ${version}`);
  const kind = r.u8();
  switch (kind) {
    case hostKinds.askApplied: {
      const id = r.varint();
      const ask = {
        kind: "askApplied",
        id,
        actor: r.id() as ActorId,
        version: r.varint(),
      } as const;
      const whole = r.remaining > 0 && r.u8() === 1 ? { ...ask, isForDecision: true } : ask;
      return r.remaining > 0 ? { ...whole, seen: readHeads(r) } : whole;
    }
    case hostKinds.applied: {
      const id = r.varint();
      const past = { actor: r.id() as ActorId, version: r.varint() };
      if (r.remaining === 0) return { kind: "applied", id, past };
      const answer = { kind: "applied", id, past, members: r.varint() } as const;
      return r.remaining > 0 && r.u8() === 1 ? { ...answer, isLeaving: true } : answer;
    }
    case hostKinds.ranges: {
      const message = readRangeMessage(r);
      return message && { kind: "ranges", message };
    }
    case hostKinds.migration: {
      const message = readMigrationMessage(r);
      return message && { kind: "migration", message };
    }
    case hostKinds.locks: {
      const message = readLockMessage(r);
      return message && { kind: "locks", message };
    }
    case hostKinds.askSchema:
      return { kind: "askSchema", id: r.varint() };
    case hostKinds.schema: {
      const id = r.varint();
      const statements = r.list(1, maxStatements, () => r.string(maxStatementBytes));
      return { kind: "schema", id, statements };
    }
    case hostKinds.askLive: {
      const id = r.varint();
      return { kind: "askLive", id, names: r.list(1, maxNames, () => r.string(maxNameBytes)) };
    }
    case hostKinds.live: {
      const id = r.varint();
      const queries = r.list(1, maxLiveQueries, () => {
        return { id: r.string(maxNameBytes), sql: r.string(maxLiveSqlChars * 3) };
      });
      return { kind: "live", id, queries };
    }
    case hostKinds.question:
      return { kind: "question", id: r.varint(), body: r.bytes(maxFrameBytes) };
    case hostKinds.answer:
      return { kind: "answer", id: r.varint(), body: r.bytes(maxFrameBytes) };
    case hostKinds.askSnapshot:
      return { kind: "askSnapshot", id: r.varint(), from: r.varint() };
    case hostKinds.snapshotPart: {
      const [id, total, from] = [r.varint(), r.varint(), r.varint()];
      const bytes = r.bytes(maxSnapshotPartBytes);
      return { kind: "snapshotPart", id, total, from, bytes, digest: r.bytes(digestBytes) };
    }
    default:
      return null;
  }
}
