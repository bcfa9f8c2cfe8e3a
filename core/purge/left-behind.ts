/**
 * Decides whether the others have purged tombstones without this node. If so, the node discards its data, except for
 * what no other node has. If members are not trusted, one member's claim is not enough for that: several must confirm
 * it.
 */
import type { Address, NodeId } from "../base/ids.ts";
import type { PurgerOptions } from "./context.ts";

/** A node that is excluded from a round for this long counts as left behind. An empty one loses nothing by that. */
export const leftOutMs = { usual: 10_000, whenEmpty: 3000 };
/** How many members that claim this node was left behind are remembered. Overflow policy: the oldest is discarded. */
const maxAhead = 16;
/** The size limit of `#unknowing`. Overflow policy: further members are assumed to be able to confirm a claim. */
const maxUnknowing = 1024;

export class LeftBehind {
  readonly #options: PurgerOptions;
  /** Members that claim that this node was left behind, with their eras (last purge rounds) and who they were at the time. */
  readonly #ahead = new Map<
    Address,
    { readonly era: number; readonly nodeId: NodeId | undefined }
  >();
  /** Members that cannot know whether this node was left behind: they have just started empty, or missed the purge too. */
  readonly #unknowing = new Set<Address>();
  /** Whether enough members have confirmed that this node was left behind. This is final: the node must be rebuilt. */
  sure = false;

  constructor(options: PurgerOptions) {
    this.#options = options;
  }

  /** Whether this member claims that this node was left behind. */
  isSaidBy(member: Address): boolean {
    return this.#ahead.has(member);
  }

  /** Whether the claim from this address was that of another node, as before the loss of a disk. */
  isSaidByFormer(member: Address): boolean {
    const nodeId = this.#ahead.get(member)?.nodeId;
    return nodeId !== undefined && nodeId !== this.#options.membership.identityOf(member)?.nodeId;
  }

  says(member: Address, era: number): void {
    this.#unknowing.delete(member);
    this.#ahead.delete(member);
    this.#ahead.set(member, { era, nodeId: this.#options.membership.identityOf(member)?.nodeId });
    if (this.#ahead.size > maxAhead) this.#ahead.delete(this.#ahead.keys().next().value as Address);
    this.#judge();
  }

  /**
   * Records that a member does not, or no longer, claim that this node was left behind.
   * @param knows whether the member is in a position to know
   */
  denies(member: Address, knows: boolean): void {
    if (!this.sure) this.#ahead.delete(member);
    if (knows) this.#unknowing.delete(member);
    else if (this.#unknowing.size < maxUnknowing) this.#unknowing.add(member);
    this.#judge();
  }

  discard(member: Address): void {
    if (!this.sure) this.#ahead.delete(member);
    this.#unknowing.delete(member);
  }

  /** The members that can send this node a snapshot, starting with a random one. */
  senders(): Address[] {
    const all = [...this.#ahead.keys()];
    return [...all.splice(this.#options.rng.below(all.length)), ...all];
  }

  /** The latest era that enough of the confirming members have reached. */
  get era(): number {
    const eras = Array.from(this.#ahead.values(), ({ era }) => era).sort((a, b) => b - a);
    return eras[Math.min(this.#needed, eras.length) - 1] ?? 0;
  }

  #judge(): void {
    if (this.#ahead.size > 0 && this.#ahead.size >= this.#needed) this.sure = true;
  }

  /** How many members must confirm that this node was left behind: never more than are in a position to know. */
  get #needed(): number {
    const { witnesses, members } = this.#options;
    if (witnesses === 1) return 1;
    const knowing = members.alivePeers().filter(({ address }) => !this.#unknowing.has(address));
    return Math.max(1, Math.min(witnesses, knowing.length));
  }
}
