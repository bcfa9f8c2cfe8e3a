/**
 * Collects the values that a transaction's updates have replaced in columns with a custom merge policy. The commit merges all of
 * them (CR32), so they follow their row when its key changes, and are dropped only when it is deleted.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowKey } from "../clocks/clock-index.ts";

export type Replaced = readonly [column: number, value: Value];

/** For the rows of one table. Call its methods in the order of the changes. */
export class ReplacedValues {
  /** Null for a key that its row has left: SQLite may still report the other columns of that update under it. */
  readonly #byKey = new Map<RowKey, Replaced[] | null>();

  of(key: RowKey): readonly Replaced[] | null {
    return this.#byKey.get(key) ?? null;
  }

  inserted(key: RowKey): void {
    if (this.#byKey.get(key) === null) this.#byKey.delete(key);
  }

  updated(key: RowKey, old: readonly Replaced[]): void {
    if (!this.#byKey.has(key)) this.#byKey.set(key, []);
    this.#byKey.get(key)?.push(...old);
  }

  moved(from: RowKey, to: RowKey): void {
    const values = this.#byKey.get(from) ?? [];
    this.deleted(from);
    this.#byKey.set(to, values);
  }

  deleted(key: RowKey): void {
    this.#byKey.set(key, null);
  }
}
