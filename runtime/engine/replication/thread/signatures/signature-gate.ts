/**
 * Sits between the transport and the replica if versions are signed. A version without a valid signature never reaches the
 * replica, so it is neither applied nor forwarded. Messages of one peer and channel stay in order. A message without versions
 * passes at once unless it is queued behind others of the same peer and channel. Membership datagrams bypass the gate.
 *
 * Unsigned data is handled here too: row states (repair) are rejected, since nothing proves their actor, and markers (which stand
 * for overwritten versions) need a witness: a second peer that confirms them (`marker-witness.ts`).
 */
import { backoffMs } from "../../../../../core/base/backoff.ts";
import type { ActorId, Address } from "../../../../../core/base/ids.ts";
import type { Chunk } from "../../../../../core/node/store.ts";
import { decodeMessage, kindOf, regionalHeadBytes } from "../../../../../core/wire/envelope.ts";
import { gossipDecoders, maxGossipBytes } from "../../../../../core/wire/gossip-messages.ts";
import { isRegional } from "../../../../../core/wire/regional.ts";
import { encodeDone, maxSyncBytes, syncDecoders } from "../../../../../core/wire/sync-messages.ts";
import type { Peer } from "../../../transport/transport.ts";
import type { ActorKey } from "../../../security/actor-keys.ts";
import { MarkerWitnesses } from "../../../security/marker-witness.ts";
import { chunkCost, type VerifyBudget } from "../../../security/verify-budget.ts";
import { type SealCheck, unconfirmed, unknownKey } from "../../../security/seal-check.ts";
import type { CredentialWaits } from "./credential-waits.ts";
import { assert } from "../../../../../core/base/assert.ts";

/** The channels that carry versions. */
export type GatedChannel = "gossip" | "sync";

export interface GateOptions {
  readonly check: SealCheck;
  /** The budget for signature checks, which is shared with `check`. */
  readonly pace: VerifyBudget;
  /** A monotonic clock, in ms. */
  readonly nowMs: () => number;
  /** Passes a message to the replica. */
  readonly deliver: (from: Peer, channel: GatedChannel, bytes: Uint8Array) => void;
  readonly credentials: CredentialWaits;
  /** For the log: a message was dropped because a credential that it needs has not arrived. */
  readonly unproven: (from: Peer) => void;
  /** For the log: more markers wait for a witness than the gate remembers. */
  readonly tooManyMarkers?: (() => void) | undefined;
  /** Whether a version signed under a former authority may be accepted from this peer. */
  readonly mayTake: (from: Peer, actor: ActorKey, version: number) => boolean;
  /** Whether this peer wrote the versions of this actor. */
  readonly isActor: (from: Peer, actor: ActorId) => boolean;
  /** For logs, metrics and alarms: `count` chunks or messages from this peer were rejected. */
  readonly rejected: (from: Peer, why: string, count: number) => void;
  /** The number of other members believed to be up, in this node's region or in all. */
  readonly others: (ofRegion: boolean) => number;
}

export interface GateStats {
  /** Rejected chunks, plus rejected messages that had no chunks. */
  readonly rejected: number;
  /** Messages dropped because too many waited, or because a credential did not arrive. */
  readonly overflowed: number;
  readonly waiting: number;
}

interface Item {
  readonly from: Peer;
  readonly channel: GatedChannel;
  readonly bytes: Uint8Array;
  /** The regional header that preceded `bytes`; null if the message is not regional. */
  readonly head: Uint8Array | null;
}

/** A message whose chunks are being checked. */
interface Checked {
  readonly item: Item;
  /** The message's chunks. Null if the peer is under penalty, in which case they are not decoded. */
  readonly chunks: readonly Chunk[] | null;
}

/** The queue of one peer and channel. */
interface Lane {
  items: Item[];
  bytes: number;
  busy: boolean;
}

interface Conduct {
  /** Until this time the peer's versions are rejected unread. */
  untilMs: number;
  penaltyMs: number;
}

/**
 * The limit on bytes queued per peer and channel. Overflow policy: new messages are dropped; anti-entropy brings them again.
 */
const maxLaneBytes = 16 * 1024 * 1024;
/** A peer that sent a version with an invalid signature is ignored for this long, doubled each time. */
const firstPenaltyMs = 1000;
const maxPenaltyMs = 60_000;
const maxPeers = 4096;

export class SignatureGate {
  readonly #options: GateOptions;
  readonly #lanes = new Map<string, Lane>();
  readonly #conduct = new Map<Address, Conduct>();
  readonly #witnesses: MarkerWitnesses;
  #rejected = 0;
  #overflowed = 0;
  #waiting = 0;

  constructor(options: GateOptions) {
    this.#options = options;
    this.#witnesses = new MarkerWitnesses(options.tooManyMarkers);
  }

  stats(): GateStats {
    return { rejected: this.#rejected, overflowed: this.#overflowed, waiting: this.#waiting };
  }

  /** Whether more has arrived than one turn of the event loop can check. The gate catches up by itself. */
  get behind(): boolean {
    return this.#options.pace.behind;
  }

  message(from: Peer, channel: GatedChannel, whole: Uint8Array): void {
    const head = isRegional(whole) ? whole.subarray(0, regionalHeadBytes) : null;
    const bytes = head === null ? whole : whole.subarray(regionalHeadBytes);
    const name = `${channel} ${from.address}`;
    let lane = this.#lanes.get(name);
    if (lane === undefined) {
      if (!needsCheck(bytes)) {
        this.#options.deliver(from, channel, whole);
        return;
      }
      lane = { items: [], bytes: 0, busy: false };
      this.#lanes.set(name, lane);
    }
    if (lane.items.length > 0 && lane.bytes + bytes.length > maxLaneBytes) {
      this.#overflowed++;
      return;
    }
    lane.items.push({ from, channel, bytes, head });
    lane.bytes += bytes.length;
    this.#waiting++;
    if (!lane.busy) void this.#run(name, lane);
  }

  async #run(name: string, lane: Lane): Promise<void> {
    assert(!lane.busy, "one loop drains a lane, so its messages stay in order");
    lane.busy = true;
    // Messages from one turn of the event loop are checked, applied and forwarded together.
    await Promise.resolve();
    while (lane.items.length > 0) await this.#batch(lane);
    assert(lane.bytes === 0, "a drained lane holds no bytes");
    // A lane exists only while it has queued messages, so that other messages can pass straight through.
    this.#lanes.delete(name);
  }

  /** Checks one turn's worth of messages from the front of the lane together, and delivers the valid ones. */
  async #batch(lane: Lane): Promise<void> {
    if (this.#options.pace.left <= 0) await this.#options.pace.turn();
    const batch: Checked[] = [];
    const chunks: Chunk[] = [];
    for (const item of lane.items) {
      const { left } = this.#options.pace;
      if (left <= 0 || (batch.length > 0 && item.bytes.length > left)) break;
      const shunned = carriesChunks(kindOf(item.bytes)) && this.#isPenalized(item.from);
      const found = shunned ? null : chunksOf(item);
      const count = found?.length ?? 0;
      batch.push({ item, chunks: found });
      this.#options.pace.spend(item.bytes.length + count * chunkCost);
      for (let i = 0; i < count; i++) chunks.push(found?.[i] as Chunk);
    }
    const whys = chunks.length === 0 ? [] : await this.#check(batch[0]?.item.from as Peer, chunks);
    assert(whys.length === chunks.length, "every chunk has a verdict");
    lane.items = lane.items.slice(batch.length);
    let at = 0;
    for (const { item, chunks: own } of batch) {
      lane.bytes -= item.bytes.length;
      this.#waiting--;
      if (own === null) {
        this.#reject(
          item.from,
          "versions from this peer are ignored for now, because it sent an invalid signature",
          1,
        );
        continue;
      }
      const verdicts = whys.slice(at, at + own.length);
      at += own.length;
      const proven = this.#filterMessage(item, verdicts);
      if (proven === null) continue;
      const { from, channel, bytes, head } = proven;
      this.#options.deliver(from, channel, head === null ? bytes : Buffer.concat([head, bytes]));
    }
    assert(this.#waiting >= 0, "a message leaves the gate once");
  }

  async #check(from: Peer, chunks: readonly Chunk[]): Promise<readonly (string | null)[]> {
    const { check, credentials, mayTake } = this.#options;
    const unknown = check.unknownKeys(chunks);
    if (unknown.size > 0) await credentials.fetch(from.address, unknown);
    return check.check(chunks, (actor, version) => mayTake(from, actor, version));
  }

  /** The message in the form that the replica may see; null if it is rejected. */
  #filterMessage(item: Item, verdicts: readonly (string | null)[]): Item | null {
    const { from } = item;
    const bad = verdicts.filter((why) => why !== null && why !== unknownKey);
    if (bad.length > 0) {
      if (bad.some((why) => why !== unconfirmed)) this.#penalize(from);
      this.#reject(from, bad[0] as string, bad.length);
      return null;
    }
    if (verdicts.includes(unknownKey)) {
      this.#overflowed++;
      this.#options.unproven(from);
      return null;
    }
    const kind = kindOf(item.bytes);
    if (kind === "rowStates") {
      this.#reject(from, "rows without signatures (repair)", 1);
      return null;
    }
    return kind === "syncDone" ? { ...item, bytes: this.#filterMarkers(item) } : item;
  }

  /** Rewrites a `syncDone` message to keep only the markers that a witness confirms. */
  #filterMarkers({ from, bytes, head }: Item): Uint8Array {
    const decoded = decodeMessage(bytes, syncDecoders, maxSyncBytes);
    if (decoded.type !== "message" || decoded.message.type !== "done") return bytes;
    const { id, failed, overwritten, rest, drops } = decoded.message;
    if (overwritten.length === 0) return bytes;
    const { nowMs, others, isActor } = this.#options;
    // An actor needs no witness: it could as well have kept the version to itself.
    const own = overwritten.filter(({ actor }) => isActor(from, actor));
    const said = overwritten.filter(({ actor }) => !isActor(from, actor));
    const believed = this.#witnesses.hear(nowMs(), from.address, said, others(head !== null));
    return encodeDone(id, failed, [...own, ...believed], rest, drops);
  }

  #reject(from: Peer, why: string, count: number): void {
    this.#rejected += count;
    this.#options.rejected(from, why, count);
  }

  #penalize(from: Peer): void {
    const nowMs = this.#options.nowMs();
    if (this.#conduct.size >= maxPeers) this.#conduct.clear();
    const before = this.#conduct.get(from.address);
    const again = before !== undefined && nowMs < before.untilMs + maxPenaltyMs;
    const penaltyMs = again ? backoffMs(before.penaltyMs, maxPenaltyMs, 1) : firstPenaltyMs;
    this.#conduct.set(from.address, { untilMs: nowMs + penaltyMs, penaltyMs });
  }

  #isPenalized(from: Peer): boolean {
    const conduct = this.#conduct.get(from.address);
    return conduct !== undefined && this.#options.nowMs() < conduct.untilMs;
  }
}

function carriesChunks(kind: ReturnType<typeof kindOf>): boolean {
  return kind === "push" || kind === "syncChunks" || kind === "sealedChunks";
}

function needsCheck(bytes: Uint8Array): boolean {
  const kind = kindOf(bytes);
  return carriesChunks(kind) || kind === "rowStates" || kind === "syncDone";
}

/** The chunks that the message carries. A malformed one has none; the replica rejects it. */
function chunksOf({ channel, bytes }: Item): readonly Chunk[] {
  if (!carriesChunks(kindOf(bytes))) return [];
  if (channel === "gossip") {
    const decoded = decodeMessage(bytes, gossipDecoders, maxGossipBytes);
    return decoded.type === "message" && decoded.message.type === "push"
      ? [decoded.message.chunk]
      : [];
  }
  const decoded = decodeMessage(bytes, syncDecoders, maxSyncBytes);
  return decoded.type === "message" && decoded.message.type === "chunks"
    ? decoded.message.chunks
    : [];
}
