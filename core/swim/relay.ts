/** Pings on behalf of other members (SWIM's ping-req), and reports failures (Lifeguard's nack). */
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import { beginAck, beginPing, flagRelayed, writeNack } from "../wire/swim-messages.ts";
import { type Context, timerRelay } from "./context.ts";
import type { Prober } from "./prober.ts";

/** Maximum pending requests. More are dropped; their senders ask other helpers too. */
export const maxRelays = 128;

interface Relay {
  readonly origin: Address;
  readonly originSeq: number;
  readonly seq: number;
  readonly tag: number;
  readonly nackAtMs: number;
  nacked: boolean;
}

export class Relays {
  readonly #context: Context;
  readonly #prober: Prober;
  /** The pending requests, in the order in which their nacks are due. */
  #relays: Relay[] = [];

  constructor(context: Context, prober: Prober) {
    this.#context = context;
    this.#prober = prober;
  }

  get size(): number {
    return this.#relays.length;
  }

  request(
    now: Now,
    origin: Address,
    originSeq: number,
    targetHi: number,
    targetLo: number,
    out: Effect[],
  ): void {
    const { directory, memberList, config, writer, selfTag, pace } = this.#context;
    // An overloaded node ignores the request. Without even a nack, the requester's health score worsens and it slows down too.
    if (pace.sheds) return;
    const entry = directory.entryByTag(targetHi, targetLo);
    const slot = entry < 0 ? -1 : directory.slotOfEntry(entry);
    // The target is unknown, replaced, or an earlier identity of this node, so it cannot be pinged.
    if (slot < 0 || slot === memberList.selfSlot || memberList.entryAt(slot) !== entry) {
      writeNack(writer, originSeq);
      this.#context.send(origin, "nack", false, out);
      return;
    }
    if (this.#relays.length >= maxRelays) return;
    const seq = this.#prober.nextSeq();
    const nackAtMs = now.monoMs + config.nackTimeoutMs;
    this.#relays.push({ origin, originSeq, seq, tag: targetLo, nackAtMs, nacked: false });
    beginPing(writer, 0, seq, selfTag, targetLo, memberList.root);
    pace.pinged(now, seq);
    this.#context.warn(slot);
    this.#context.writeUpdates(now, 1);
    this.#context.send(directory.addressOf(slot), "ping", false, out);
    if (this.#relays.length === 1 || nackAtMs < this.#context.dueMs(timerRelay))
      this.#context.arm(timerRelay, now, config.nackTimeoutMs, out);
  }

  /** Forwards the ack of a relayed ping to the node that requested it. */
  acked(now: Now, seq: number, tag: number, out: Effect[]): void {
    const index = this.#relays.findIndex((relay) => relay.seq === seq && relay.tag === tag);
    if (index < 0) return;
    const { origin, originSeq } = this.#relays[index] as Relay;
    this.#relays.splice(index, 1);
    const { writer, memberList } = this.#context;
    beginAck(writer, flagRelayed, originSeq, tag, memberList.root);
    this.#context.writeUpdates(now, 1);
    this.#context.send(origin, "ack", false, out);
  }

  /** Sends the nacks that are due. A late ack is still passed on for another timeout, or a round trip. */
  timer(now: Now, out: Effect[]): void {
    const { config, writer, pace } = this.#context;
    const keptMs = Math.max(config.nackTimeoutMs, pace.roundTripMs);
    this.#relays = this.#relays.filter((relay) => relay.nackAtMs + keptMs > now.monoMs);
    let nextMs = Infinity;
    for (const relay of this.#relays) {
      if (!relay.nacked && relay.nackAtMs <= now.monoMs + 0.001) {
        relay.nacked = true;
        writeNack(writer, relay.originSeq);
        this.#context.send(relay.origin, "nack", false, out);
      }
      nextMs = Math.min(nextMs, relay.nacked ? relay.nackAtMs + keptMs : relay.nackAtMs);
    }
    if (nextMs < Infinity) {
      this.#context.arm(timerRelay, now, Math.max(0, nextMs - now.monoMs), out);
    }
  }
}
