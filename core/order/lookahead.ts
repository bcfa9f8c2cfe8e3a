/** Looks up the rows that many small versions update in one go, which costs a fraction of a lookup for each. */
import type { TableRules } from "../crdt/table-rules.ts";
import type { Chunk } from "../node/store.ts";
import { outlineChanges, type RowChange } from "../wire/changes.ts";
import { WireError } from "../wire/wire-error.ts";
import { isPartial, withoutRow } from "./births.ts";
import type { TableView } from "./port.ts";

export class Lookahead {
  readonly #decoded = new Map<Chunk, RowChange[]>();
  /** The updates whose row the store has. Merges only raise causal lengths, so that stays true. */
  readonly #withRow = new Set<RowChange>();

  constructor(tables: TableView, chunks: readonly Chunk[]) {
    try {
      const updates: RowChange[] = [];
      for (const chunk of chunks) {
        const changes = outlineChanges(chunk.payload, chunk);
        this.#decoded.set(chunk, changes);
        for (const change of changes) {
          const rules = tables.rulesOf(change.table);
          if (rules !== undefined && isPartial(rules, change)) updates.push(change);
        }
      }
      for (const [table, changes] of Map.groupBy(updates, (change) => change.table)) {
        const missing = new Set(withoutRow(tables, tables.rulesOf(table) as TableRules, changes));
        for (const change of changes) if (!missing.has(change)) this.#withRow.add(change);
      }
    } catch (error) {
      // The damaged version is rejected later, when it is merged.
      if (!(error instanceof WireError)) throw error;
    }
  }

  changesOf(chunk: Chunk): RowChange[] | undefined {
    return this.#decoded.get(chunk);
  }

  hasRow(change: RowChange): boolean {
    return this.#withRow.has(change);
  }
}
