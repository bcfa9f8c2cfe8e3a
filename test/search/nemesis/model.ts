/**
 * What the cluster must hold, from acknowledged writes and schema changes alone. It shares no code with the store. It
 * needs no merge rules either, because a node writes a row only if it has the last write to that row.
 */
import type { Table, Value } from "./tables.ts";

/** By the id of the column. Values of dropped columns stay, for an undo. */
export type Cells = Record<string, Value>;

/** The rows of a table in one place: everywhere, in a region or on a node. */
export interface Rows {
  readonly live: Map<number, Cells>;
  /** Deleted rows, whose keys may be used again. */
  readonly dead: Set<number>;
}

export interface Contents {
  tables: readonly Table[];
  /** By the id of the table, and then by place. Rows of dropped tables stay, for an undo. */
  readonly rows: Map<number, Map<string, Rows>>;
}

export class Model {
  contents: Contents = { tables: [], rows: new Map() };
  readonly #regions: readonly string[];
  /** The nodes that have the last write to a row. No entry: all of them. */
  readonly #informed = new Map<number, readonly number[]>();
  #last = 0;
  #lastValue = 1_000_000;

  /** @param regions of each node */
  constructor(regions: readonly string[]) {
    this.#regions = regions;
  }

  /** A new number for a table, column or row. */
  next(): number {
    return ++this.#last;
  }

  /** A value above all earlier ones, and above any sum of a counter. */
  nextValue(): number {
    return (this.#lastValue += 1000);
  }

  placesOf({ id }: Table, contents = this.contents): Map<string, Rows> {
    return contents.rows.getOrInsert(id, new Map());
  }

  /** The rows that a node must show. */
  rowsOf(table: Table, node: number, contents = this.contents): Rows {
    const place = { shared: "", regional: `${this.#regions[node]}`, local: `${node}` }[table.scope];
    return this.placesOf(table, contents).getOrInsert(place, { live: new Map(), dead: new Set() });
  }

  allCells(table: Table): Cells[] {
    return [...this.placesOf(table).values()].flatMap(({ live }) => [...live.values()]);
  }

  mayWrite(node: number, row: number): boolean {
    return this.#informed.get(row)?.includes(node) ?? true;
  }

  claim(node: number, rows: readonly number[]): void {
    for (const row of rows) this.#informed.set(row, [node]);
  }

  /** These nodes have each other's writes. */
  met(nodes: readonly number[]): void {
    if (nodes.length === this.#regions.length) this.#informed.clear();
    for (const [row, informed] of this.#informed) {
      if (informed.some((node) => nodes.includes(node))) this.#informed.set(row, nodes);
    }
  }

  /** A node has a new database: its local tables are empty, or those that `from` had in a backup. */
  replaceLocal(
    node: number,
    backup?: { readonly contents: Contents; readonly from: number },
  ): void {
    for (const table of this.contents.tables.filter(({ scope }) => scope === "local")) {
      this.placesOf(table).delete(`${node}`);
      if (backup === undefined) continue;
      const rows = this.rowsOf(table, backup.from, backup.contents);
      this.placesOf(table).set(`${node}`, structuredClone(rows));
    }
  }
}
