/** An index of the catalog for DNS. It finds nodes by name in any letter case, and nodes and instances by IP address. */
import { maxNameLength } from "../../engine/catalog/dns-names.ts";
import type { NodeRecord } from "../../engine/catalog/records.ts";
import type { CatalogState } from "../../engine/catalog/state/catalog-state.ts";
import { InstanceAddresses } from "./instance-addresses.ts";
import { addressData, hexOf } from "./packets.ts";

export interface Named {
  readonly kind: "node" | "service";
  readonly name: string;
}

export class NameIndex {
  readonly #state: CatalogState;
  /** The nodes by lower-case name. Built on first use, as `#owners` is. */
  #nodes: Map<string, NodeRecord> | null = null;
  /** The parent domains of dotted node names: `b.c` and `c` for `a.b.c`. Built with `#nodes`. */
  readonly #parents = new Set<string>();
  /** The names of nodes, by address in hex. */
  #owners: Map<string, string> | null = null;
  readonly #instances: InstanceAddresses;
  readonly #unsubscribe: () => void;

  constructor(state: CatalogState) {
    this.#state = state;
    this.#instances = new InstanceAddresses(state);
    this.#unsubscribe = state.onChange(({ nodes }) => {
      if (nodes.size > 0) this.#nodes = this.#owners = null;
    });
  }

  close(): void {
    this.#unsubscribe();
    this.#instances.discard();
  }

  /** Finds a node by its lower-case name. Returns "parent" if there is none, but the name is a parent domain of a node's name. */
  node(name: string): NodeRecord | "parent" | undefined {
    if (this.#nodes === null) {
      this.#nodes = new Map();
      this.#parents.clear();
      for (const { record } of this.#state.nodes.values()) {
        if (record === null) continue;
        const key = record.name.toLowerCase();
        const rival = this.#nodes.get(key);
        if (rival === undefined || precedes(record, rival)) this.#nodes.set(key, record);
        if (key.length > maxNameLength) continue;
        for (const { index } of key.matchAll(/\./g)) this.#parents.add(key.slice(index + 1));
      }
    }
    return this.#nodes.get(name) ?? (this.#parents.has(name) ? "parent" : undefined);
  }

  /** A node that has this address, else a service with an instance that has it. @throws StillReading */
  ownerOf(hex: string): Named | undefined {
    if (this.#owners === null) {
      this.#owners = new Map();
      for (const [name, { record }] of this.#state.nodes) {
        const address = addressData(record?.address ?? "", 0);
        if (address !== null && !this.#owners.has(hexOf(address)))
          this.#owners.set(hexOf(address), name);
      }
    }
    const node = this.#owners.get(hex);
    if (node !== undefined) return { kind: "node", name: node };
    const service = this.#instances.serviceAt(hex);
    return service === undefined ? undefined : { kind: "service", name: service };
  }
}

/** Of names that differ only in letter case, every node answers with the same one, and a Patina node's comes first. */
function precedes(a: NodeRecord, b: NodeRecord): boolean {
  return (a.member === null) === (b.member === null) ? a.name < b.name : a.member !== null;
}
