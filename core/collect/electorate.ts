/**
 * Whether a round of collection may begin, and who takes part in it: every member that has not been down for long.
 * A round also needs a majority. So when a cluster is cut in two for long, at most one half forgets tombstones, and
 * the other half is the one that was left behind.
 */
import { type Address, compareIds } from "../base/ids.ts";
import type { MemberNotice, Now } from "../node/event.ts";
import type { Collection, Participant } from "../node/store.ts";
import type { Member } from "../swim/roster.ts";

export type Participants =
  | { readonly ok: true; readonly members: readonly Participant[] }
  | { readonly ok: false; readonly why: string };

/** After so many times `forgetAfterMs` an absent member does not count for the majority any more. */
const votesForTimes = 7;
/**
 * A member that was stopped in order holds up rounds for this long at most. Most such stops are restarts and upgrades,
 * which should not cost the node its database.
 */
const restartMs = 15 * 60_000;

export class Electorate {
  readonly #forgetAfterMs: number;
  readonly #witnesses: number;
  /** Members that are down, and since when. Kept here, because membership forgets them after a while. */
  readonly #down = new Map<Address, Participant & { readonly sinceMs: number }>();
  /** Members that left in order, and when. */
  readonly #left = new Map<Address, number>();
  /** Addresses that the node was started with: their nodes may be up where it cannot see them. */
  #seeds: readonly Address[] = [];
  #known: readonly Address[] = [];
  #startedMs = 0;
  /** Other members that this node has ever known, up to `#witnesses`. */
  readonly #met = new Set<Address>();

  /** Both as in `CollectConfig`. */
  constructor(forgetAfterMs: number, witnesses: number) {
    this.#forgetAfterMs = forgetAfterMs;
    this.#witnesses = witnesses;
  }

  /**
   * @param seeds may be other names of members
   * @param known members that it knew before it was stopped
   */
  started(now: Now, seeds: readonly Address[], known: readonly Address[]): void {
    this.#startedMs = now.monoMs;
    this.#seeds = seeds;
    this.#known = known;
    for (const address of known) this.#meet(address);
  }

  /** Something changed about another member than this node. */
  memberChanged(now: Now, { about: address, nodeId, state }: MemberNotice): void {
    this.#meet(address);
    if (state !== "down") this.#down.delete(address);
    else if (!this.#down.has(address)) {
      this.#down.set(address, { address, nodeId, sinceMs: now.monoMs });
    }
    if (state !== "left") this.#left.delete(address);
    else if (!this.#left.has(address)) this.#left.set(address, now.monoMs);
  }

  /** @param members all that membership lists, this node included */
  participants(now: Now, members: readonly Member[], collection: Collection): Participants {
    const suspect = members.find(({ state }) => state === "suspect");
    if (suspect !== undefined) return { ok: false, why: `${suspect.address} is suspect` };
    for (const member of this.#down.values()) {
      const { address, sinceMs } = member;
      if (now.monoMs - sinceMs < this.#forgetAfterMs)
        return { ok: false, why: `${address} is down` };
      if (!this.#mayVote(now, member)) this.#down.delete(address);
    }
    for (const [address, sinceMs] of this.#left) {
      if (now.monoMs - sinceMs < Math.min(restartMs, this.#forgetAfterMs))
        return { ok: false, why: `${address} was stopped, and may come back` };
    }
    const present = members
      .filter(({ state }) => state === "alive")
      .map(({ address, nodeId }): Participant => ({ address, nodeId }));
    // Later a node that was left behind would ask so many members, and find nobody else who knows.
    if (present.length < this.#witnesses && this.#met.size >= this.#witnesses) {
      return { ok: false, why: "too few members are there" };
    }
    const unmet =
      now.monoMs - this.#startedMs < this.#forgetAfterMs ? this.#unmet(members) : undefined;
    if (unmet !== undefined) return { ok: false, why: `${unmet} was not met yet` };
    return this.#isMajority(now, present, collection)
      ? { ok: true, members: present }
      : { ok: false, why: "most members are gone" };
  }

  #meet(other: Address): void {
    if (this.#met.size < this.#witnesses) this.#met.add(other);
  }

  /** An address that this node was started with, and of which membership has not heard yet. */
  #unmet(members: readonly Member[]): Address | undefined {
    const listed = new Set(members.map(({ address }) => address));
    const known = this.#known.find((address) => !listed.has(address) && !this.#left.has(address));
    if (known !== undefined) return known;
    const seeds = this.#seeds.filter((address) => !listed.has(address));
    // As many members as there are such seeds may be these under other names.
    const others = [...listed].filter((address) => !this.#seeds.includes(address));
    return seeds.length > others.length ? seeds[0] : undefined;
  }

  /**
   * Whether more than half of the voters are present, or half of them and the first. Voters are the members of the
   * last round; before the first round, all members that this node has known.
   */
  #isMajority(now: Now, present: readonly Participant[], { era, members }: Collection): boolean {
    const addresses = new Set(present.map(({ address }) => address));
    const nodes = new Set(present.map(({ nodeId }) => nodeId));
    // A node may have moved, or have a new disk.
    const isHere = ({ address, nodeId }: Participant): boolean =>
      addresses.has(address) || nodes.has(nodeId);
    const known = era > 0 ? members : [...present, ...this.#down.values()];
    const voters = known
      .filter((one) => !this.#left.has(one.address) && (isHere(one) || this.#mayVote(now, one)))
      .toSorted((a, b) => compareIds(a.address, b.address));
    const [first] = voters;
    const count = voters.filter(isHere).length;
    if (first === undefined || 2 * count !== voters.length) return 2 * count >= voters.length;
    return isHere(first);
  }

  /** An absent member has not been away for too long. One that this node never saw may have left when it started. */
  #mayVote(now: Now, { address }: Participant): boolean {
    const sinceMs = this.#down.get(address)?.sinceMs ?? this.#startedMs;
    return now.monoMs - sinceMs < votesForTimes * this.#forgetAfterMs;
  }
}
