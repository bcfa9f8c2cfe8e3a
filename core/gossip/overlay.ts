/**
 * The overlay network: the neighbours to which a node announces its broadcasts. Every node computes the same rings over the
 * members (each ordered by a hash of the address) and takes its two neighbours in each. The union of a few random rings is an
 * expander (Law and Siu, INFOCOM 2003) and is connected as long as one ring is. Both ends agree on a link without messages, and a
 * membership change affects only the adjacent nodes. With several regions, some rings cover only the node's own region, so most
 * links are short and a few are long.
 */
import { assert } from "../base/assert.ts";
import { mix32 } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import type { ByRegion } from "../swim/by-region.ts";
import type { GossipConfig } from "./config.ts";
import type { RecentMessages } from "./recent.ts";

export interface Peers {
  /** The alive members; may include this node. The same array until they change. */
  aliveAddresses(): readonly Address[];
  regionOf(address: Address): string;
  /** The alive members and this node, if they are at hand in this form. The same object until they change. */
  aliveByRegion?(): ByRegion;
}

export interface Neighbour {
  readonly address: Address;
  /** This neighbour's bit in `Recent.told`. */
  readonly bit: number;
  /** Whether this neighbour is pushed the messages that have no route (GO18), or only told of them. */
  eager: boolean;
  /** Whether this node chose the link, rather than only the other end. */
  chosen: boolean;
  /** Whether the neighbour is this node's successor in one of two rings. Those links alone are enough to reach every member. */
  backbone: boolean;
}

/** The most neighbours, since each needs one bit of a mask. Overflow policy: a further peer is not added. */
export const maxNeighbours = 30;
/** The most unreachable peers suspended at a time. Overflow policy: further peers are not suspended. */
const maxSuspended = 1024;
/** Suspended peers are left out of the rings for this long, or until they are heard from. */
const suspendedMs = 10_000;
/** The most peers whose round trips are remembered. Overflow policy: the one with the longest is evicted. */
const maxRtts = 256;

export class Overlay {
  /** How often a member's state has changed. */
  changes = 0;
  readonly #self: Address;
  readonly #config: GossipConfig;
  readonly #peers: Peers;
  readonly #recent: RecentMessages;
  readonly #byAddress = new Map<Address, Neighbour>();
  /** The neighbours. The array is replaced, never mutated, so that it can be iterated during changes. */
  #list: readonly Neighbour[] = [];
  #freeBits = (1 << maxNeighbours) - 1;
  readonly #rtts = new Map<Address, number>();
  /** The monotonic time at which each suspension ends. */
  readonly #suspended = new Map<Address, number>();
  readonly #silent = new Set<Address>();
  #dirty = true;
  /** The rings as they were chosen last; empty while all members are neighbours. */
  #spans: Span[] = [];

  constructor(self: Address, config: GossipConfig, peers: Peers, recent: RecentMessages) {
    this.#self = self;
    this.#config = config;
    this.#peers = peers;
    this.#recent = recent;
  }

  get size(): number {
    return this.#list.length;
  }

  get eagerCount(): number {
    let count = 0;
    for (const { eager } of this.#list) if (eager) count++;
    return count;
  }

  /** All neighbours, brought up to date with the members. Must not be modified. */
  neighbours(): readonly Neighbour[] {
    if (this.#dirty) this.#choose();
    return this.#list;
  }

  find(address: Address): Neighbour | undefined {
    if (this.#dirty) this.#choose();
    return this.#byAddress.get(address);
  }

  /** Returns the neighbour at `address`, adding it if needed. Undefined if there are too many neighbours. */
  accept(address: Address): Neighbour | undefined {
    const known = this.find(address);
    if (known !== undefined || address === this.#self) return known;
    return this.#add(address, false, false);
  }

  /** A lazy link that this node did not choose is of no use. */
  dropIfIdle(neighbour: Neighbour): void {
    if (!neighbour.chosen && !neighbour.eager) this.#remove(neighbour);
  }

  /** Call when the members may have changed without a notice, as when a node starts with a list of them. */
  reconsider(): void {
    this.#dirty = true;
  }

  /**
   * Call when a member's state changes.
   * @param there whether the member is alive or suspect
   */
  memberChanged(about: Address, there: boolean): void {
    this.changes++;
    const known = this.#byAddress.get(about);
    if (there) {
      if (known?.chosen !== true && this.#isBeside(about)) this.#dirty = true;
      return;
    }
    this.#rtts.delete(about);
    this.#suspended.delete(about);
    if (known === undefined) return;
    this.#remove(known);
    this.#dirty = true;
  }

  /** `peer` could not be reached: others take its place in the rings for a while. */
  suspend(monoMs: number, peer: Address): void {
    if (this.#suspended.size >= maxSuspended) return;
    this.#suspended.set(peer, monoMs + suspendedMs);
    const known = this.#byAddress.get(peer);
    if (known !== undefined) this.#remove(known);
    this.#dirty = true;
  }

  isSuspended(peer: Address): boolean {
    return this.#suspended.has(peer);
  }

  setSilent(member: Address, isSilent: boolean): void {
    this.changes++;
    if (isSilent) this.#silent.add(member);
    else this.#silent.delete(member);
  }

  silentMembers(): Iterable<Address> {
    return this.#silent;
  }

  isSilent(member: Address): boolean {
    return this.#silent.has(member);
  }

  resume(peer: Address): void {
    if (this.#suspended.size > 0 && this.#suspended.delete(peer)) this.#dirty = true;
  }

  expire(monoMs: number): void {
    if (this.#suspended.size === 0) return;
    for (const [peer, untilMs] of this.#suspended) if (monoMs >= untilMs) this.resume(peer);
  }

  rtt(peer: Address, rttMs: number): void {
    const before = this.#rtts.get(peer);
    // Smoothed as TCP does (RFC 6298, section 2).
    const smoothed = before === undefined ? rttMs : before + (rttMs - before) / 8;
    this.#rtts.set(peer, smoothed);
    if (this.#rtts.size <= maxRtts) return;
    let longest = peer;
    for (const [address, ms] of this.#rtts) {
      if (ms > (this.#rtts.get(longest) as number)) longest = address;
    }
    this.#rtts.delete(longest);
  }

  /** Whether `address` is in this node's region. */
  isNear(address: Address): boolean {
    return this.#peers.regionOf(address) === this.#peers.regionOf(this.#self);
  }

  /**
   * Sorts peers by how soon they can confirm a version of this node: those of its region first, then those that it
   * pushes to, then its other neighbours, to which connections are open. Round trips decide the rest.
   */
  nearestFirst(peers: readonly Address[], pushedTo: readonly Address[] = []): Address[] {
    const ranked = peers.map((peer) => {
      const link = pushedTo.includes(peer) ? 0 : this.find(peer) === undefined ? 2 : 1;
      const place = this.#suspended.has(peer) ? 2 : this.isNear(peer) ? 0 : 1;
      return { peer, place, link, ms: this.#rtts.get(peer) ?? Number.MAX_VALUE };
    });
    ranked.sort((a, b) => a.place - b.place || a.link - b.link || a.ms - b.ms);
    return ranked.map(({ peer }) => peer);
  }

  /** Whether the nearest measured member of some other region is at least `rttMs` away. */
  reachesFar(rttMs: number): boolean {
    if (rttMs === 0) return true;
    const own = this.#peers.regionOf(this.#self);
    const nearest = new Map<string, number>();
    for (const [address, ms] of this.#rtts) {
      const region = this.#peers.regionOf(address);
      if (region !== own && ms < (nearest.get(region) ?? Infinity)) nearest.set(region, ms);
    }
    for (const ms of nearest.values()) if (ms >= rttMs) return true;
    return false;
  }

  /** Whether `about` might become a neighbour. In a large cluster few newcomers do, and the rest cost nothing. */
  #isBeside(about: Address): boolean {
    const spans = this.#spans;
    if (this.#dirty || spans.length === 0) return true;
    const region = this.#peers.regionOf(about);
    const foreign = region !== this.#peers.regionOf(this.#self);
    if (foreign && spans[0]?.over !== "region") return true;
    for (const { over, salt, place, afterBy, beforeBy } of spans) {
      if (over === "region" && foreign) continue;
      const other = placeOf(about, salt);
      if ((other - place) >>> 0 <= afterBy || (place - other) >>> 0 <= beforeBy) return true;
    }
    return false;
  }

  #choose(): void {
    this.#dirty = false;
    this.#spans = [];
    const chosen = this.#ringNeighbours();
    for (const neighbour of this.#list) {
      if (chosen.has(neighbour.address)) neighbour.chosen = true;
      else if (neighbour.chosen) this.#remove(neighbour);
    }
    for (const address of chosen) if (!this.#byAddress.has(address)) this.#add(address, true, true);
    // The successors in two rings, so that each member hears from two others.
    const successors = [this.#spans[0]?.after, this.#spans.at(-1)?.after];
    for (const neighbour of this.#list)
      neighbour.backbone = this.#spans.length === 0 || successors.includes(neighbour.address);
  }

  /** The neighbours in each ring, in ring order. */
  #ringNeighbours(): Set<Address> {
    const known = this.#peers.aliveAddresses();
    const others = known.filter((a) => a !== this.#self && !this.#suspended.has(a));
    const { rings, regionRings } = this.#config;
    if (others.length <= 2 * rings) return new Set(others);
    const chosen = new Set<Address>();
    const add = (over: Span["over"], count: number, members: readonly Address[]): void => {
      for (let ring = 0; ring < count; ring++)
        this.#spans.push(addRing(over, ring, members, this.#self, chosen));
    };
    const near = others.filter((address) => this.isNear(address));
    const hasRegions = near.length < others.length;
    if (hasRegions) add("region", regionRings, near);
    add("all", hasRegions ? Math.max(1, rings - 1) : rings, others);
    return chosen;
  }

  #add(address: Address, eager: boolean, chosen: boolean): Neighbour | undefined {
    if (this.#freeBits === 0) return undefined;
    const bit = this.#freeBits & -this.#freeBits;
    this.#freeBits &= ~bit;
    this.#recent.discardTold(bit);
    const neighbour = { address, bit, eager, chosen, backbone: false };
    this.#byAddress.set(address, neighbour);
    this.#list = [...this.#list, neighbour];
    assert(this.#list.length === this.#byAddress.size, "a neighbour is listed once");
    return neighbour;
  }

  #remove(neighbour: Neighbour): void {
    assert((this.#freeBits & neighbour.bit) === 0, "a neighbour has its bit");
    this.#freeBits |= neighbour.bit;
    this.#byAddress.delete(neighbour.address);
    this.#list = this.#list.filter((other) => other !== neighbour);
  }
}

/** A ring and the distances to this node's two neighbours on it. A closer member replaces a neighbour. */
interface Span {
  readonly over: "all" | "region";
  readonly salt: number;
  /** This node's position on the ring. */
  readonly place: number;
  readonly after: Address | null;
  readonly afterBy: number;
  readonly beforeBy: number;
}

const salts = { all: 0, region: 0x1000 } as const;

/** Adds the members before and after `self` in the order of a ring. */
function addRing(
  over: Span["over"],
  ring: number,
  members: readonly Address[],
  self: Address,
  chosen: Set<Address>,
): Span {
  const salt = salts[over] + ring;
  const own = placeOf(self, salt);
  let after: Address | null = null;
  let before: Address | null = null;
  // Distances around the ring, as unsigned 32-bit numbers, forwards and backwards.
  let afterBy = Infinity;
  let beforeBy = Infinity;
  for (const address of members) {
    if (address === self) continue;
    const place = placeOf(address, salt);
    const ahead = (place - own) >>> 0;
    const behind = (own - place) >>> 0;
    if (ahead < afterBy || (ahead === afterBy && after !== null && address < after)) {
      after = address;
      afterBy = ahead;
    }
    if (behind < beforeBy || (behind === beforeBy && before !== null && address < before)) {
      before = address;
      beforeBy = behind;
    }
  }
  if (after !== null) chosen.add(after);
  if (before !== null) chosen.add(before);
  return { over, salt, place: own, after, afterBy, beforeBy };
}

/** A member's place on the ring with this salt, as an unsigned 32-bit number. */
export function placeOf(address: Address, salt: number): number {
  let hash = Math.imul(salt + 1, 0x9e3779b1);
  for (let i = 0; i < address.length; i++)
    hash = Math.imul(hash ^ address.charCodeAt(i), 0x01000193);
  return mix32(hash) >>> 0;
}
