/**
 * The ring in which members watch each other for failures, each its successor. It is ordered by region, and within a region by a
 * hash of the address. So nearly all watchers are close to their hosts, and a failed rack or subnet leaves many short gaps (runs
 * of silent members) instead of a long one.
 */
import { assert } from "../base/assert.ts";
import { countBefore } from "../base/bisect.ts";
import type { Address } from "../base/ids.ts";
import { placeOf } from "../gossip/overlay.ts";
import type { ViewDefinition } from "../swim/member-views.ts";
import type { Membership } from "../swim/membership.ts";
import {
  hostSubject,
  isRegion,
  nameOf,
  regionSubject,
  type Subject,
} from "../wire/watch-messages.ts";

export interface Seat {
  readonly address: Address;
  readonly region: string;
  readonly place: number;
}

const salt = 0x2000;

/** Members join and die far more rarely than they are suspected, so few rings are in use at a time. */
const seating: ViewDefinition<readonly Seat[]> = {
  of: "peers",
  maxCached: 16,
  make: (members) =>
    members
      .map(({ address, region }) => seatOf(address, region))
      .sort((a, b) => (isBefore(a, b) ? -1 : 1)),
};

export class Ring {
  readonly #members: Membership;
  readonly #isSilent: (member: Address) => boolean;
  readonly #currentSeats: () => readonly Seat[];
  /** All seats, and the index of this node's. */
  #seats: readonly Seat[] = [];
  #own = 0;
  #regions: ReadonlyMap<string, readonly Address[]> | null = null;

  constructor(members: Membership, isSilent: (member: Address) => boolean) {
    this.#members = members;
    this.#isSilent = isSilent;
    this.#currentSeats = members.view(seating);
  }

  /** The number of other members that are alive or suspect. */
  get size(): number {
    return this.#currentSeats().length - 1;
  }

  /** The member that this node watches. */
  get successor(): Address | null {
    return this.seatAt(0)?.address ?? null;
  }

  /** The member that watches this node: the last one before it that is not silent. */
  get predecessor(): Address | null {
    for (let i = this.size - 1; i >= 0; i--) {
      const { address } = this.seatAt(i) as Seat;
      if (!this.#isSilent(address)) return address;
    }
    return null;
  }

  /** The seats of the other members are numbered from 0, beginning with the successor. */
  seatAt(index: number): Seat | undefined {
    const seats = this.#currentSeats();
    if (index < 0 || index >= seats.length - 1) return undefined;
    if (seats !== this.#seats) {
      const { address } = this.#members.identity;
      this.#seats = seats;
      this.#own = indexOf(seats, seatOf(address, this.#members.regionOf(address)));
      assert(seats[this.#own]?.address === address, "this node has a seat");
    }
    return seats[(this.#own + 1 + index) % seats.length];
  }

  /** The other members that the subject (a host or a region) covers, if they are alive or suspect. */
  membersOf(subject: Subject): readonly Address[] {
    const members = this.#members;
    const name = nameOf(subject);
    if (!isRegion(subject)) return members.isPeer(name as Address) ? [name as Address] : [];
    this.#regions ??= Map.groupBy(members.peerAddresses(), (one) => members.regionOf(one));
    return this.#regions.get(name) ?? [];
  }

  regionOf(subject: Subject): string {
    const name = nameOf(subject);
    return isRegion(subject) ? name : this.#members.regionOf(name as Address);
  }

  /** The subjects that cover this member. */
  subjectsOf(member: Address): Subject[] {
    return [hostSubject(member), regionSubject(this.#members.regionOf(member))];
  }

  /** Call when a member's state or identity has changed. */
  memberChanged(): void {
    this.#regions = null;
  }
}

function seatOf(address: Address, region: string): Seat {
  return { address, region, place: placeOf(address, salt) };
}

function indexOf(seats: readonly Seat[], wanted: Seat): number {
  return countBefore(seats, (seat) => isBefore(seat, wanted));
}

function isBefore(a: Seat, b: Seat): boolean {
  if (a.region !== b.region) return a.region < b.region;
  return a.place === b.place ? a.address < b.address : a.place < b.place;
}
