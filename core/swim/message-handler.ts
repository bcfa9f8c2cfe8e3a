/** Dispatches each incoming SWIM message to the part of membership that handles it, and sends the answers. */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import {
  beginAck,
  beginNews,
  flagIntroduce,
  flagListing,
  flagRelayed,
  flagReliable,
  type SwimMessage,
} from "../wire/swim-messages.ts";
import type { Claims } from "./claims.ts";
import type { Context } from "./context.ts";
import type { Exchange } from "./exchange.ts";
import type { Joiner } from "./joiner.ts";
import type { Refutation } from "./refutation.ts";
import type { Prober } from "./prober.ts";
import type { Relays } from "./relay.ts";

export interface Parts {
  readonly own: Refutation;
  readonly claims: Claims;
  readonly prober: Prober;
  readonly relays: Relays;
  readonly exchange: Exchange;
  readonly joiner: Joiner;
}

export class MessageHandler {
  readonly #context: Context;
  readonly #parts: Parts;

  constructor(context: Context, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  handle(now: Now, from: Address, m: SwimMessage, out: Effect[]): void {
    const { exchange, own } = this.#parts;
    own.owed = "nothing";
    this.#context.pace.heard(now);
    if (m.size > 0) this.#context.hearSize(now, m.size);
    this.#parts.claims.signOfLife(now, this.#context.directory.slotOf(from), out);
    this.#dispatch(now, from, m, out);
    if (this.#context.answers.length > 0) exchange.answer(now, from, out);
    // Report a release that is too old only for the sender itself: what others say of a node may be from before its upgrade.
    const sender = this.#parts.claims.tooOld.splice(0).find(({ address }) => address === from);
    if (sender !== undefined) notify({ type: "tooOld", about: from, name: sender.name }, out);
  }

  #dispatch(now: Now, from: Address, m: SwimMessage, out: Effect[]): void {
    const { prober, relays, exchange, joiner } = this.#parts;
    switch (m.kind) {
      case "ping":
        this.#ping(now, from, m, out);
        return;
      case "ack":
        this.#ack(now, from, m, out);
        return;
      case "nack":
        prober.nacked(now, from, m.seq, out);
        return;
      case "pingReq":
        relays.request(now, from, m.seq, m.targetHi, m.target, out);
        return;
      case "gossip":
        this.#news(now, from, m, out);
        return;
      case "memberDigest":
        exchange.digest(now, from, m, out);
        return;
      case "memberGroups":
        exchange.groups(now, from, m, (m.flags & flagListing) !== 0, out);
        this.#introduceSelf(now, from, false, out);
        return;
      case "join":
        this.#news(now, from, m, out);
        if (!this.#context.leaving) joiner.reply(now, from, out);
        return;
      case "joinReply":
        joiner.replied(now, m, out);
        return;
      default:
        unreachable(m.kind);
    }
  }

  #ping(now: Now, from: Address, m: SwimMessage, out: Effect[]): void {
    const { seq, source, target, root, flags } = m;
    const context = this.#context;
    const { memberList, directory, writer } = context;
    const { claims, own, exchange } = this.#parts;
    claims.hear(now, m.records, out);
    const slot = directory.slotOf(from);
    const known = this.#isKnown(slot, source);
    const selfTag = context.selfTag;
    const misled = target !== selfTag;
    const reliable = (flags & flagReliable) !== 0;
    beginAck(writer, known ? 0 : flagIntroduce, seq, selfTag, memberList.root);
    if (misled || own.owed !== "nothing") {
      context.force(memberList.selfSlot, misled || own.owed === "identity");
    }
    // An accused member learns of the accusation from any node it talks to.
    if (known) context.warn(slot);
    context.writeUpdates(now, 1);
    context.send(from, "ack", reliable, out);
    if (known && memberList.isPeer(slot)) exchange.compare(now, from, root, out);
  }

  #ack(now: Now, from: Address, m: SwimMessage, out: Effect[]): void {
    const { seq, source, root, flags } = m;
    const { directory, memberList } = this.#context;
    const { claims, prober, relays, exchange } = this.#parts;
    const relayed = (flags & flagRelayed) !== 0;
    // Handle the ack before the records, which may replace the very identity that was probed.
    const awaited = prober.acked(seq, source);
    if (!awaited && !relayed) relays.acked(now, seq, source, out);
    claims.hear(now, m.records, out);
    this.#introduceSelf(now, from, (flags & flagIntroduce) !== 0, out);
    if (relayed) return;
    const slot = directory.slotOf(from);
    if (!this.#isKnown(slot, source)) return;
    this.#context.pace.acked(now, slot, seq);
    if (memberList.isPeer(slot)) exchange.compare(now, from, root, out);
  }

  #news(now: Now, from: Address, m: SwimMessage, out: Effect[]): void {
    this.#parts.claims.hear(now, m.records, out);
    this.#introduceSelf(now, from, (m.flags & flagIntroduce) !== 0, out);
  }

  /** Sends this node's record or identity, if the sender's view of it is stale or the sender asked for it. */
  #introduceSelf(now: Now, to: Address, asked: boolean, out: Effect[]): void {
    const { owed } = this.#parts.own;
    if (!asked && owed === "nothing") return;
    const { writer, selfTag, memberList } = this.#context;
    beginNews(writer, "gossip", 0, selfTag);
    this.#context.force(memberList.selfSlot, asked || owed === "identity");
    this.#context.writeUpdates(now, 1);
    this.#context.send(to, "gossip", false, out);
  }

  /** Whether the identity that the member list has at the sender's address matches the tag (identity hash) in its message. */
  #isKnown(slot: number, tag: number): boolean {
    const entry = this.#context.memberList.entryAt(slot);
    return entry >= 0 && this.#context.directory.tagLo(entry) === tag;
  }
}
