/**
 * Checks the nodes' SQLite files as a user would read them:
 * - Nodes with equal schemas and versions have equal tables and conflicts, down to each value's storage class and
 *   including generated columns.
 * - A restart on an intact disk leaves the tables unchanged.
 * - SQLite finds no damage in the file.
 */
import type { SimNode } from "../host/node.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import { type FileLook, takesSql } from "../store/store-factory.ts";
import type { Check, CheckContext } from "../host/check.ts";
import { sortedHoldings } from "./sorted-holdings.ts";

interface Seen {
  readonly node: number;
  readonly look: FileLook;
}

export class EqualTables implements Check {
  readonly #context: CheckContext;
  /** For each node that is down, its tables at the time it stopped. */
  readonly #before = new Map<number, { schema: string; look: FileLook }>();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  dying(node: SimNode, fate: DiskFate | "left"): void {
    const look = fate === "kept" || fate === "left" ? this.#readFile(node) : null;
    if (look === null) this.#before.delete(node.n);
    else this.#before.set(node.n, { schema: node.schema.join("\0"), look });
  }

  booted(node: SimNode): void {
    const before = this.#before.get(node.n);
    this.#before.delete(node.n);
    // Changed schema files may add columns and release quarantined versions.
    if (before === undefined || before.schema !== node.schema.join("\0")) return;
    const look = this.#readFile(node);
    const difference = look === null ? null : firstDifference(before.look, look);
    if (difference !== null) {
      this.#context.report(
        "equal-tables",
        node.n,
        `started again with other tables: ${difference}`,
      );
    }
  }

  /** Compares one pair of nodes that should be equal right now, if there is one. */
  sample(): void {
    const seen = new Map<string, SimNode>();
    for (const node of this.#context.nodes) {
      if (!isComparable(node)) continue;
      const state = stateOf(node);
      const twin = seen.get(state);
      seen.set(state, node);
      if (twin === undefined) continue;
      this.#compare(this.#observe(twin), this.#observe(node));
      return;
    }
  }

  atEnd(): void {
    const first = new Map<string, Seen>();
    for (const node of this.#context.nodes) {
      if (!isComparable(node)) continue;
      const state = stateOf(node);
      const own = this.#observe(node);
      if (own?.look.damage.length) {
        this.#context.report("equal-tables", node.n, `SQLite finds ${own.look.damage.join("; ")}`);
      }
      const other = first.get(state);
      if (other === undefined && own !== null) first.set(state, own);
      else this.#compare(other ?? null, own);
    }
  }

  #compare(one: Seen | null, other: Seen | null): void {
    if (one === null || other === null || this.#context.rotted) return;
    const difference = firstDifference(one.look, other.look);
    if (difference === null) return;
    this.#context.report(
      "equal-tables",
      other.node,
      `holds the same versions as node ${one.node} and shows other tables: ${difference}`,
    );
  }

  #observe(node: SimNode): Seen | null {
    const look = this.#readFile(node);
    return look === null ? null : { node: node.n, look };
  }

  #readFile(node: SimNode): FileLook | null {
    const { store } = node;
    if (store === null || !takesSql(store)) return null;
    try {
      return store.look();
    } catch (error) {
      this.#context.report("equal-tables", node.n, `cannot be read: ${(error as Error).message}`);
      return null;
    }
  }
}

/**
 * Nodes with quarantined versions are not comparable: a late joiner may lack rows that those versions overwrote, while
 * another node still shows them.
 */
function isComparable({ live, store }: SimNode): boolean {
  return live && store !== null && !(store.quarantined > 0);
}

/** A key that is equal for two nodes whose tables must be equal. */
function stateOf({ store, schema }: SimNode): string {
  return JSON.stringify([schema, sortedHoldings(store?.holdings() ?? [])]);
}

/** Describes the first difference between two files; null if there is none. */
export function firstDifference(one: FileLook, other: FileLook): string | null {
  for (const part of ["tables", "searches"] as const) {
    for (const [table, rows] of one[part]) {
      const difference = firstUnequal(rows, other[part].get(table) ?? []);
      if (difference !== null) return `${table}: ${difference}`;
    }
  }
  const difference = firstUnequal(one.conflicts, other.conflicts);
  return difference === null ? null : `patina_conflicts: ${difference}`;
}

function firstUnequal(one: readonly string[], other: readonly string[]): string | null {
  const at = one.findIndex((row, i) => row !== other[i]);
  const from = at >= 0 ? at : one.length;
  if (from === one.length && one.length === other.length) return null;
  return `${one[from] ?? "nothing"} there, ${other[from] ?? "nothing"} here`;
}
