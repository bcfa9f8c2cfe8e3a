/** Finds nodes by name in any letter case, and nodes and instances by IP address. It follows the catalog's changes. */
import { maxNameLength } from "../../engine/catalog/dns-names.ts";
import type { NodeRecord } from "../../engine/catalog/records.ts";
import type { CatalogState } from "../../engine/catalog/state/catalog-state.ts";
import { addressData, hexOf } from "./packets.ts";

export interface Named {
  readonly kind: "node" | "service";
  readonly name: string;
}

export class NameIndex {
  readonly #state: CatalogState;
  /** By lower-case name. Built when it is asked for, like the next. */
  #nodes: Map<string, NodeRecord> | null = null;
  /** What follows a dot in a node's name. Built with `#nodes`. */
  readonly #parents = new Set<string>();
  /** By address in hex, then by the key of the row that has it. */
  #owners: Map<string, Map<string, Named>> | null = null;
  readonly #addressOf = new Map<string, string>();
  readonly close: () => void;

  constructor(state: CatalogState) {
    this.#state = state;
    this.close = state.onChange(({ nodes, instances }) => {
      if (nodes.size > 0) this.#nodes = null;
      if (this.#owners === null) return;
      for (const node of nodes) this.#index(this.#owners, node, "");
      for (const [node, ids] of instances)
        for (const id of ids) this.#index(this.#owners, node, id);
    });
  }

  /** "parent" if only longer names of nodes end in this one. */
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

  /** A node that has this address, else a service with an instance that has it. */
  ownerOf(hex: string): Named | undefined {
    if (this.#owners === null) {
      this.#owners = new Map();
      for (const { name, instances } of this.#state.nodes.values()) {
        for (const id of ["", ...instances.keys()]) this.#index(this.#owners, name, id);
      }
    }
    const owners = [...(this.#owners.get(hex)?.values() ?? [])];
    return owners.find(({ kind }) => kind === "node") ?? owners[0];
  }

  /** @param id "" for the node itself */
  #index(owners: Map<string, Map<string, Named>>, node: string, id: string): void {
    const key = JSON.stringify([node, id]);
    const before = this.#addressOf.get(key) ?? "";
    owners.get(before)?.delete(key);
    if (owners.get(before)?.size === 0) owners.delete(before);
    this.#addressOf.delete(key);
    const entry = this.#state.nodes.get(node);
    const instance = entry?.instances.get(id);
    const address = addressData((id === "" ? entry?.record : instance)?.address ?? "", 0);
    if (address === null) return;
    const hex = hexOf(address);
    const named: Named =
      instance === undefined
        ? { kind: "node", name: node }
        : { kind: "service", name: instance.service };
    owners.set(hex, (owners.get(hex) ?? new Map<string, Named>()).set(key, named));
    this.#addressOf.set(key, hex);
  }
}

/** Of names that differ only in letter case, every node answers with the same one, and a Patina node's comes first. */
function precedes(a: NodeRecord, b: NodeRecord): boolean {
  return (a.member === null) === (b.member === null) ? a.name < b.name : a.member !== null;
}
