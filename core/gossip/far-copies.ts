/**
 * Copies sent ahead of the tree. A tree is slow across oceans: it takes detours, and a link that waits for a
 * retransmission blocks the messages behind it. So an author also sends each message that fits a datagram straight to
 * one or two members of every other region. Datagrams are never blocked, and both are seldom lost. From there the
 * message spreads along the region's tree. If the copies are lost, the tree still delivers it.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import { copyPush, expressHops } from "../wire/gossip-messages.ts";
import { maxDatagramBytes } from "../wire/limits.ts";
import type { Recent } from "./recent.ts";
import { leastBy, regionsOf } from "./regions.ts";
import type { SpreadingParts } from "./spreading.ts";
import type { Trunk } from "./trunk.ts";

/** A region gets one copy for this many of its members, rounded up. */
const membersPerCopy = 8;
/** The most copies of one message. Overflow policy: further regions get the message only along the tree. */
export const maxFarCopies = 128;
/** The targets are recomputed from the round trips after this long. */
const lookEveryMs = 10_000;
/**
 * The messages of the reference source (`trunk.ts`) shape the tree, so some must travel along the tree alone: the first
 * few, and after that fewer than one in a hundred, since those are slower.
 */
const firstShaping = 16;
const shapingEvery = 256;

export class FarCopies {
  readonly #parts: SpreadingParts;
  readonly #trunk: Trunk;
  /** The member list for which `#targets` was computed, and until when it is valid. */
  #alive: readonly Address[] | null = null;
  #lookMs = 0;
  #targets: readonly Address[] = [];
  /** How many messages this node sent while it was the reference source. */
  #asReference = 0;

  constructor(parts: SpreadingParts, trunk: Trunk) {
    this.#parts = parts;
    this.#trunk = trunk;
  }

  /** Whether to send this node's own message of size `bytes` ahead. Call once per message, before spreading it. */
  takes(now: Now, actor: ActorId, bytes: number): boolean {
    if (bytes > maxDatagramBytes || this.#parts.outbox.size > 0) return false;
    if (this.#targetsAt(now.monoMs).length === 0) return false;
    if (!this.#trunk.isReference(actor)) return true;
    const nth = this.#asReference++;
    return nth >= firstShaping && nth % shapingEvery !== 0;
  }

  /** Sends the copies of this node's own message, if it fits a datagram. */
  send(now: Now, message: Recent, out: Effect[]): void {
    if (message.count > 1 || message.bytes.length > maxDatagramBytes) return;
    const bytes = copyPush(message.bytes, expressHops);
    for (const to of this.#targetsAt(now.monoMs)) {
      this.#parts.outbox.sendDatagram(now, to, "push", bytes, out);
    }
  }

  /** The targets are stable, so that connections to them stay open. Each author picks different ones. */
  #targetsAt(monoMs: number): readonly Address[] {
    const { self, config, peers, overlay } = this.#parts;
    const alive = peers.aliveAddresses();
    if (alive === this.#alive && monoMs < this.#lookMs) return this.#targets;
    this.#alive = alive;
    this.#lookMs = monoMs + lookEveryMs;
    this.#targets = [];
    if (config.expressPerRegion === 0) return this.#targets;
    const own = peers.regionOf(self);
    const others = alive.filter((address) => peers.regionOf(address) !== own);
    if (others.length === 0 || !overlay.reachesFar(config.expressRttMs)) return this.#targets;
    const targets: Address[] = [];
    for (const { members } of regionsOf(others, (a) => peers.regionOf(a)).values()) {
      const copies = Math.min(config.expressPerRegion, Math.ceil(members.length / membersPerCopy));
      targets.push(...leastBy(members, self, copies));
    }
    this.#targets = targets.slice(0, maxFarCopies);
    return this.#targets;
  }
}
