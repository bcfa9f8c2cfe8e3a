/**
 * Tracks the nodes that are refused because their release is too old (SW44). Release 0.5.0 passes the handshake, and is recognized
 * only by its membership identity. That process's later handshakes are refused, so that it logs the reason too.
 */
import type { Address } from "../../../../../core/base/ids.ts";

/** How long a refusal is reported. Such a node dials again well within this time. */
const reportedMs = 300_000;
/** Overflow policy: the node that was refused longest ago is discarded, and recognized anew if it returns. */
const maxNodes = 4096;

export const tooOldRemedy =
  "stop it, and start this node's release on its files, which keeps its data; or upgrade it to 0.6.0 first";

interface OldNode {
  /** Null for a release before 0.4.0, which does not get far enough to say it. */
  readonly name: string | null;
  /** The random id that the peer's process chose at its start. */
  readonly instance: string;
  readonly atMs: number;
}

export class OldNodes {
  readonly #nodes = new Map<Address, OldNode>();

  /** Describes each recently refused node by its name and address. */
  list(nowMs: number): string[] {
    return [...this.#nodes].flatMap(([address, { name, atMs }]) =>
      nowMs - atMs < reportedMs ? described(address, name) : [],
    );
  }

  /** @returns the reason for the refusal */
  refuse(nowMs: number, address: Address, instance: string, name: string | null): string {
    this.#nodes.delete(address);
    this.#nodes.set(address, { name, instance, atMs: nowMs });
    const [oldest = address] = this.#nodes.keys();
    if (this.#nodes.size > maxNodes) this.#nodes.delete(oldest);
    return `${described(address, name)} runs release 0.5.0 or earlier; ${tooOldRemedy}`;
  }

  /** Why a handshake is refused; null if it is not. Another process at the address may have been upgraded. */
  refusal(nowMs: number, address: Address, instance: string, hasGreeting: boolean): string | null {
    if (!hasGreeting) return this.refuse(nowMs, address, instance, null);
    const known = this.#nodes.get(address);
    if (known?.instance === instance) return this.refuse(nowMs, address, instance, known.name);
    this.#nodes.delete(address);
    return null;
  }
}

function described(address: Address, name: string | null): string {
  return name === null ? `the node at ${address}` : `node ${name} at ${address}`;
}
