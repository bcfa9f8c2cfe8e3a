/** The rows and tombstones of one table in memory, and their contribution to the state hash. */
import { countBefore } from "../../core/base/bisect.ts";
import { idOf } from "../../core/crdt/schema.ts";
import { Row } from "../../core/crdt/row.ts";
import { generationsOf, setSlots } from "../../core/crdt/slots.ts";
import { StateSum } from "../../core/crdt/state-hash.ts";
import type { TableRules } from "../../core/crdt/table-rules.ts";
import type { Value } from "../../core/crdt/value.ts";

export class MemoryTable {
  readonly rules: TableRules;
  readonly sum = new StateSum();
  readonly #rows = new Map<string, Row>();
  /** All rows in key order, cached; null after a row is added or dropped. */
  #sorted: Row[] | null = null;

  constructor(rules: TableRules) {
    this.rules = rules;
  }

  find(keyText: string): Row | undefined {
    return this.#rows.get(keyText);
  }

  findOrAdd(keyText: string, key: readonly Value[]): Row {
    const held = this.#rows.get(keyText);
    if (held !== undefined) return held;
    const row = new Row(this.rules, keyText, key);
    this.#rows.set(keyText, row);
    this.#sorted = null;
    return row;
  }

  /** Removes a row without leaving a tombstone. */
  drop(keyText: string): void {
    this.#rows.delete(keyText);
    this.#sorted = null;
  }

  /** Rows with keys in [from, to), tombstones included, in key order; `to` empty: to the end. */
  range(from: string, to: string): readonly Row[] {
    this.#sorted ??= [...this.#rows.values()].sort((a, b) => (a.keyText < b.keyText ? -1 : 1));
    const sorted = this.#sorted;
    const first = from === "" ? 0 : firstAtOrAfter(sorted, from);
    const end = to === "" ? sorted.length : firstAtOrAfter(sorted, to);
    return first === 0 && end === sorted.length ? sorted : sorted.slice(first, end);
  }

  /** Moves the rows to a table with new rules, which must include all current columns. */
  withRules(rules: TableRules): MemoryTable {
    const next = new MemoryTable(rules);
    const from = next.rules.dataColumns.map((column) => this.rules.position(idOf(column)));
    for (const row of this.#rows.values()) {
      for (const generation of generationsOf(row)) {
        const { values, origins, counters } = generation;
        generation.values = from.map((i, to) =>
          i === undefined ? (next.rules.defaults[to] as Value) : (values[i] as Value),
        );
        generation.origins = from.map((i) => (i === undefined ? null : (origins[i] ?? null)));
        generation.counters =
          next.rules.hasCounters || counters !== null
            ? from.map((i) => (i === undefined ? null : (counters?.[i] ?? null)))
            : null;
      }
      if (row.slots !== null) setSlots(rules, row, row.slots);
      next.#rows.set(row.keyText, row);
    }
    next.sum.addSum(this.sum);
    return next;
  }
}

function firstAtOrAfter(sorted: readonly Row[], keyText: string): number {
  return countBefore(sorted, (row) => row.keyText < keyText);
}
