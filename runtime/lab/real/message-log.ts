/** When a user's protocol runs on real nodes, enters the messages that they report into the run's counts and trace. */
import { Packet, Payload, planeIndex } from "../../../sim/network/packet.ts";
import type { SimWorld } from "../../../sim/world/world.ts";
import type { MessageReport } from "./reports.ts";

/** Nobody reports a loss, so a message counts as lost if its receiver runs and lacks it after this long. */
const lostAfterUs = 3_000_000;

export class MessageLog {
  /** Whether a message that does not arrive in time counts as lost. A replay turns this off, since it reports every loss. */
  infersLosses = true;
  readonly #world: SimWorld;
  /** The messages of which only one end has reported; null for those whose fate has been entered. */
  readonly #open = new Map<string, Packet | null>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  take(report: MessageReport): void {
    const { type, message, cut } = report;
    const world = this.#world;
    const isKnown = this.#open.has(message.id);
    const packet = isKnown ? this.#open.get(message.id) : this.#enter(report);
    this.#open.delete(message.id);
    if (!packet) return;
    if (cut) world.dropped(packet, cut);
    else if (type === "sent") {
      this.#open.set(message.id, packet);
      if (this.infersLosses) this.#expect(message.id, packet);
    } else {
      if (!isKnown) this.#open.set(message.id, null);
      world.received(packet);
    }
  }

  #enter({ from, to, message: { kind, reliable, size, json, envelope } }: MessageReport): Packet {
    const world = this.#world;
    const plane = reliable ? planeIndex.sync : planeIndex.gossip;
    const sent = [
      world.kernel.nowUs,
      world.bootOf(from),
      world.nodes[to]?.live ? world.bootOf(to) : -1,
    ] as const;
    const bytes = new Payload(size, json, envelope);
    const packet = new Packet(
      ++world.network.messages,
      from,
      to,
      plane,
      reliable,
      kind,
      bytes,
      ...sent,
    );
    world.sent(packet);
    return packet;
  }

  #expect(id: string, packet: Packet): void {
    const world = this.#world;
    world.after(lostAfterUs, () => {
      if (!this.#open.has(id)) return;
      if (world.isStalled(packet.to)) return this.#expect(id, packet);
      this.#open.set(id, null);
      world.dropped(
        packet,
        packet.toBoot < 0 || packet.toBoot !== world.bootOf(packet.to) ? "dead" : "loss",
      );
    });
  }
}
