/** A node's outgoing messages: hands them to the network, or holds them while the node's I/O is blocked. */
import type { Address } from "../../core/base/ids.ts";
import type { Effect } from "../../core/node/event.ts";
import { planeIndex } from "../network/packet.ts";
import type { Host } from "./host.ts";
import type { HostWorld } from "./world-port.ts";

/** The most sends held while I/O is blocked; further ones are dropped. */
const maxHeld = 10_000;
/** How many recent messages are kept for a hostile peer to corrupt. */
const maxRecent = 64;

export type SendEffect = Omit<Extract<Effect, { type: "send" }>, "kind"> & {
  readonly kind: string;
};

export class Sender {
  blocked = false;
  /** The node's latest messages, for a hostile peer to mutate; null if they are not needed. */
  recent: SendEffect[] | null = null;
  readonly #world: HostWorld;
  readonly #node: Host;
  #held: SendEffect[] = [];

  constructor(world: HostWorld, node: Host) {
    this.#world = world;
    this.#node = node;
  }

  /** `departUs`: when the sending handler finishes. */
  send(effect: SendEffect, departUs: number): void {
    this.#world.sending?.(this.#node, effect);
    if (this.recent !== null) this.#remember(effect, this.recent);
    if (this.blocked) this.#hold(effect);
    else this.#handOver(effect, departUs);
  }

  /** For the machines that run beside the replica. By default the message leaves when the present handler finishes. */
  sendOnStream(
    to: Address,
    kind: string,
    bytes: Uint8Array,
    departUs = this.#world.busyUntilUs[this.#node.n] as number,
  ): void {
    this.send({ type: "send", to, plane: "sync", reliable: true, kind, bytes }, departUs);
  }

  unblock(nowUs: number): void {
    this.blocked = false;
    const held = this.#held;
    this.#held = [];
    for (const effect of held) this.#handOver(effect, nowUs);
  }

  /** Discards unsent messages when the process ends. */
  clear(): void {
    this.blocked = false;
    this.recent = null;
    this.#held = [];
  }

  #handOver(effect: SendEffect, readyUs: number): void {
    const to = this.#world.receiverOf(effect.to, this.#node);
    if (to < 0) {
      // No node ever had this address: a hostile peer made it up.
      if (effect.reliable) this.#world.nobodyAt(this.#node, effect.to, effect.plane);
      return;
    }
    const plane = planeIndex[effect.plane];
    const { n } = this.#node;
    const departUs = this.#node.departure(to, readyUs);
    this.#world.network.send(
      n,
      to,
      plane,
      effect.reliable,
      effect.kind,
      effect.bytes,
      departUs,
      effect.bulk,
    );
  }

  #hold(effect: SendEffect): void {
    if (this.#held.length < maxHeld) this.#held.push(effect);
    else if (effect.reliable) this.#world.nobodyAt(this.#node, effect.to, effect.plane);
  }

  #remember(effect: SendEffect, recent: SendEffect[]): void {
    if (recent.length >= maxRecent) recent.shift();
    recent.push(effect);
  }
}
