/**
 * Best-effort broadcast of versions as soon as they are committed; sync repairs what it misses. This machine does the
 * work common to flood and tree: it detects duplicates by their header alone, forwards a chunk on first receipt, before
 * it is applied, and hands it to the inbox.
 */
import { unreachable } from "../base/assert.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, MemberState, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { IdSource } from "../node/ids.ts";
import type { Chunk } from "../node/store.ts";
import { maxVersion, type Verdict } from "../sync/actor-versions.ts";
import { decodeMessage, wireVersion } from "../wire/envelope.ts";
import {
  encodePush,
  expressHops,
  gossipDecoders,
  hopsAt,
  markRouted,
  markUntimed,
  maxGossipBytes,
  peekPush,
  isUntimed,
} from "../wire/gossip-messages.ts";
import { messageKinds } from "../wire/kinds.ts";
import type { Batching } from "./batching.ts";
import type { GossipConfig } from "./config.ts";
import { Flood } from "./flood.ts";
import { Outbox } from "./outbox.ts";
import { Overlay, type Peers } from "./overlay.ts";
import { findPush, keepPush, type KnownPush } from "./push-memo.ts";
import { type Recent, RecentMessages } from "./recent.ts";
import type { Spreading } from "./spreading.ts";
import { Tree } from "./tree.ts";

/** Takes received chunks, and knows which ones this node already has. */
export interface Intake {
  verdict(actor: ActorId, version: number, index: number, count: number): Verdict;
  /** Accepts a chunk that this node does not have yet, for which `verdict` has returned `new`. */
  take(now: Now, chunk: Chunk, from: Address, out: Effect[]): void;
  /** Called when broadcast has given up waiting for a message that `peer` announced. */
  missed(now: Now, peer: Address, out: Effect[]): void;
}

export interface BroadcastOptions {
  readonly self: Address;
  readonly config: GossipConfig;
  readonly rng: Rng;
  readonly peers: Peers;
  readonly intake: Intake;
  readonly ids: IdSource;
  readonly batching: Batching;
}

/** Sizes of the bounded queues, and counts since the start. */
export interface BroadcastStats {
  readonly recent: number;
  readonly recentMax: number;
  readonly recentBytes: number;
  readonly outbox: number;
  readonly missing: number;
  readonly neighbours: number;
  readonly eager: number;
  /** Received pushes that were new. */
  readonly fresh: number;
  readonly duplicates: number;
  /** New chunks, own or received, that waited for a batch. */
  readonly batched: number;
}

export class Broadcast {
  readonly #intake: Intake;
  readonly #config: GossipConfig;
  readonly #recent: RecentMessages;
  readonly #outbox: Outbox;
  readonly #overlay: Overlay;
  readonly #batching: Batching;
  #spreading: Spreading;
  #fresh = 0;
  #duplicates = 0;
  #batched = 0;

  constructor(options: BroadcastOptions) {
    const { self, config, rng, peers, intake, ids, batching } = options;
    this.#intake = intake;
    this.#config = config;
    this.#recent = new RecentMessages(config);
    this.#outbox = new Outbox(config.bytesPerSec, ids);
    this.#overlay = new Overlay(self, config, peers, this.#recent);
    this.#batching = batching;
    const parts = {
      self,
      config,
      rng,
      peers,
      intake,
      ids,
      batching,
      recent: this.#recent,
      outbox: this.#outbox,
      overlay: this.#overlay,
    };
    this.#spreading =
      config.spreading?.(parts) ?? (config.mode === "flood" ? new Flood(parts) : new Tree(parts));
  }

  start(now: Now, out: Effect[]): void {
    this.#overlay.reconsider();
    this.#spreading = this.#spreading.start?.(now, out) ?? this.#spreading;
  }

  /** Sends the chunks of a local transaction that has become durable. */
  committed(now: Now, chunks: readonly Chunk[], out: Effect[]): void {
    for (const chunk of chunks) {
      if (this.#recent.find(chunk.actor, chunk.version, chunk.index) !== undefined) continue;
      const push = encodePush(chunk, 1);
      const alone = chunk.count === 1;
      const isAhead = alone && this.#spreading.goesAhead(now, chunk.actor, push.length);
      const isBatched =
        !isAhead &&
        this.#batching.isShared(now) &&
        this.#spreading.shapes?.(now, chunk.actor) !== true;
      if (isAhead || isBatched) markUntimed(push);
      this.#spread(now, chunk, push, 0, null, out);
    }
  }

  /** Broadcasts a chunk that sync has fetched, along the routes of this node's own versions, to members that probably lack it. */
  forward(now: Now, chunk: Chunk, lacksIt: (member: Address) => boolean, out: Effect[]): void {
    const push = encodePush(chunk, 1);
    markRouted(push);
    // Many come at once, and `pushesTo` gives the routes of batches.
    markUntimed(push);
    for (const to of this.#spreading.pushesTo?.() ?? [])
      if (lacksIt(to)) this.#outbox.send(now, to, "push", push, false, out);
  }

  message(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): void {
    this.#overlay.resume(from);
    // Most messages are pushes, and of those many are duplicates: no need to decode their payload.
    const isPush = bytes[1] === messageKinds.push && bytes[0] === wireVersion;
    let checked = false;
    if (isPush && bytes.length <= maxGossipBytes) {
      const header = peekPush(bytes);
      if (header !== null && header.version <= maxVersion) {
        const { actor, version, index, count } = header;
        const known = this.#recent.find(actor, version, index);
        const verdict =
          known === undefined ? this.#intake.verdict(actor, version, index, count) : "known";
        if (verdict === "known") {
          this.#duplicates++;
          this.#spreading.duplicate(now, known, from, out);
          return;
        }
        if (verdict === "conflict") {
          this.#reject(from, "chunk count does not match that of its version", out);
          return;
        }
        const met = findPush(bytes, version);
        if (met !== null) {
          this.#push(now, from, met, bytes, out);
          return;
        }
        checked = true;
      }
    }
    const decoded = decodeMessage(bytes, gossipDecoders, maxGossipBytes);
    if (decoded.type === "unknownKind") {
      if (this.#spreading.unknown?.(now, from, bytes, out) === true) return;
      notify({ type: "unknown", from, what: "kind" }, out);
      return;
    }
    if (decoded.type === "rejected") {
      this.#reject(from, decoded.why, out);
      return;
    }
    const { message, unknownField } = decoded;
    if (message.type === "push") {
      // A push that failed the header check cannot come from a correct node, so it is rejected.
      if (checked) this.#push(now, from, keepPush(bytes, message.chunk, unknownField), bytes, out);
      else this.#reject(from, "unreadable header in a pushed chunk", out);
      return;
    }
    if (unknownField) notify({ type: "unknown", from, what: "field" }, out);
    switch (message.type) {
      case "ihave":
        this.#spreading.ihave(now, from, message.have, out);
        break;
      case "graft":
        this.#spreading.graft(now, from, message.refs, out);
        break;
      case "prune":
        this.#spreading.prune(now, from, out);
        break;
      default:
        unreachable(message);
    }
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (this.#batching.timer(now, token, out) || this.#outbox.timer(now, token, out)) return;
    this.#spreading.timer(now, token, out);
  }

  memberChanged(now: Now, about: Address, state: MemberState, out: Effect[]): void {
    const there = state === "alive" || state === "suspect";
    this.#overlay.memberChanged(about, there);
    if (!there) this.#spreading.gone(now, about, out);
  }

  unreachable(now: Now, peer: Address, out: Effect[]): void {
    this.#overlay.suspend(now.monoMs, peer);
    this.#spreading.unreachable(now, peer, out);
  }

  setSilent(member: Address, isSilent: boolean): void {
    this.#overlay.setSilent(member, isSilent);
  }

  rtt(peer: Address, rttMs: number): void {
    this.#overlay.rtt(peer, rttMs);
  }

  nearestFirst(peers: readonly Address[]): Address[] {
    return this.#overlay.nearestFirst(peers, this.#spreading.pushesTo?.());
  }

  stats(): BroadcastStats {
    return {
      recent: this.#recent.size,
      recentMax: this.#config.recentMessages,
      recentBytes: this.#recent.bytes,
      outbox: this.#outbox.size,
      missing: this.#spreading.missing,
      neighbours: this.#overlay.size,
      eager: this.#overlay.eagerCount,
      fresh: this.#fresh,
      duplicates: this.#duplicates,
      batched: this.#batched,
    };
  }

  #push(now: Now, from: Address, push: KnownPush, bytes: Uint8Array, out: Effect[]): void {
    this.#fresh++;
    const { chunk, unknownField } = push;
    if (unknownField) notify({ type: "unknown", from, what: "field" }, out);
    const hops = bytes[hopsAt] as number;
    // A spare copy (a second push to another region, in case the first is lost) still counts as one hop.
    const next = hops === expressHops ? 2 : hops + 1;
    this.#spread(now, chunk, push.relayed(next), hops, from, out);
    this.#intake.take(now, chunk, from, out);
  }

  #spread(
    now: Now,
    chunk: Chunk,
    bytes: Uint8Array,
    hops: number,
    parent: Address | null,
    out: Effect[],
  ): void {
    const message: Recent = {
      actor: chunk.actor,
      version: chunk.version,
      index: chunk.index,
      count: chunk.count,
      bytes,
      hops,
      parent,
      untimed: isUntimed(bytes),
      told: 0,
      atMs: now.monoMs,
      announcedMs: 0,
      grafted: null,
    };
    this.#recent.add(message);
    this.#overlay.expire(now.monoMs);
    const before = out.length;
    this.#spreading.spread(now, message, out);
    const towardsRoot = message.untimed ? (this.#spreading.parent ?? null) : null;
    this.#batching.add(message, towardsRoot, before, out);
    if (this.#batching.isHolding) this.#batched++;
  }

  #reject(from: Address, why: string, out: Effect[]): void {
    notify({ type: "rejected", from, plane: "gossip", why }, out);
  }
}
