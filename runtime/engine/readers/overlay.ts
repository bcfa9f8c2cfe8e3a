/** Defines the overlay: rows of the service catalog that queries must see although the writer process has not stored them yet. */
import type { Value } from "../../../core/crdt/value.ts";

export interface OverlaidTable {
  /** In lower case. */
  readonly name: string;
  readonly keyColumns: readonly string[];
  /** The keys of the stored rows to leave out. */
  readonly hidden: readonly (readonly Value[])[];
  /** The rows to add. All have the same columns, and their keys are among the hidden ones. */
  readonly rows: readonly Readonly<Record<string, Value>>[];
  /**
   * All columns of the table, if each of `rows` replaces a stored row that has the same indexed values. That depends on
   * the snapshot, so each connection sets it for itself (`overlay-tables.ts`).
   */
  readonly inPlace?: readonly InPlaceColumn[];
}

export interface InPlaceColumn {
  readonly name: string;
  readonly isIndexed: boolean;
}

export interface Overlay {
  readonly tables: readonly OverlaidTable[];
  /** By name: the CREATE VIEW statements that replace stored ones which would be slow over these tables. */
  readonly views: ReadonlyMap<string, string>;
}

/** The overlay of one process. Nearly always there is none. */
export class CurrentOverlay {
  value: Overlay | null = null;
  readonly #listeners = new Set<(overlay: Overlay | null) => void>();

  set(overlay: Overlay | null): void {
    if (overlay === this.value) return;
    this.value = overlay;
    for (const listener of this.#listeners) listener(overlay);
  }

  /** Also reports the present overlay, if there is one. Returns a function that unsubscribes. */
  follow(listener: (overlay: Overlay | null) => void): () => void {
    if (this.value !== null) listener(this.value);
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
