/** Maps simulated nodes to network addresses and back. Node 7 begins at `n7`, but nodes may move, and may share an address. */
import { assert } from "../../core/base/assert.ts";
import { type Address, address, type NodeId } from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { SimNode } from "../host/node.ts";

export class Addresses {
  /** Addresses for the next nodes that are added, in place of new ones. */
  readonly reused: Address[] = [];
  readonly #nodes: readonly SimNode[];
  readonly #addresses: Address[] = [];
  /** The nodes at each address that more than one node uses. */
  readonly #sharers = new Map<Address, SimNode[]>();
  /** The last node that has moved to each address. */
  readonly #movedTo = new Map<Address, number>();
  readonly #rng: Rng;

  /** @param rng chooses among the nodes that share an address */
  constructor(nodes: readonly SimNode[], rng: Rng) {
    this.#nodes = nodes;
    this.#rng = rng;
  }

  /** Call for each new node, in order. @param isShared whether another node has its address too */
  add(node: SimNode, isShared: boolean): void {
    if (isShared) {
      const first = this.#nodes[this.numberOf(node.address)] as SimNode;
      this.#sharers.set(node.address, [...(this.#sharers.get(node.address) ?? [first]), node]);
    }
    this.#addresses.push(node.address);
    const reused = this.reused.pop();
    if (reused !== undefined) this.move(node, reused);
  }

  /** Gives a node that is down another address, which no running node has. */
  move(node: SimNode, at: Address): void {
    assert(!node.up, "only a node that is down changes its address");
    node.address = this.#addresses[node.n] = at;
    this.#movedTo.set(at, node.n);
  }

  numberOf(at: Address): number {
    const n = (this.#movedTo.size > 0 ? this.#movedTo.get(at) : undefined) ?? numberIn(at);
    return this.#addresses[n] === at ? n : -1;
  }

  addressOf(n: number): Address {
    return this.#addresses[n] ?? address(`n${n}`);
  }

  receiverOf(at: Address, from: SimNode): number {
    const n = this.numberOf(at);
    if (this.#sharers.size === 0) return n;
    const up = this.#sharers.get(at)?.filter((node) => node !== from && node.up);
    if (up === undefined || up.length === 0) return n;
    return (up[this.#rng.below(up.length)] as SimNode).n;
  }

  /** The number of the node with this id, among the nodes that share an address. */
  numberByNodeId(at: Address, nodeId: NodeId): number {
    const sharers = this.#sharers.get(at);
    return sharers?.find((node) => node.nodeId === nodeId)?.n ?? this.numberOf(at);
  }
}

/** Parses the number in an address such as `n123`; −1 if there is none. */
function numberIn(at: Address): number {
  let n = 0;
  for (let i = 1; i < at.length; i++) {
    const digit = at.charCodeAt(i) - 48;
    if (digit < 0 || digit > 9) return -1;
    n = n * 10 + digit;
  }
  return at.length > 1 ? n : -1;
}
