/** Drops, delays, duplicates, holds and replays single messages for triggers (faults that strike at a node's protocol step). */
import { pairOf } from "../network/links.ts";
import type { Packet } from "../network/packet.ts";
import { messageActions, type Trigger } from "../scenario/scenario.ts";
import type { NodeStep, SimWorld } from "../world/world.ts";
import { LateMessages } from "./late-messages.ts";

/** A trigger, and the step at which it has fired. */
export interface Fired {
  readonly trigger: Trigger;
  readonly step: NodeStep;
}

export class MessageFaults {
  /** The messages that a `release` and a `replay` can deliver late. */
  readonly late = { release: new LateMessages(), replay: new LateMessages() };
  /** Whether a trigger may replay messages. */
  keepsCopies: boolean;
  readonly #world: SimWorld;
  readonly #inForce = new Set<Fired>();
  /** By link: a reliable message that is held, and those behind it. A connection delivers once and in order. */
  readonly #streams = new Map<number, Packet[]>();

  constructor(world: SimWorld) {
    this.#world = world;
    this.keepsCopies = world.scenario.faults.some(
      (fault) => fault.kind === "swarm" || (fault.kind === "trigger" && fault.action === "replay"),
    );
  }

  /** Returns false unless the trigger acts on the messages that arrive from now on. */
  begin(fired: Fired): boolean {
    const { action } = fired.trigger;
    if (action !== "hold" && !messageActions.includes(action)) return false;
    this.#inForce.add(fired);
    return true;
  }

  end(fired: Fired): void {
    if (!this.#inForce.delete(fired) || this.#streams.size === 0) return;
    // The trigger that ends this one may hold the same streams.
    this.#world.after(0, () => this.#resumeStreams());
  }

  /** The messages that the trigger delivers; the caller must let them arrive. */
  due({ trigger, step }: Fired): Packet[] {
    const { action, nodes = [step.n], spare } = trigger;
    if (action !== "release" && action !== "replay") return [];
    const which = action === "replay" ? { back: 0, ...trigger } : trigger;
    const packets = nodes
      .flatMap((n) => this.late[action].find(n, which))
      .filter((packet) => this.canArrive(packet) && !spare?.includes(packet.from));
    if (action === "release") for (const packet of packets) this.late.release.remove(packet);
    return packets;
  }

  canArrive(packet: Packet): boolean {
    const world = this.#world;
    return !packet.corrupt && world.bootOf(packet.to) >= 0 && world.network.cutFor(packet) === null;
  }

  /** Keeps the message if a `hold` is in force for it. */
  holds(packet: Packet): boolean {
    const link = pairOf(packet.from, packet.to);
    const stream = packet.reliable ? this.#streams.get(link) : undefined;
    if (stream !== undefined) stream.push(packet);
    else if (!this.#isHeld(packet)) return false;
    else if (packet.reliable) this.#streams.set(link, [packet]);
    else {
      const oldest = this.late.release.add(packet);
      if (oldest !== undefined) this.#world.network.lose(oldest, "filter");
    }
    return true;
  }

  /** Applies the triggers in force to a message that is due. Returns false if the message is to arrive now. */
  takes(packet: Packet): boolean {
    if (this.holds(packet)) return true;
    const world = this.#world;
    const { from, to, kind } = packet;
    for (const { trigger, step } of this.#inForce) {
      const { action, forMs, spare } = trigger;
      if (action === "hold" || step.n !== to || step.name !== kind || spare?.includes(from))
        continue;
      if (action === "drop") {
        world.network.lose(packet, "filter");
        return true;
      }
      if (packet.reliable) continue;
      const leftUs = world.scenario.durationMs * 1000 - world.kernel.nowUs;
      world.after(Math.min(forMs * 1000, leftUs), () => world.network.arrive(packet));
      return action === "delay";
    }
    if (this.keepsCopies && !packet.reliable) this.late.replay.add(packet);
    return false;
  }

  /** Call when the faults end. The datagrams that are still held are lost. */
  stop(): void {
    this.keepsCopies = false;
    this.#inForce.clear();
    this.#resumeStreams();
    for (const packet of this.late.release.removeAll()) this.#world.network.lose(packet, "filter");
  }

  #isHeld({ from, to, kind }: Packet): boolean {
    for (const { trigger, step } of this.#inForce) {
      const { action, nodes = [step.n], message = kind, spare } = trigger;
      if (action !== "hold" || message !== kind || spare?.includes(from) || spare?.includes(to))
        continue;
      if (nodes.includes(from) !== nodes.includes(to)) return true;
    }
    return false;
  }

  #resumeStreams(): void {
    const waiting = [...this.#streams.values()].flat();
    this.#streams.clear();
    for (const packet of waiting) if (!this.holds(packet)) this.#world.network.arrive(packet);
  }
}
