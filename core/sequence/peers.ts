/**
 * Tracks the other nodes for the allocator of sequence numbers: which can lend numbers, and which vote on claims to new ranges.
 * The roster lists all other voters, and the witnesses are the voters of the last won claim (`DESIGN.md`).
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import type { Ranges } from "./ranges.ts";
import type { Listed } from "../swim/whereabouts.ts";
import { followMoves } from "./moves.ts";
import type { Claim } from "./claims.ts";

/** The cluster's membership, as the allocator sees it. The lists of addresses are disjoint, and lack `self`. */
export interface AllocatorView {
  readonly self: Address;
  /** How many other nodes it was told to join through. */
  readonly bootstrapNodes: number;
  /** Whether a bootstrap node has answered, or the node has none. The first view that says so must list the members it met. */
  readonly hasJoined: boolean;
  /** All entries of the member list, this node's too. Without them, a node that moves counts as another one. */
  readonly members?: readonly Listed[];
  readonly up: readonly Address[];
  /** The members that answer, but whose stores make no progress. */
  readonly stalled?: readonly Address[];
  readonly down: readonly Address[];
  readonly left: readonly Address[];
  /** The bootstrap nodes that were silent when the node went on from a backup. */
  readonly unheard?: readonly Address[] | undefined;
  /** The nodes through which it would join if it restarted now. */
  readonly remembered?: readonly Address[];
  /** Declared gone for good by an operator. */
  readonly forgotten: readonly Address[];
  /** The won claims that peers have reported on connecting, so the node knows that a number is taken before its row arrives. */
  readonly claims?: readonly Claim[];
  /** The node is stopping. The host announces that once a step has returned `hasLeft`. */
  readonly isLeaving?: boolean;
}

export type Envelope = readonly [peer: Address, message: RangeMessage];

/** How long to wait for an answer before going on. A later one still counts. */
export const answerMs = 500;
/** The longest pause between two tries. */
export const slowMs = 60_000;
/** Fewer witnesses than this could not survive another loss, so those that are down stay witnesses in case they return. */
export const leastWitnesses = 3;
/** About how many nodes tell a new member which numbers are granted, however large the cluster is. */
const greeters = 16;
/** The most addresses kept in `struck`. Overflow policy: the oldest is dropped. */
const maxStruck = 256;

export class Peers {
  readonly ranges: Ranges;
  readonly rng: Rng;
  readonly outbox: Envelope[] = [];
  view: AllocatorView;
  /** Addresses removed from the roster as gone for good. Each view must keep them in `forgotten`, or a peer could add them again. */
  struck: readonly Address[] = [];
  #greeted: readonly Address[] = [];

  constructor(ranges: Ranges, rng: Rng, view: AllocatorView) {
    this.ranges = ranges;
    this.rng = rng;
    this.view = view;
  }

  /** Updates the roster from a new view. @returns the new address of each node that has moved, by its former one */
  see(view: AllocatorView): ReadonlyMap<Address, Address> {
    this.ranges.grant((view.claims ?? []).map(([low, high]) => [low, high]));
    this.#greet(view);
    this.view = view;
    // A witness has already voted with every node that matters. For a newcomer, a node that left may be the only owner of numbers.
    const left = this.ranges.witnesses.length > 0 ? [] : view.left;
    const unheard = this.ranges.term > 0 ? [] : (view.unheard ?? []);
    this.enrol([...view.up, ...(view.stalled ?? []), ...view.down, ...left, ...unheard]);
    const moves = followMoves(this.ranges, view.self, view.members ?? []);
    const ended = view.forgotten.filter((one) => this.ranges.roster.has(one));
    if (ended.length > 0) this.struck = [...new Set([...this.struck, ...ended])].slice(-maxStruck);
    this.ranges.strike([view.self, ...view.forgotten]);
    return moves;
  }

  /** Tells new members which numbers are taken (SQ11). Otherwise they could claim them again if all other nodes were lost. */
  #greet({ up }: AllocatorView): void {
    const { granted, witnesses } = this.ranges;
    const before = this.#greeted;
    this.#greeted = up;
    if (granted.isEmpty || up === before) return;
    const known = new Set([...before, ...witnesses]);
    for (const to of up)
      if (!known.has(to) && (up.length <= greeters || this.rng.below(up.length) < greeters))
        this.send(to, { kind: "lent", id: 0, ranges: [], granted: granted.ranges() });
  }

  enrol(addresses: readonly Address[]): void {
    const { self, forgotten } = this.view;
    this.ranges.enrol(addresses.filter((one) => one !== self && !forgotten.includes(one)));
  }

  /** Whether the node has met its cluster, so that a claim among its roster would involve the existing members. */
  get hasJoined(): boolean {
    const { witnesses, granted, roster } = this.ranges;
    // New nodes that share a list of bootstrap nodes may first meet in separate groups.
    const isFounded = !granted.isEmpty || 2 * roster.size >= this.view.bootstrapNodes;
    return witnesses.length > 0 || (this.view.hasJoined && isFounded);
  }

  /** The running node with the lowest address. Only it claims, because a contested range is lost. Two leaders are still safe. */
  get leader(): Address {
    return this.view.up.reduce((a, b) => (a < b ? a : b), this.view.self);
  }

  /** The addresses that a claim leaves out. Stalled members must vote in the first claim, which has no witnesses (SQ13). */
  get away(): Address[] {
    const { up, stalled = [] } = this.view;
    const voting = new Set(this.ranges.isBeforeFirstClaim ? [...up, ...stalled] : up);
    return [...this.ranges.roster].filter((one) => !voting.has(one)).sort();
  }

  isStalled(member: Address): boolean {
    return this.view.stalled?.includes(member) === true;
  }

  /** Random, so that an answer to an earlier process matches nothing. */
  newId(): number {
    return this.rng.uint32() * 2 ** 20 + this.rng.below(2 ** 20);
  }

  send(to: Address, message: RangeMessage): void {
    this.outbox.push([to, message]);
  }
}
