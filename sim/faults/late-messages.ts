/** Keeps the messages that a trigger (a fault tied to a protocol step) can deliver late: held ones, and copies of delivered ones. */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import type { Packet } from "../network/packet.ts";
import type { Trigger } from "../scenario/scenario.ts";

/** The limit applies to each combination of sender, receiver and message kind. */
export const maxKeptMessages = 128;

/** A store of datagrams that drops the oldest when it is full. */
export class LateMessages {
  /** By receiver, kind and sender; oldest first. */
  readonly #kept = new Map<number, Map<string, Map<number, Packet[]>>>();

  /** @returns the message that has to make room, if any */
  add(packet: Packet): Packet | undefined {
    const byKind = getOrAdd(this.#kept, packet.to, () => new Map());
    const bySender = getOrAdd(byKind, packet.kind, () => new Map());
    const line = getOrAdd(bySender, packet.from, () => []);
    return line.push(packet) > maxKeptMessages ? line.shift() : undefined;
  }

  kindsFor(n: number): string[] {
    return [...(this.#kept.get(n)?.keys() ?? [])];
  }

  /**
   * Selects node `n`'s messages, in sending order. With `back`, it takes one per sender and kind: 0 is the newest, 1 the one
   * before.
   */
  find(n: number, { message, back }: Pick<Trigger, "message" | "back">): Packet[] {
    const kinds = message === undefined ? this.kindsFor(n) : [message];
    return kinds
      .flatMap((kind) => [...(this.#kept.get(n)?.get(kind)?.values() ?? [])])
      .flatMap((line) => (back === undefined ? line : (line.at(-1 - back) ?? line.slice(0, 1))))
      .sort((a, b) => a.m - b.m);
  }

  remove(packet: Packet): void {
    const byKind = this.#kept.get(packet.to);
    const bySender = byKind?.get(packet.kind);
    const line = bySender?.get(packet.from);
    line?.splice(line.indexOf(packet), 1);
    if (line?.length === 0) bySender?.delete(packet.from);
    if (bySender?.size === 0) byKind?.delete(packet.kind);
  }

  removeAll(): Packet[] {
    const all = [...this.#kept.keys()].flatMap((n) => this.find(n, {}));
    this.#kept.clear();
    return all;
  }
}
