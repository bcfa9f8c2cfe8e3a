/**
 * Orders a region's members for its broadcast tree: first those that answer, then the silent ones, each in order of address. The
 * list of members is shared among simulated nodes, so it is not copied to move the silent ones.
 */
import type { Address } from "../base/ids.ts";
import { placeAmong } from "../swim/alive-views.ts";

export class RegionOrder {
  readonly size: number;
  /** How many members are not silent. */
  readonly answering: number;
  readonly #members: readonly Address[];
  /** The indexes of the silent members in `#members`, ascending. */
  readonly #silent: readonly number[];

  /**
   * @param members in order of address
   * @param silent may include members of other regions
   */
  constructor(members: readonly Address[], silent: Iterable<Address>) {
    this.#members = members;
    this.#silent = Array.from(silent, (member) => search(members, member))
      .filter((index) => index >= 0)
      .sort((a, b) => a - b);
    this.size = members.length;
    this.answering = members.length - this.#silent.length;
  }

  memberAt(place: number): Address {
    if (place >= this.answering)
      return this.#members[this.#silent[place - this.answering] as number] as Address;
    let index = place;
    for (const skipped of this.#silent) if (skipped <= index) index++;
    return this.#members[index] as Address;
  }

  /** −1 if the member is not in the region. */
  placeOf(member: Address): number {
    const index = search(this.#members, member);
    if (index < 0) return -1;
    const silentBefore = this.#silent.findLastIndex((skipped) => skipped < index) + 1;
    const isSilent = this.#silent[silentBefore] === index;
    return isSilent ? this.answering + silentBefore : index - silentBefore;
  }
}

/** The index of `wanted` in `sorted`, or −1. */
export function search(sorted: readonly string[], wanted: string): number {
  const index = placeAmong(sorted, wanted);
  return sorted[index] === wanted ? index : -1;
}
