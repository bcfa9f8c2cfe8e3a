/**
 * Spreads rumors to a few members every interval, as in SWIM, but limited by a token bucket (the allowance), which permits a
 * burst. So a lone rumor crosses the cluster in a few network delays, while a flood of rumors costs no more than the interval
 * allows.
 */
import type { Effect, Now } from "../node/event.ts";
import { beginNews } from "../wire/swim-messages.ts";
import { type Context, timerGossip } from "./context.ts";

export class Gossiper {
  readonly #context: Context;
  readonly #targets: number[] = [];
  /** How many datagrams may be sent as of `#countedMs`; at most the burst size. */
  #allowance: number;
  #countedMs = 0;

  constructor(context: Context) {
    this.#context = context;
    this.#allowance = context.config.gossipBurst;
  }

  /** Gossips news as soon as the allowance permits. `from`: the slot of its sender, which is skipped, or −1. */
  soon(now: Now, from: number, out: Effect[]): void {
    if (this.#context.memberList.peers === 0 || this.#isShed) return;
    const { gossipIntervalMs, gossipFanout } = this.#context.config;
    this.#earn(now);
    if (this.#allowance >= gossipFanout) {
      const most = this.#context.retransmitLimit(now);
      this.#spread(now, Math.min(most, Math.floor(this.#allowance)), from, out);
      return;
    }
    if (this.#context.dueMs(timerGossip) < Infinity) return;
    const missing = gossipFanout - this.#allowance;
    this.#context.arm(timerGossip, now, (missing * gossipIntervalMs) / gossipFanout, out);
  }

  /** Schedules a round for rumors that are not urgent. */
  later(now: Now, out: Effect[]): void {
    const { rumors, memberList, config } = this.#context;
    if (rumors.size === 0 || memberList.peers === 0 || this.#isShed) return;
    if (this.#context.dueMs(timerGossip) < Infinity) return;
    this.#context.arm(timerGossip, now, config.gossipIntervalMs, out);
  }

  tick(now: Now, out: Effect[]): void {
    this.#earn(now);
    this.#spread(now, this.#context.config.gossipFanout, -1, out);
  }

  /** Whether overload suspends gossip, so that rumors travel only on pings and acks. A leaving node cannot wait for those. */
  get #isShed(): boolean {
    return this.#context.pace.sheds && !this.#context.leaving;
  }

  #spread(now: Now, targets: number, except: number, out: Effect[]): void {
    const { rumors, config, writer, selfTag, directory } = this.#context;
    if (rumors.size === 0 || this.#isShed) return;
    this.#pickTargets(targets, except);
    const punctual = this.#targets.filter((slot) => !this.#isSpared(now, slot));
    const copies = punctual.length;
    if (copies === 0) return;
    beginNews(writer, "gossip", 0, selfTag);
    if (this.#context.writeUpdates(now, copies) > 0) {
      this.#allowance = Math.max(0, this.#allowance - copies);
      const bytes = writer.finish();
      for (const slot of punctual) {
        this.#context.sendBytes(directory.addressOf(slot), "gossip", false, bytes, out);
      }
    }
    if (rumors.size > 0) this.#context.arm(timerGossip, now, config.gossipIntervalMs, out);
  }

  /** Whether the member may be overloaded. It then hears rumors, and its accusation, from pings and acks alone. */
  #isSpared(now: Now, slot: number): boolean {
    const { memberList, pace, config, leaving } = this.#context;
    if (leaving || !config.tellAccused) return false;
    const isSuspect = memberList.stateAt(slot) === "suspect";
    return pace.isSlow(now, slot) || (isSuspect && this.#context.sparesSilent);
  }

  #earn(now: Now): void {
    const { gossipIntervalMs, gossipFanout, gossipBurst } = this.#context.config;
    const earned = ((now.monoMs - this.#countedMs) * gossipFanout) / gossipIntervalMs;
    this.#allowance = Math.min(gossipBurst, this.#allowance + earned);
    this.#countedMs = now.monoMs;
  }

  #pickTargets(count: number, except: number): void {
    const { memberList, gossipRng, partners, isLarge } = this.#context;
    const targets = this.#targets;
    targets.length = 0;
    const peers = memberList.peers;
    if (peers <= count + 1) {
      for (let i = 0; i < peers && targets.length < count; i++) {
        const slot = memberList.peerAt(i);
        if (slot !== except) targets.push(slot);
      }
      return;
    }
    while (targets.length < count) {
      const slot = isLarge
        ? partners.next(memberList, gossipRng, targets)
        : memberList.peerAt(gossipRng.below(peers));
      if (slot !== except && !targets.includes(slot)) targets.push(slot);
    }
  }
}
