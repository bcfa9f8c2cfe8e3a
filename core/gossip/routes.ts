/**
 * Decides to whom a node pushes a new version. The regions, in order of name, form a complete tree, and so do the members of each
 * region, in order of address. All nodes that know the same members compute the same trees, so there is nothing to learn and
 * nothing to repair. The trees of small messages are so wide that in most clusters they have one level: an actor sends to one
 * member of each other region, and that one sends to the rest of its region. Silent members come last in every tree: they still
 * get each write, but nobody depends on them.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { type ByRegion, groupByRegion } from "../swim/by-region.ts";
import type { Overlay, Peers } from "./overlay.ts";
import { RegionOrder, search } from "./region-order.ts";

/** The number of children per position in each tree. A node sends at most twice as many copies in that tree. */
export const fanouts = { regions: 48, members: 16, bulk: 2 } as const;

/** The member at which a message enters a region, and the one that gets the spare copy: another, if there is one. */
export type Entry = readonly [gateway: Address, deputy: Address];

/** What routes must go around. */
export type RouteHealth = Pick<Overlay, "changes" | "isSuspended" | "isSilent" | "silentMembers">;

interface Layout {
  /** The value of `Overlay.changes` for which this was computed. */
  readonly changes: number;
  /** This node's region. Its own move is not among those changes. */
  readonly own: string;
  /** The members from which this was computed. */
  readonly source: ByRegion | readonly Address[];
  readonly regions: ByRegion;
  /** The members of this node's region, itself included. */
  readonly near: RegionOrder;
  /** This node's place in `near`. */
  readonly place: number;
}

export class Routes {
  readonly #self: Address;
  readonly #peers: Peers;
  readonly #overlay: RouteHealth;
  #known: Layout | null = null;

  constructor(self: Address, peers: Peers, overlay: RouteHealth) {
    this.#self = self;
    this.#peers = peers;
    this.#overlay = overlay;
  }

  /** This node's parent in its region's tree; null at the root. */
  get parent(): Address | null {
    const { near, place } = this.#layout();
    return place === 0 ? null : near.memberAt(parentOf(place, fanouts.members));
  }

  /**
   * The members of this region that get a message from this node. Bulk data takes the members in reverse order, so that it loads
   * other nodes and links than small messages do.
   * @param from the member that sent it; null if the message enters the region here
   */
  members(from: Address | null, kind: "small" | "batched" | "bulk"): Address[] {
    const layout = this.#layout();
    const { near } = layout;
    const { answering } = near;
    const turned = (place: number): number =>
      kind === "bulk" && place >= 0 && place < answering ? answering - 1 - place : place;
    const fanout = kind === "bulk" ? fanouts.bulk : fanouts.members;
    const sender = from === null ? null : turned(near.placeOf(from));
    const places = onward(near.size, fanout, turned(layout.place), sender, kind !== "batched");
    return places.map((place) => near.memberAt(turned(place)));
  }

  /** Whether small messages come from `member` by their route: it is this node's parent, sibling or child. */
  isAdjacent(member: Address): boolean {
    const layout = this.#layout();
    const own = layout.place;
    const other = layout.near.placeOf(member);
    const ownParent = parentOf(own, fanouts.members);
    const otherParent = parentOf(other, fanouts.members);
    return other === ownParent || otherParent === ownParent || otherParent === own;
  }

  /**
   * The other regions that get a message which enters this one here.
   * @param from the member of another region that sent it; null at its actor
   */
  regions(from: Address | null, isBulk: boolean): Entry[] {
    const { regions } = this.#layout();
    const { names } = regions;
    if (names.length === 1) return [];
    const placeOf = (member: Address): number => search(names, this.#peers.regionOf(member));
    const sender = from === null ? null : placeOf(from);
    // Without the sender's place, the message might be sent back to where it came from.
    if (sender === -1) return [];
    const fanout = isBulk ? fanouts.bulk : fanouts.regions;
    return onward(names.length, fanout, placeOf(this.#self), sender, true).map((place) => {
      const members = regions.members[place] as readonly Address[];
      const order = isBulk ? members.toReversed() : members;
      const isReached = (member: Address): boolean =>
        !this.#overlay.isSuspended(member) && !this.#overlay.isSilent(member);
      const gateway = order.find(isReached) ?? (order[0] as Address);
      return [gateway, order.find((one) => one !== gateway && isReached(one)) ?? gateway];
    });
  }

  /** The members that get a small message which is for all, spare copies included. @param from null at its actor */
  everywhere(from: Address | null): Address[] {
    const isNear = from !== null && this.#peers.regionOf(from) === this.#peers.regionOf(this.#self);
    const all = isNear
      ? this.members(this.isAdjacent(from) ? from : null, "small")
      : [...new Set(this.regions(from, false).flat()), ...this.members(null, "small")];
    return all.filter((to) => to !== from);
  }

  #layout(): Layout {
    const shared = this.#peers.aliveByRegion?.();
    const source = shared ?? this.#peers.aliveAddresses();
    const { changes } = this.#overlay;
    const own = this.#peers.regionOf(this.#self);
    const known = this.#known;
    if (known?.source === source && known.own === own && known.changes === changes) return known;
    const regions = shared ?? this.#group();
    const members = regions.members[search(regions.names, own)];
    assert(members !== undefined, "this node is among the alive members");
    const near = new RegionOrder(members, this.#overlay.silentMembers());
    this.#known = { changes, own, source, regions, near, place: near.placeOf(this.#self) };
    return this.#known;
  }

  #group(): ByRegion {
    const peers = this.#peers;
    const others = peers.aliveAddresses().filter((member) => member !== this.#self);
    const all = [...others, this.#self].sort();
    return groupByRegion(all.map((address) => ({ address, region: peers.regionOf(address) })));
  }
}

/**
 * The places of a complete tree to which `self` forwards a message, so that each gets it once wherever it starts.
 * @param from the sender's place: null if the message starts here, −1 if unknown
 * @param toSiblings whether a child sends to its siblings itself, which saves the hop through their parent
 */
function onward(
  size: number,
  fanout: number,
  self: number,
  from: number | null,
  toSiblings: boolean,
): number[] {
  const places: number[] = [];
  const addChildren = (parent: number): void => {
    const end = Math.min(size, (parent + 1) * fanout + 1);
    for (let child = parent * fanout + 1; child < end; child++)
      if (child !== self && child !== from) places.push(child);
  };
  const isFromChild = from !== null && parentOf(from, fanout) === self;
  if (self > 0 && (from === null || isFromChild)) {
    places.push(parentOf(self, fanout));
    if (toSiblings) addChildren(parentOf(self, fanout));
  }
  if (!(isFromChild && toSiblings)) addChildren(self);
  return places;
}

function parentOf(place: number, fanout: number): number {
  return Math.floor((place - 1) / fanout);
}
