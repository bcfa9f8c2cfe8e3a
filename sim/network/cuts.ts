/**
 * Tracks which links the active faults cut or degrade. Two nodes are apart if any partition separates them. Partitions
 * are stored as groups, because ten thousand nodes have too many pairs.
 */
import { assert } from "../../core/base/assert.ts";
import type { Rng } from "../../core/base/rng.ts";
import { pairOf } from "./links.ts";

interface Partition {
  readonly id: number;
  /** The group of each node; −1 for nodes that keep all links, as do nodes that join later. */
  readonly groupOf: Int16Array;
  readonly oneway: boolean;
}

export interface LinkFault {
  readonly loss: number;
  readonly cut: boolean;
  /** The link's delay, unless the network's own or that of another fault is longer. */
  readonly delayUs: ((rng: Rng) => number) | null;
  /** The median of `delayUs`, on which the sender bases its round-trip estimate. */
  readonly typicalUs?: number | undefined;
}

export type CutReason = "partition" | "cut";

export class Cuts {
  /** Whether any network fault is active. If not, callers skip all other lookups. */
  active = false;
  #partitions: Partition[] = [];
  readonly #links = new Map<number, { id: number; fault: LinkFault }[]>();

  /** Nodes in different groups cannot reach one another; with `oneway` only the first group cannot reach the others. */
  partition(id: number, groups: readonly (readonly number[])[], oneway: boolean): void {
    let highest = -1;
    for (const group of groups) for (const node of group) if (node > highest) highest = node;
    const groupOf = new Int16Array(highest + 1).fill(-1);
    groups.forEach((group, index) => {
      for (const node of group) {
        assert(groupOf[node] === -1, "a node is in one group of a partition");
        groupOf[node] = index;
      }
    });
    this.#partitions.push({ id, groupOf, oneway });
    this.active = true;
  }

  link(id: number, from: number, to: number, fault: LinkFault): void {
    const key = pairOf(from, to);
    const faults = this.#links.get(key);
    if (faults === undefined) this.#links.set(key, [{ id, fault }]);
    else faults.push({ id, fault });
    this.active = true;
  }

  /** Ends one fault; true if it was in force. */
  lift(id: number): boolean {
    const before = this.#partitions.length;
    this.#partitions = this.#partitions.filter((partition) => partition.id !== id);
    let found = this.#partitions.length < before;
    for (const [key, faults] of this.#links) {
      const kept = faults.filter((entry) => entry.id !== id);
      if (kept.length === faults.length) continue;
      found = true;
      if (kept.length === 0) this.#links.delete(key);
      else this.#links.set(key, kept);
    }
    this.active = this.#partitions.length > 0 || this.#links.size > 0;
    return found;
  }

  /** Asserts that no fault is active, as at the end of a run. */
  assertNone(): void {
    assert(!this.active, "every cut was lifted");
  }

  /** Why traffic from `from` to `to` is blocked right now; null if it is not. */
  between(from: number, to: number): CutReason | null {
    for (const { groupOf, oneway } of this.#partitions) {
      if (from >= groupOf.length || to >= groupOf.length) continue;
      const a = groupOf[from] as number;
      const b = groupOf[to] as number;
      if (a >= 0 && b >= 0 && a !== b && (!oneway || a === 0)) return "partition";
    }
    const faults = this.#links.get(pairOf(from, to));
    if (faults !== undefined) for (const { fault } of faults) if (fault.cut) return "cut";
    return null;
  }

  /** Whether a fault cuts or degrades the link between the two nodes, in either direction. */
  apart(a: number, b: number): boolean {
    if (!this.active) return false;
    if (this.#links.has(pairOf(a, b)) || this.#links.has(pairOf(b, a))) return true;
    return this.between(a, b) !== null || this.between(b, a) !== null;
  }

  /** The chance of loss that link faults add to the network's own. */
  loss(from: number, to: number): number {
    const faults = this.#links.get(pairOf(from, to));
    if (faults === undefined) return 0;
    let passes = 1;
    for (const { fault } of faults) passes *= 1 - fault.loss;
    return 1 - passes;
  }

  /** The longest median of the delays that link faults impose; 0 if there are none. */
  typicalUs(from: number, to: number): number {
    const faults = this.#links.get(pairOf(from, to));
    return faults?.reduce((us, { fault }) => Math.max(us, fault.typicalUs ?? 0), 0) ?? 0;
  }

  /** The longest of the delays that link faults impose on one message; 0 if there are none. */
  delayUs(from: number, to: number, rng: Rng): number {
    const faults = this.#links.get(pairOf(from, to));
    return faults?.reduce((us, { fault }) => Math.max(us, fault.delayUs?.(rng) ?? 0), 0) ?? 0;
  }
}
