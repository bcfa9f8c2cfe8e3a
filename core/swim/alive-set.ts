/** Tracks a member list's alive members by count and hash, so that equal lists can share one sorted array (`alive-views.ts`). */
import type { Address } from "../base/ids.ts";
import { type AliveView, placeAmong } from "./alive-views.ts";
import type { Directory } from "./directory.ts";

export class AliveSet {
  readonly #directory: Directory;
  readonly #selfSlot: number;
  /** The count includes this node, so that all nodes that see the same members can share one view. */
  #count = 0;
  #hi = 0;
  #lo = 0;
  #view: AliveView | null = null;
  #selfPlace = 0;
  #others: readonly Address[] | null = null;

  constructor(directory: Directory, selfSlot: number) {
    this.#directory = directory;
    this.#selfSlot = selfSlot;
    this.toggle(selfSlot, 1);
  }

  /** The number of alive members other than this node. */
  get count(): number {
    return this.#count - 1;
  }

  /** Adds (1) or removes (−1) an address, given by its slot (its number in the `Directory`). */
  toggle(slot: number, by: 1 | -1): void {
    this.#count += by;
    this.#hi ^= this.#directory.addressHi(slot);
    this.#lo ^= this.#directory.addressLo(slot);
    this.#view = null;
    this.#others = null;
  }

  clone(): AliveSet {
    const copy = new AliveSet(this.#directory, this.#selfSlot);
    copy.copy(this);
    return copy;
  }

  /** Copies the count and hash of another set with the same alive members, this node included. */
  copy(other: AliveSet): void {
    this.#count = other.#count;
    this.#hi = other.#hi;
    this.#lo = other.#lo;
    this.#view = null;
    this.#others = null;
  }

  /** The other member at `index`, in code unit order. `isAlive` says whether a slot is in the set. */
  at(index: number, isAlive: (slot: number) => boolean): Address {
    const { addresses } = this.#sorted(isAlive);
    return addresses[index < this.#selfPlace ? index : index + 1] as Address;
  }

  /** The other members. Returns the same array until the set changes. */
  others(isAlive: (slot: number) => boolean): readonly Address[] {
    const { addresses } = this.#sorted(isAlive);
    this.#others ??= addresses.filter((_, i) => i !== this.#selfPlace);
    return this.#others;
  }

  #sorted(isAlive: (slot: number) => boolean): AliveView {
    if (this.#view !== null) return this.#view;
    const directory = this.#directory;
    const view = directory.alive.find(this.#hi, this.#lo, this.#count, () => {
      const addresses: Address[] = [];
      for (const slot of directory.sortedSlots()) {
        if (slot === this.#selfSlot || isAlive(slot)) addresses.push(directory.addressOf(slot));
      }
      return addresses;
    });
    this.#view = view;
    this.#selfPlace = placeAmong(view.addresses, directory.addressOf(this.#selfSlot));
    return view;
  }
}
