/**
 * Collects row clocks (merge metadata) in order to write them sorted by rowid. Rows arrive in the order of their primary keys, so
 * with random keys each clock would otherwise be written to a different page.
 */
import type { ClockCell } from "./clock-cell.ts";

export class PlacedClocks {
  readonly #rowids: number[] = [];
  readonly #cells: ClockCell[] = [];
  #least = Infinity;
  #greatest = 0;
  #isSorted = true;

  /** Each rowid may be added once. */
  add(rowid: number, cell: ClockCell): void {
    this.#rowids.push(rowid);
    this.#cells.push(cell);
    if (rowid < this.#least) this.#least = rowid;
    if (rowid < this.#greatest) this.#isSorted = false;
    else this.#greatest = rowid;
  }

  writeTo(writer: { add(key: readonly [rowid: number], cell: ClockCell): void }): void {
    const order = this.#order();
    const { length } = this.#rowids;
    for (let n = 0; n < length; n++) {
      const i = order === null ? n : (order[n] as number) % length;
      writer.add([this.#rowids[i] as number], this.#cells[i] as ClockCell);
    }
  }

  /**
   * Packs each rowid and its list index into one number, so that sorting needs no comparison function. The index is that number
   * modulo the count. Returns null if the list is to be written in its present order.
   */
  #order(): Float64Array | null {
    const { length } = this.#rowids;
    const fits = Number.isSafeInteger((this.#greatest - this.#least + 1) * length);
    if (this.#isSorted || !fits) return null;
    return Float64Array.from(this.#rowids)
      .map((rowid, i) => (rowid - this.#least) * length + i)
      .sort();
  }
}
