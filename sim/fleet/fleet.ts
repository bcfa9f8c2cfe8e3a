/**
 * The base of simulated runs in which an operator replaces hosts. Tracks the current hosts, and runs scripts of operators and
 * clients, and the state machines that run beside the replica.
 */
import type { Address } from "../../core/base/ids.ts";
import type { SimNode } from "../host/node.ts";
import type { Packet } from "../network/packet.ts";
import type { SimWorld } from "../world/world.ts";

/** A coroutine of an operator or a client. Each value that it yields is the virtual time to sleep, in milliseconds. */
export type Script<T = void> = Generator<number, T>;

const pollMs = 100;

export class Fleet {
  readonly world: SimWorld;
  /** Hosts that have not been thrown away, oldest first. Some may be down. */
  readonly hosts = new Set<SimNode>();
  /** Ends all scripts. */
  isOver = false;
  isChecked = true;
  readonly #deliveries = new WeakMap<Uint8Array, (receiver: SimNode) => void>();

  constructor(world: SimWorld) {
    this.world = world;
  }

  get nowMs(): number {
    return this.world.kernel.nowUs / 1000;
  }

  get running(): SimNode[] {
    return [...this.hosts].filter(({ runState, live }) => runState === "running" && live);
  }

  run(script: Script<unknown>, afterMs = 0): void {
    this.world.after(afterMs * 1000, () => {
      const next = this.isOver ? null : script.next();
      if (next?.done === false) this.run(script, next.value);
    });
  }

  /** @returns whether the condition came true in time */
  *until(condition: () => boolean, withinMs: number): Script<boolean> {
    for (let ms = 0; ms < withinMs && !condition(); ms += pollMs) yield pollMs;
    return condition();
  }

  /** Calls `deliver` if and when a message gets through the network. Nothing is encoded, since other tests cover the codecs. */
  send(from: SimNode, to: Address, kind: string, deliver: (receiver: SimNode) => void): void {
    const bytes = new Uint8Array(64);
    this.#deliveries.set(bytes, deliver);
    from.sender.sendOnStream(to, kind, bytes, this.world.kernel.nowUs);
  }

  takes(node: SimNode, { bytes }: Packet): boolean {
    const deliver = this.#deliveries.get(bytes);
    if (!this.isOver) deliver?.(node);
    return deliver !== undefined;
  }

  report(detail: string): void {
    if (this.isChecked) this.world.report("fleet", null, detail);
  }
}

export function isReady(node: SimNode): boolean {
  return node.live && node.waits?.isReady === true && node.replica?.outdated === false;
}
