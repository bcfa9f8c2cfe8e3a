/** The *ends* of members (records that a member is gone for good), by identity and last address, with anti-entropy digests (MR02). */
import { hashText } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import type { RetiredMember } from "../node/event.ts";
import { isPlaceholder, lastAddressOf, nameIn, placeholderOf } from "../swim/whereabouts.ts";
import { maxEndGroups } from "../wire/record-messages.ts";
import { identityKeyOf, isLater, type Known } from "./record.ts";

export type End = RetiredMember;

/** Longer than an absent member counts by default. */
export const endKeptMs = 60 * 86_400_000;
/** Overflow policy: the oldest are dropped. Only a node that has been away since before such an end still misses the member. */
const maxEnds = 65_536;

export class Ends {
  /** By the member's placeholder (a key made of its address and name), which stays the same if another member takes the address. */
  readonly #all = new Map<Address, End>();
  readonly #byIdentity = new Map<string, End>();
  /** The ends whose addresses nobody is known to have taken since. */
  readonly #byAddress = new Map<Address, End>();
  #sums: Uint32Array | null = null;
  #oldestMs = Infinity;

  get size(): number {
    return this.#all.size;
  }

  /** In the order in which they were learned. */
  list(): End[] {
    return [...this.#all.values()];
  }

  holds(end: End): boolean {
    return this.#all.get(slotOf(end)) === end;
  }

  /** The ends that may be this member's. */
  of(known: Known): End[] {
    if (this.#all.size === 0) return [];
    const { address } = known;
    const name = known.name ?? nameIn(address);
    const identity = identityKeyOf(known);
    const here = this.#byAddress.get(address);
    return [
      this.#all.get(slotOf(known)),
      identity === undefined ? undefined : this.#byIdentity.get(identity),
      name === undefined || here?.name === undefined ? here : undefined,
    ].filter((end, i, all): end is End => end !== undefined && all.indexOf(end) === i);
  }

  /** @returns the end as it is now held; null if it adds nothing new */
  add(heard: End): End | null {
    const name = heard.name ?? nameIn(heard.address);
    let end: End = name === undefined ? heard : { ...heard, name };
    const held = this.#all.get(slotOf(end));
    if (held !== undefined && !isLater(end, held)) return null;
    // The files of releases up to 0.5.0 can have an end twice: without a name, and at its placeholder.
    const twin = this.#byAddress.get(lastAddressOf(end.address));
    if (twin !== undefined && name === undefined && !isLater(end, twin)) return null;
    if (twin !== undefined && twin.name === undefined && hashOf(twin) === hashOf(end)) {
      this.delete(twin);
      end = { ...end, address: twin.address };
    }
    if (held !== undefined) this.delete(held);
    this.#put(end);
    return end;
  }

  delete(end: End): void {
    if (!this.holds(end)) return;
    this.#all.delete(slotOf(end));
    const identity = identityKeyOf(end);
    if (identity !== undefined && this.#byIdentity.get(identity) === end)
      this.#byIdentity.delete(identity);
    if (this.#byAddress.get(end.address) === end) this.#byAddress.delete(end.address);
    this.#count(end, -1);
  }

  /** Detaches an end from its member, which has run at another address since. The end still holds for the former address. */
  disown(end: End): void {
    this.delete(end);
    this.#put({ ...end, nodeId: undefined });
  }

  /** Call with each member that is seen, since it may have taken the address of one that has ended. */
  vacate({ address, name }: Known): void {
    const end = this.#byAddress.get(address);
    if (end?.name === undefined || name === undefined || end.name === name) return;
    this.delete(end);
    this.#put({ ...end, address: slotOf(end) });
  }

  expire(wallMs: number): void {
    if (wallMs - this.#oldestMs <= endKeptMs && this.size <= maxEnds) return;
    const latestFirst = this.list().sort((a, b) => b.atMs - a.atMs);
    this.#oldestMs = Infinity;
    for (const [i, end] of latestFirst.entries()) {
      if (i >= maxEnds || isExpired(end, wallMs)) this.delete(end);
      else this.#oldestMs = end.atMs;
    }
  }

  /** @param groups the number of hash buckets: a power of two, at most `maxEndGroups` */
  digests(groups: number): number[] {
    const digests = new Uint32Array(groups);
    this.#sums?.forEach((sum, i) => (digests[i % groups] = (digests[i % groups] as number) + sum));
    return [...digests];
  }

  /** The ends in the hash buckets whose digests differ from these. */
  unlike(theirs: readonly number[]): End[] {
    const ours = this.digests(theirs.length);
    return this.list().filter((end) => {
      const group = hashOf(end) % theirs.length;
      return ours[group] !== theirs[group];
    });
  }

  #put(end: End): void {
    this.#all.set(slotOf(end), end);
    const identity = identityKeyOf(end);
    if (identity !== undefined) keepLater(this.#byIdentity, identity, end);
    if (!isPlaceholder(end.address)) keepLater(this.#byAddress, end.address, end);
    this.#oldestMs = Math.min(this.#oldestMs, end.atMs);
    this.#count(end, 1);
  }

  #count(end: End, sign: 1 | -1): void {
    const sums = (this.#sums ??= new Uint32Array(maxEndGroups));
    const hash = hashOf(end);
    sums[hash % maxEndGroups] = (sums[hash % maxEndGroups] as number) + sign * hash;
  }
}

export function isExpired({ atMs }: End, wallMs: number): boolean {
  return Math.abs(wallMs - atMs) > endKeptMs;
}

function slotOf({ address, name }: Pick<Known, "address" | "name">): Address {
  return isPlaceholder(address) ? address : placeholderOf(address, name);
}

/** Covers only what every node knows of an end, whichever release has passed it on. */
function hashOf({ address, epoch, incarnation }: End): number {
  return hashText(`${lastAddressOf(address)} ${epoch} ${incarnation}`).hi >>> 0;
}

function keepLater<Key>(index: Map<Key, End>, key: Key, end: End): void {
  const held = index.get(key);
  if (held === undefined || !isLater(held, end)) index.set(key, end);
}
