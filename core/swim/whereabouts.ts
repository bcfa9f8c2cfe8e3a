/**
 * Follows a member from one address to another (SW38, SW39). Lists and messages refer to members by address. So a member whose
 * address another has taken gets a placeholder, a made-up address at which nothing listens.
 */
import { type Address, type NodeId, stemOf } from "../base/ids.ts";
import { utf8Length } from "../base/utf8.ts";
import { maxAddressBytes } from "../wire/limits.ts";
import type { Member } from "./member-list.ts";

/** What a member keeps when it moves. The files of earlier releases may lack either part. */
export interface MemberKey {
  readonly name?: string | undefined;
  readonly nodeId: NodeId | null;
}

export type Listed = Pick<Member, "address" | "name" | "nodeId" | "epoch" | "state">;

/**
 * Compares both name and node id, since neither is enough alone: nodes on one machine share its name by default, and clones share
 * a node id.
 */
export function isSameMember(known: MemberKey, other: MemberKey): boolean {
  const hasSameStem =
    known.nodeId === other.nodeId || stemOf(known.nodeId) === stemOf(other.nodeId);
  return hasSameStem && (known.name ?? other.name) === other.name;
}

/** Whether the new holder of an address is another member, and not the known one with a new disk or name. */
export function isDisplaced(known: MemberKey, holder: MemberKey): boolean {
  return known.nodeId !== holder.nodeId && (known.name ?? holder.name) !== holder.name;
}

export function placeholderOf(address: Address, name = ""): Address {
  const whole = `${address}/${name}`;
  return (utf8Length(whole) <= maxAddressBytes ? whole : `/${name}`) as Address;
}

export function isPlaceholder(address: string): boolean {
  return address.includes("/");
}

/** The address from which a placeholder was made; any other address is returned as it is. */
export function lastAddressOf(address: string): Address {
  return (isPlaceholder(address) ? address.slice(0, address.indexOf("/")) : address) as Address;
}

/** The name in a placeholder; undefined if it has none, or for any other address. */
export function nameIn(address: Address): string | undefined {
  return isPlaceholder(address) ? address.slice(address.indexOf("/") + 1) || undefined : undefined;
}

export class Whereabouts {
  readonly holders: ReadonlyMap<Address, Listed>;
  readonly #members: readonly Listed[];
  /** Made when a member is first not found at its address, which is rare. */
  #byNode: ReadonlyMap<string | undefined, Listed[]> | undefined;

  constructor(members: readonly Listed[]) {
    const holders = new Map<Address, Listed>();
    for (const one of members) holders.set(one.address, one);
    this.holders = holders;
    this.#members = members;
  }

  /** The present address or placeholder of the member that was known at `address`. */
  of(address: Address, known: MemberKey): Address {
    const holder = this.holders.get(address);
    // Until it has left, it may be running beside a copy of itself.
    if (holder && holder.state !== "left" && isSameMember(known, holder)) return address;
    this.#byNode ??= Map.groupBy(this.#members, (one) => stemOf(one.nodeId));
    const entries =
      this.#byNode.get(stemOf(known.nodeId))?.filter((one) => isSameMember(known, one)) ?? [];
    const [latest] = entries.sort((a, b) => b.epoch - a.epoch);
    if (latest !== undefined) return latest.address;
    return holder && isDisplaced(known, holder) ? placeholderOf(address, known.name) : address;
  }
}

/** The list without the entries that members have left behind at their former addresses. */
export function withoutFormerAddresses<T extends Listed>(members: readonly T[]): readonly T[] {
  if (members.every(({ state }) => state !== "left")) return members;
  const whereabouts = new Whereabouts(members);
  return members.filter(
    (one) => one.state !== "left" || whereabouts.of(one.address, one) === one.address,
  );
}

/** What users see: an entry that has left is omitted once its name has started again, even with a new disk. */
export function shownMembers<T extends Omit<Listed, "address" | "nodeId">>(all: readonly T[]): T[] {
  const byName = Map.groupBy(all, ({ name }) => name);
  return all.filter(
    ({ name, state, epoch }) =>
      state !== "left" || !byName.get(name)?.some((other) => other.epoch > epoch),
  );
}
