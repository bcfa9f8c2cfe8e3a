/**
 * The messages by which nodes agree on which PostgreSQL session may hold a lock (`core/locks`). As in Ricart and Agrawala's mutual
 * exclusion, a node sends `ask` to every member, and takes the lock once no `answer` objects. A member that has objected later
 * sends `freed`. Members that are absent are not waited for.
 */
import type { Address } from "../base/ids.ts";
import type { Reader } from "./reader.ts";
import { type Head, readHeads, readNames, writeHeads, writeNames } from "./migration-messages.ts";
import { WireError } from "./wire-error.ts";
import type { Writer } from "./writer.ts";

/**
 * How a request behaves. `tries`: it gives up if it is refused. `queues` and `overtakes`: it waits, behind earlier waiters or only
 * behind holders. `holds` and `holdsCutOff`: it has the locks already, in the latter case from a minority.
 */
const stances = ["tries", "queues", "overtakes", "holds", "holdsCutOff"] as const;
export type Stance = (typeof stances)[number];

/** Asks whether the member objects to these locks. */
export interface LockAsk {
  readonly kind: "ask";
  /** Identifies the request among those of its node. */
  readonly request: number;
  /** Matches an answer to this `ask`. A request may ask a member several times; only a retransmission keeps the number. */
  readonly question: number;
  /** A Lamport time. Of two requests, the one with the lower rank goes first. */
  readonly rank: number;
  readonly stance: Stance;
  readonly locks: readonly string[];
  /** A digest of the asker's versions of absent members, so that the receiver can tell if it has more; 0 if not needed. */
  readonly digest: number;
  /**
   * Lets a holder whose process was paused check that the member did not take the locks over meanwhile (LK10). It is `takeovers`
   * from the member's last agreement, or 0, and asks about any later takeover. Null in an ordinary request.
   */
  readonly since: number | null;
}

export interface LockAnswer extends Pick<LockAsk, "request" | "question"> {
  readonly kind: "answer";
  /** The member's locks that are in the way, and others of the same tables. Empty if it does not object. */
  readonly taken: readonly string[];
  /** If it does not object: a version vector that the asker must reach first, so that it sees earlier holders' writes. */
  readonly heads: readonly Head[];
  /** The serial number of the member's latest takeover (a lock taken without asking an absent member); 0 if none. See `since`. */
  readonly takeovers: number;
}

/** The locks that made the sender object are free now, so the receiver should ask again. */
export interface LockFreed extends Pick<LockAsk, "request" | "question"> {
  readonly kind: "freed";
}

/** A probe for deadlocks: it follows who waits for whom, starting from a request of `origin`. The sender waits for `locks`. */
export interface LockProbe extends Pick<LockAsk, "request" | "rank" | "locks"> {
  readonly kind: "probe";
  readonly origin: Address;
}

export type LockMessage = LockAsk | LockAnswer | LockFreed | LockProbe;

/** A kind is sent as its index in this list, so only append. */
const kinds = ["ask", "answer", "freed", "probe"] as const;
/** The limit on received counters, low enough that they can still be incremented and sent as varints. */
const maxCount = 2 ** 48;
const maxAddressBytes = 1024;

export function writeLockMessage(w: Writer, message: LockMessage): void {
  w.u8(kinds.indexOf(message.kind));
  w.varint(message.request);
  if (message.kind === "probe") {
    w.varint(message.rank);
    w.string(message.origin);
    return writeNames(w, message.locks);
  }
  w.varint(message.question);
  if (message.kind === "freed") return;
  if (message.kind === "answer") {
    w.varint(message.takeovers);
    writeNames(w, message.taken);
    return writeHeads(w, message.heads);
  }
  w.varint(message.rank);
  w.u8(stances.indexOf(message.stance));
  w.varint(message.digest);
  w.varint(message.since === null ? 0 : message.since + 1);
  writeNames(w, message.locks);
}

/** Null for a kind that is not known here. @throws WireError */
export function readLockMessage(r: Reader): LockMessage | null {
  const kind = kinds[r.u8()];
  if (kind === undefined) return null;
  const request = r.varint();
  if (kind === "probe") {
    const rank = readCount(r);
    const origin = r.string(maxAddressBytes) as Address;
    return { kind, request, rank, origin, locks: readNames(r) };
  }
  const question = r.varint();
  if (kind === "freed") return { kind, request, question };
  if (kind === "answer") {
    const takeovers = readCount(r);
    return { kind, request, question, takeovers, taken: readNames(r), heads: readHeads(r) };
  }
  const rank = readCount(r);
  const stance = stances[r.u8()];
  if (stance === undefined) return null;
  const digest = r.varint();
  const mark = r.varint();
  const since = mark === 0 ? null : mark - 1;
  return { kind, request, question, rank, stance, digest, since, locks: readNames(r) };
}

function readCount(r: Reader): number {
  const count = r.varint();
  if (count > maxCount) throw new WireError("a number in a message about locks is too large");
  return count;
}
