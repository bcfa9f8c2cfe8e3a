/**
 * A dense array of slots (the numbers that stand for members' addresses), for uniform random picks and constant-time removal. The
 * owner tracks each slot's index, along with its other data about the slot.
 */
import { assert } from "../base/assert.ts";

export class SlotList {
  #items = new Int32Array(0);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  at(index: number): number {
    return this.#items[index] as number;
  }

  /** Appends a slot, and returns its index. */
  push(slot: number): number {
    if (this.#length === this.#items.length) this.reserve(Math.max(8, this.#length * 2));
    this.#items[this.#length] = slot;
    return this.#length++;
  }

  /** Moves the last slot to `index` and returns it. Returns −1 if the removed slot was the last. */
  removeAt(index: number): number {
    assert(index >= 0 && index < this.#length, "a removed slot is in the list");
    const last = this.#items[--this.#length] as number;
    if (index === this.#length) return -1;
    this.#items[index] = last;
    return last;
  }

  swap(i: number, j: number): void {
    assert(i < this.#length && j < this.#length, "a swapped slot is in the list");
    const held = this.#items[i] as number;
    this.#items[i] = this.#items[j] as number;
    this.#items[j] = held;
  }

  /** Fills an empty list without copying. @param slots owned by this list from now on. */
  adopt(slots: Int32Array<ArrayBuffer>): void {
    assert(this.#length === 0, "only an empty list is replaced");
    this.#items = slots;
    this.#length = slots.length;
  }

  /** Grows to exactly this capacity, so that a list of known length wastes no memory. */
  reserve(capacity: number): void {
    if (capacity <= this.#items.length) return;
    const items = new Int32Array(capacity);
    items.set(this.#items);
    this.#items = items;
  }
}
