/**
 * Sends redundant copies of broadcasts between regions. A retransmission across an ocean triples a message's time, and a dead
 * gateway (the member at which messages enter a region) costs more still. So shortly after a push has left for another region, a
 * second copy goes to another member there, the deputy. Usually the deputy has the message by then, and drops the copy. Otherwise
 * the message enters the region there.
 */
import type { Effect, Now } from "../node/event.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import { spareCopy } from "../wire/gossip-messages.ts";
import { maxDatagramBytes } from "../wire/limits.ts";
import type { Entry } from "./routes.ts";
import type { SpreadingParts } from "./spreading.ts";

/** Long enough for a gateway to reach its deputy, and for a short burst of losses to end. */
const spareDelayMs = 20;
/** For longer pushes, twice the traffic between regions is too high a price. */
export const maxSpareBytes = 4096;
/** The most pushes that wait. Overflow policy: further ones get no spare copies. */
const maxWaiting = 1024;

export class SpareCopies {
  readonly #parts: SpreadingParts;
  readonly #timer: TimerSlot;
  readonly #waiting: { push: Uint8Array; entries: readonly Entry[]; dueMs: number }[] = [];

  constructor(parts: SpreadingParts) {
    this.#parts = parts;
    this.#timer = new TimerSlot(parts.ids);
  }

  add(now: Now, push: Uint8Array, entries: readonly Entry[], out: Effect[]): void {
    const { config, batching } = this.#parts;
    if (entries.length === 0 || config.expressPerRegion === 0) return;
    if (push.length > maxSpareBytes || this.#waiting.length >= maxWaiting) return;
    const delayMs = spareDelayMs + (batching.delayMs(now) > 0 ? (config.batchMs ?? 0) : 0);
    this.#waiting.push({ push, entries, dueMs: now.monoMs + delayMs });
    if (!this.#timer.armed) this.#timer.arm(now.monoMs, delayMs, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (!this.#timer.take(token)) return;
    const { config, overlay, outbox } = this.#parts;
    const last = this.#waiting.findLastIndex(({ dueMs }) => dueMs <= now.monoMs + 1);
    const due = this.#waiting.splice(0, last + 1);
    // Under load, copies leave together.
    if (this.#waiting.length > 0) this.#timer.arm(now.monoMs, spareDelayMs, out);
    if (outbox.size > 0 || !overlay.reachesFar(config.expressRttMs)) return;
    for (const { push, entries } of due) {
      const bytes = spareCopy(push);
      for (const [gateway, deputy] of entries) {
        // A datagram does not wait behind a lost packet. On the gateway's own stream, a copy would gain nothing.
        if (bytes.length <= maxDatagramBytes) outbox.sendDatagram(now, deputy, "push", bytes, out);
        else if (deputy !== gateway) outbox.send(now, deputy, "push", bytes, false, out);
      }
    }
  }
}
