/**
 * Finds voters that are not at the address that the group lists (AG26), and distinguishes a voter that has moved from a clone of a
 * voter that still runs (AG27). It needs no leader, since all voters may have moved at once.
 */
import type { Address } from "../base/ids.ts";
import { placeholderOf } from "../swim/whereabouts.ts";
import type { Announcement, Context } from "./messages.ts";
import type { Group, VoterName } from "./state.ts";

/** Any member may be another voter that has moved, so a voter announces its address to all members, this many at a time. */
const membersAtOnce = 64;

export class Locator {
  readonly #context: Context;
  readonly #id: string;
  readonly #members: () => readonly Address[];
  #group: Group | null = null;
  #listed = new Map<string, Address>();
  /** Where each listed voter was last heard. */
  readonly #heard = new Map<string, { readonly address: Address; readonly atMs: number }>();
  /**
   * A voter at a new address does not vote until this time, so that the original can object if this node is a clone. Null until
   * the node finds that it has moved; infinite once it is known to be a clone.
   */
  #mutedUntilMs: number | null = null;
  #announceAtMs = -Infinity;
  #nextMember = 0;

  constructor(context: Context, id: string, members: () => readonly Address[]) {
    this.#context = context;
    this.#id = id;
    this.#members = members;
  }

  /** Whether the group lists this node's id at another address. */
  get hasMoved(): boolean {
    return (this.#listed.get(this.#id) ?? this.#context.address) !== this.#context.address;
  }

  /** Whether the node must not act as a voter. */
  get isMuted(): boolean {
    return this.#context.nowMs < (this.#mutedUntilMs ?? -Infinity);
  }

  see(group: Group | null): void {
    if (group === null || group === this.#group) return;
    const listed = new Map([...group.voters, ...group.wanted].map((one) => [one.id, one.address]));
    for (const [id, { address }] of this.#heard)
      if (![address, this.#listed.get(id)].includes(listed.get(id))) this.#heard.delete(id);
    [this.#group, this.#listed] = [group, listed];
    const { nowMs, config } = this.#context;
    if (this.hasMoved) this.#mutedUntilMs ??= nowMs + 3 * config.electionMs;
  }

  addressOf({ id, address }: VoterName): Address {
    if (id === this.#id) return this.#context.address;
    return this.#heard.get(id)?.address ?? this.#listed.get(id) ?? address;
  }

  /** Notes where a voter is. @returns false if another node has just spoken as that voter */
  admits(id: string, address: Address): boolean {
    const { nowMs, config } = this.#context;
    const last = this.#heard.get(id);
    if (last && last.address !== address && nowMs - last.atMs < config.electionMs) return false;
    if (this.#listed.has(id)) this.#heard.set(id, { address, atMs: nowMs });
    return true;
  }

  /** Tells the listed addresses and some members where this voter is, unless it has just done so. */
  announce(): void {
    const { nowMs, config, address, send } = this.#context;
    if (nowMs < this.#announceAtMs) return;
    this.#announceAtMs = nowMs + config.electionMs / 2;
    const members = this.#members();
    if (this.#nextMember >= members.length) this.#nextMember = 0;
    const some = members.slice(this.#nextMember, (this.#nextMember += membersAtOnce));
    const voter = { id: this.#id, is: this.isMuted ? "asking" : "here" } as const;
    for (const to of new Set([...this.#listed.values(), ...some]))
      if (to !== address) send(to, { kind: "who", voter });
  }

  /** Handles an announcement. Of two nodes with one id, the one at the listed address keeps it, or else the lower address. */
  receive(from: Address, { id, is }: Announcement): void {
    const { address, out, send } = this.#context;
    if (from === address || this.#mutedUntilMs === Infinity) return;
    if (id !== this.#id) {
      if (is === "here") this.admits(id, from);
    } else if (is !== "taken") {
      if (!this.hasMoved || address < from) send(from, { kind: "who", voter: { id, is: "taken" } });
    } else if (this.hasMoved) {
      this.#mutedUntilMs = Infinity;
      out.push({ type: "copy", of: from });
    }
  }
}

/** The group's voters at their present addresses; null if none has moved. */
export function relocated(
  { voters, wanted }: Group,
  addressOf: Context["addressOf"],
): Pick<Group, "voters" | "wanted"> | null {
  const moved = [...voters, ...wanted].filter((one) => addressOf(one) !== one.address);
  if (moved.length === 0) return null;
  const relocate = (one: VoterName): VoterName => {
    const address = addressOf(one);
    const isTaken = moved.some((other) => other.id !== one.id && addressOf(other) === address);
    return {
      id: one.id,
      address: isTaken && !moved.includes(one) ? placeholderOf(address, one.id) : address,
    };
  };
  return { voters: voters.map(relocate), wanted: wanted.map(relocate) };
}
