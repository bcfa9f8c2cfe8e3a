/** Runs `core/lineage` on every host: a message gets through only if its two ends admit each other. */
import { Lineage, type LineageHost, type SavedLineage } from "../../core/lineage/lineage.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import { isReady } from "./fleet.ts";

interface Process {
  readonly lineage: Lineage;
  readonly connected: Set<Process>;
}

export class Handshakes implements Check {
  readonly #saved = new Map<SimNode, SavedLineage | undefined>();
  readonly #processes = new Map<SimNode, Process>();

  booted(node: SimNode): void {
    this.#processes.delete(node);
  }

  adopting(node: SimNode, source: SimNode): void {
    this.#saved.set(node, this.#saved.get(source));
  }

  isInCluster(node: SimNode): boolean {
    return this.#processOf(node).lineage.isInCluster;
  }

  admits(from: SimNode, to: SimNode): boolean {
    const [a, b] = [this.#processOf(from), this.#processOf(to)];
    if (a.connected.has(b) && b.connected.has(a)) return true;
    const isAdmitted =
      b.lineage.admit(from.address, a.lineage.greeting(to.address)) &&
      a.lineage.admit(to.address, b.lineage.greeting(from.address));
    if (!isAdmitted) return false;
    a.connected.add(b);
    b.connected.add(a);
    return true;
  }

  #processOf(node: SimNode): Process {
    const own = this.#processes.get(node) ?? this.#start(node);
    this.#processes.set(node, own);
    if (isReady(node)) own.lineage.ready();
    return own;
  }

  #start(node: SimNode): Process {
    const { address: self, nodeId, seeds, formerMembers: former, replica } = node;
    const connected = new Set<Process>();
    const authors = () => replica?.ledger.holdings().map(({ actor }) => actor) ?? [];
    const host: LineageHost = {
      self,
      nodeId,
      former,
      authors,
      bootstrap: seeds,
      mergeWith: [],
      seeds: () => seeds,
      knows: (address) => node.replica?.membership.memberOf(address) !== undefined,
      history: () => (authors().length === 0 ? "none" : "exclusive"),
      save: (saved) => {
        if (this.#saved.get(node)?.stage === "new") connected.clear();
        this.#saved.set(node, saved);
      },
    };
    return { lineage: new Lineage(host, this.#saved.get(node) ?? null), connected };
  }
}
