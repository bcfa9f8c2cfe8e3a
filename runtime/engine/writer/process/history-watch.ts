/**
 * Tracks what kind of data the database holds (its `History`), which decides whether the node may give up its cluster for another
 * (LN07). This is unrelated to the history of writes. A row counts from its arrival: even a quarantined or staged one would be
 * applied in the other cluster, and overwrite keys.
 */
import { type History, historyWith } from "../../../../core/lineage/greeting.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import { outlineChanges } from "../../../../core/wire/changes.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";

/** A node describes itself in these tables without being asked, and only under its own name. */
const selfDescribing = new Set(["catalog_nodes", "catalog_instances", "catalog_checks"]);

export class HistoryWatch {
  readonly #store: SqliteStore;
  #hasRows: boolean;
  #reported: History = "none";

  constructor(store: SqliteStore) {
    this.#store = store;
    // Versions that have waited since the last run are not read again.
    this.#hasRows =
      store.waitingVersions().length > 0 ||
      store.gate.staged().length > 0 ||
      Iterator.from(store.engine.actors.logs).some(({ partials }) => partials.size > 0);
  }

  get history(): History {
    this.#hasRows ||= this.#showsRows();
    return historyWith(this.#hasRows, this.#store.engine.numbers.ranges);
  }

  /** Call before the chunks of peers are stored. */
  arrived(chunks: readonly Chunk[]): void {
    this.#hasRows ||= chunks.some(writesRows);
  }

  /** The history, if it has grown since the last call. */
  take(): History | null {
    if (this.#reported === "exclusive") return null;
    const { history } = this;
    return history === "none" || history === this.#reported ? null : (this.#reported = history);
  }

  #showsRows(): boolean {
    const { plans, purges } = this.#store.engine;
    if (purges.collection.era > 0) return true;
    for (const { schema, sum, dead } of plans.values())
      if (sum.rows + dead > 0 && !selfDescribing.has(schema.name)) return true;
    return false;
  }
}

function writesRows(chunk: Chunk): boolean {
  try {
    return outlineChanges(chunk.payload, chunk).some(({ table }) => !selfDescribing.has(table));
  } catch (error) {
    // The store rejects such a chunk.
    if (error instanceof WireError) return false;
    throw error;
  }
}
