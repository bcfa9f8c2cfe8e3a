/**
 * Decides from which members a node accepts data. Once tombstones are purged, a member that missed the round could
 * bring deleted rows back. So a node that has agreed to a round accepts data only from members that also agreed to it,
 * or that have since started from a snapshot of such a member's database. It asks the others which round they have
 * agreed to. Before the first round it accepts data from all members without asking.
 */
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";

/** The minimum time between two questions to one member. */
const askEveryMs = 500;
/** The most members remembered. Overflow policy: all are discarded, and asked again. */
const maxKnown = 65_536;

interface Known {
  /** The member's current epoch: a restart invalidates this entry. */
  readonly epoch: number;
  /** The latest round that the member has agreed to or takes part in; −1 if it has not reported one. */
  upTo: number;
  askedMs: number;
  /** How many questions it has not answered. */
  asked: number;
  /** Whether its report has been withdrawn once in this epoch. */
  wasDoubted: boolean;
}

export class Admission {
  /** The purge round that a member must have agreed to before its data is accepted; 0 if there is none yet. */
  round = 0;
  readonly #known = new Map<Address, Known>();

  admits(from: Address): boolean {
    return this.round === 0 || (this.#known.get(from)?.upTo ?? -1) >= this.round;
  }

  hasReported(from: Address): boolean {
    return (this.#known.get(from)?.upTo ?? -1) >= 0;
  }

  /**
   * Records a question to a member that was not admitted.
   * @returns how many questions it has not answered, including this one; 0 if it is too soon to ask again
   */
  ask(now: Now, from: Address, epoch: number): number {
    const known = this.#of(from, epoch);
    if (now.monoMs - known.askedMs < askEveryMs) return 0;
    known.askedMs = now.monoMs;
    return ++known.asked;
  }

  /**
   * Withdraws a member's admission until it reports again. This happens once in an epoch, so that a member which stands
   * by its report is not refused for ever. @returns whether it was withdrawn
   */
  doubt(from: Address): boolean {
    const known = this.#known.get(from);
    if (known === undefined || known.wasDoubted) return false;
    known.wasDoubted = true;
    known.upTo = -1;
    return true;
  }

  /** Records which round a member has agreed to. @returns whether the member is newly admitted */
  told(from: Address, epoch: number, upTo: number): boolean {
    const before = this.admits(from);
    const known = this.#of(from, epoch);
    known.upTo = upTo;
    known.asked = 0;
    return !before && this.admits(from);
  }

  /**
   * This node takes part in a round with these members, by their epochs. Being listed proves nothing about a member's
   * data, so only members that were already admitted stay admitted. All others must report their round first.
   * @param before the round that a member had to have agreed to until now; 0: none
   */
  joined(round: number, members: ReadonlyMap<Address, number>, before: number): void {
    for (const [address, known] of this.#known) if (!members.has(address)) known.upTo = -1;
    for (const [address, epoch] of members) {
      const known = this.#of(address, epoch);
      if (before === 0 || known.upTo >= before) known.upTo = round;
    }
  }

  /** Records a member's current epoch, which invalidates what was known under an earlier one. */
  restarted(about: Address, epoch: number): void {
    const known = this.#known.get(about);
    if (known !== undefined && known.epoch !== epoch) this.#known.delete(about);
  }

  discard(about: Address): void {
    this.#known.delete(about);
  }

  #of(address: Address, epoch: number): Known {
    let known = this.#known.get(address);
    if (known === undefined || known.epoch !== epoch) {
      if (this.#known.size >= maxKnown) this.#known.clear();
      known = { epoch, upTo: -1, askedMs: -Infinity, asked: 0, wasDoubted: false };
      this.#known.set(address, known);
    }
    return known;
  }
}
