/**
 * Applies a schema change that drops or converts columns to a live row. The caller may pass NULL for the other columns' values: a
 * digest is a sum over cells, so what stays the same cancels out. The result is that of `transferRow`.
 */
import type { Origin } from "./origin.ts";
import { addRow, hashCellOf, Row } from "./row.ts";
import { convertedValue, releaseRow, type SentValue, transferRow } from "./row-transfer.ts";
import { type ColumnSchema, idOf } from "./schema.ts";
import { StateSum } from "./state-hash.ts";
import type { TableRules } from "./table-rules.ts";
import { type Value, valuesEqual } from "./value.ts";

/** A data column that stays, by its positions in the old table and in the new one. */
interface KeptColumn {
  readonly before: number;
  readonly after: number;
}

export class ColumnChange {
  readonly kept: readonly KeptColumn[];
  /** Those of `kept` that get another affinity or default. */
  readonly converted: readonly KeptColumn[];
  /** The old positions of the other columns. */
  readonly dropped: readonly number[];
  readonly #from: TableRules;
  readonly #to: TableRules;
  readonly #sent: SentValue;

  /** @param to has the same key, and merges the remaining columns alike */
  constructor(from: TableRules, to: TableRules, sent: SentValue) {
    this.#from = from;
    this.#to = to;
    this.#sent = sent;
    const positions = from.dataColumns.map((column) => to.position(idOf(column)));
    this.kept = positions.flatMap((after, before) =>
      after === undefined ? [] : { before, after },
    );
    this.converted = this.kept.filter(
      ({ before, after }) =>
        from.dataColumns[before]?.affinity !== to.dataColumns[after]?.affinity ||
        !valuesEqual(from.defaults[before] as Value, to.defaults[after] as Value),
    );
    this.dropped = from.allColumns.filter((i) => positions[i] === undefined);
  }

  /**
   * The row in the new table. It takes the place of `row` in the digest and in the reference counts.
   * @param row is not modified. If it has several generations, it needs all its values.
   */
  apply(row: Row, sum: StateSum): Row {
    const next = new Row(this.#to, row.keyText, row.key);
    if (this.#isPlain(row)) {
      this.#changePlain(row, next, sum);
      return next;
    }
    transferRow(this.#from, row, this.#to, next, sum, this.#sent);
    const former = new StateSum();
    addRow(this.#from, row, former);
    sum.removeSum(former);
    releaseRow(row);
    return next;
  }

  /** Whether the row has one slot (inserter), each cell has a single origin (writing version), and some written cell is kept. */
  #isPlain({ slots, sentinel, counters, origins }: Row): boolean {
    if (slots !== null || sentinel !== null || this.#to.joined.length > 0) return false;
    if (counters?.some((counter) => counter !== null) === true) return false;
    return this.kept.some(({ before }) => origins[before] !== null);
  }

  /** Hashes only the cells that change. */
  #changePlain(row: Row, next: Row, sum: StateSum): void {
    const [from, to] = [this.#from, this.#to];
    next.inserter = row.inserter;
    next.causalLength = row.causalLength;
    next.values = to.defaults.slice();
    next.origins = to.noOrigins.slice();
    for (const { before, after } of this.kept) {
      const origin = row.origins[before] as Origin | null;
      next.origins[after] = origin;
      if (origin !== null) next.values[after] = row.values[before] as Value;
    }
    for (const i of this.dropped) {
      const origin = row.origins[i] as Origin | null;
      if (origin === null) continue;
      sum.remove(hashOfCell(from, row, i, origin));
      origin.release();
    }
    for (const { before, after } of this.converted) {
      const origin = row.origins[before] as Origin | null;
      if (origin === null) continue;
      const [old, column] = [from.dataColumns[before], to.dataColumns[after]] as [
        ColumnSchema,
        ColumnSchema,
      ];
      const written = () => this.#sent(origin, row.keyText, idOf(column));
      next.values[after] = convertedValue(
        row.values[before] as Value,
        old.affinity,
        column.affinity,
        written,
      );
      sum.remove(hashOfCell(from, row, before, origin));
      sum.add(hashOfCell(to, next, after, origin));
    }
  }
}

function hashOfCell(rules: TableRules, row: Row, i: number, origin: Origin) {
  const seed = rules.columnSeeds[i] as number;
  return hashCellOf(row.seedA, row.seedB, seed, row.values[i] as Value, origin);
}
