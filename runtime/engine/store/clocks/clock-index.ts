/**
 * An in-memory index of one table's row clocks (merge metadata) that are not flushed to its clock table yet. Many are never looked
 * up, so they are appended to a list and hashed only on demand. A `Map` would work, but V8 searches its table of all known strings
 * for each new string key.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import type { ClockCell } from "./clock-cell.ts";
import { randomInt } from "node:crypto";
import { cellAt, type ClockRange } from "./clock-ranges.ts";

export interface BufferedClock extends ClockEntry {
  readonly rowKey: RowKey;
}

/** The initial size of the hash table; a power of two. */
const minSlots = 256;

export class ClockIndex {
  #list: BufferedClock[] = [];
  /** Open addressing by row key. Each slot is the list index + 1 of the row's latest clock, or 0 if free. */
  #slots = new Int32Array(minSlots);
  /** How many list entries are in the hash table. */
  #hashed = 0;
  /** The buffered spans (clocks of consecutive rows), sorted by key. A clock in the list overrides the span for its row. */
  #spans: ClockRange[] = [];

  /** Buffered clocks, including those that a later one for the same row overrides. A span counts as one. */
  get size(): number {
    return this.#list.length + this.#spans.length;
  }

  get spans(): readonly ClockRange[] {
    return this.#spans;
  }

  put(clock: BufferedClock): void {
    this.#list.push(clock);
  }

  /** Buffers a span. None of its rows may have a buffered clock already. */
  putSpan(span: ClockRange): void {
    const at = this.#spansUpTo(span.first);
    if (at === this.#spans.length) this.#spans.push(span);
    else this.#spans.splice(at, 0, span);
  }

  get(rowKey: RowKey): BufferedClock | undefined {
    const list = this.#list;
    // Keep the hash table at most half full, so that probes stay short.
    let size = this.#slots.length;
    while (2 * list.length > size) size *= 4;
    if (size > this.#slots.length) {
      this.#slots = new Int32Array(size);
      this.#hashed = 0;
    }
    const slots = this.#slots;
    for (; this.#hashed < list.length; this.#hashed++) {
      slots[this.#slotOf((list[this.#hashed] as BufferedClock).rowKey)] = this.#hashed + 1;
    }
    const at = slots[this.#slotOf(rowKey)] as number;
    return at === 0 ? this.#inSpan(rowKey) : list[at - 1];
  }

  #inSpan(rowKey: RowKey): BufferedClock | undefined {
    if (this.#spans.length === 0 || typeof rowKey !== "number") return undefined;
    const span = this.#spans[this.#spansUpTo(rowKey) - 1];
    if (span === undefined || rowKey > span.last) return undefined;
    return { rowKey, key: [rowKey], cell: cellAt(span, rowKey), rowid: 0, discards: 0 };
  }

  /** How many spans begin at this key or before it. */
  #spansUpTo(key: number): number {
    const spans = this.#spans;
    let [low, high] = [0, spans.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((spans[middle] as ClockRange).first <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The slot of this row, or the free one where it belongs. */
  #slotOf(rowKey: RowKey): number {
    const slots = this.#slots;
    const last = slots.length - 1;
    for (let slot = hashOf(rowKey) & last; ; slot = (slot + 1) & last) {
      const at = slots[slot] as number;
      if (at === 0 || (this.#list[at - 1] as BufferedClock).rowKey === rowKey) return slot;
    }
  }

  /** Each row's latest clock, without spans. They are sorted like the clock table, so that few of its pages change at a time. */
  inOrder(): BufferedClock[] {
    const sorted = isInOrder(this.#list) ? this.#list : this.#list.toSorted(byKey);
    return sorted.filter(({ rowKey }, i) => rowKey !== sorted[i + 1]?.rowKey);
  }

  /** Rowids whose old clocks must be deleted, even if another row reuses them. */
  discarded(): number[] {
    const rowids: number[] = [];
    for (const { discards } of this.#list) if (discards !== 0) rowids.push(discards);
    return rowids;
  }

  clear(): void {
    this.#list = [];
    this.#spans = [];
    if (this.#hashed > 0) this.#slots.fill(0);
    this.#hashed = 0;
  }
}

function isInOrder(clocks: readonly BufferedClock[]): boolean {
  for (let i = 1; i < clocks.length; i++) {
    if ((clocks[i] as BufferedClock).rowKey <= (clocks[i - 1] as BufferedClock).rowKey)
      return false;
  }
  return true;
}

/** The sort is stable, so one row's clocks stay in the order they were added. */
function byKey(left: BufferedClock, right: BufferedClock): number {
  return left.rowKey < right.rowKey ? -1 : left.rowKey > right.rowKey ? 1 : 0;
}

/** The hash multiplier: odd, and random per process, since an attacker who knew it could send keys that all collide. */
const multiplier = 2 * randomInt(2 ** 30) + 1;

function hashOf(rowKey: RowKey): number {
  let hash = 0;
  if (typeof rowKey === "string") {
    for (let i = 0; i < rowKey.length; i++)
      hash = Math.imul(hash, multiplier) + rowKey.charCodeAt(i);
  } else hash = Number(rowKey) | 0;
  hash = Math.imul(hash, 0x9e3779b1);
  return hash ^ (hash >>> 15);
}

/** A primary key as a Map key: an INTEGER PRIMARY KEY itself, otherwise its canonical bytes as text. */
export type RowKey = number | bigint | string;

export interface ClockEntry {
  readonly key: readonly Value[];
  readonly cell: ClockCell;
  /** The rowid to store the clock under; 0 to store it by key. */
  readonly rowid: number;
  /** A rowid whose clock must be deleted; 0 for none. */
  readonly discards: number;
}
