/** Collects the keys of catalog rows that may have changed and must be read again. Each maps to whether its row was inserted. */
import type { RowKind } from "./catalog-file.ts";

export class StaleRows {
  readonly keys = new Map<string, boolean>();
  readonly nodes = new Map<string, StaleNode>();

  get isEmpty(): boolean {
    return this.keys.size + this.nodes.size === 0;
  }

  add(table: string, [name = "", id = ""]: readonly string[], isNew = false): void {
    if (table === "catalog_keys") return addTo(this.keys, name, isNew);
    const node = this.#node(name);
    if (table === "catalog_nodes") node.hasRow = true;
    else addTo(table === "catalog_checks" ? node.checks : node.instances, id, isNew);
  }

  addAll({ keys, nodes }: StaleRows): void {
    for (const [key, isNew] of keys) addTo(this.keys, key, isNew);
    for (const [name, { hasRow, instances, checks }] of nodes) {
      const node = this.#node(name);
      node.hasRow ||= hasRow;
      for (const [id, isNew] of instances) addTo(node.instances, id, isNew);
      for (const [id, isNew] of checks) addTo(node.checks, id, isNew);
    }
  }

  *rows(): Generator<[kind: RowKind, name: string, id: string, isNew: boolean]> {
    for (const [key, isNew] of this.keys) yield ["key", key, "", isNew];
    for (const [name, { instances, checks }] of this.nodes) {
      for (const [id, isNew] of instances) yield ["instance", name, id, isNew];
      for (const [id, isNew] of checks) yield ["check", name, id, isNew];
    }
  }

  #node(name: string): StaleNode {
    const node = this.nodes.get(name) ?? { hasRow: false, instances: new Map(), checks: new Map() };
    this.nodes.set(name, node);
    return node;
  }
}

export interface StaleNode {
  /** Whether the node's own row is among them. */
  hasRow: boolean;
  readonly instances: Map<string, boolean>;
  readonly checks: Map<string, boolean>;
}

function addTo(rows: Map<string, boolean>, id: string, isNew: boolean): void {
  rows.set(id, isNew || rows.get(id) === true);
}
