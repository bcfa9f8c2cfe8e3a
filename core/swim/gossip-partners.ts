/**
 * Chooses whom a member of a large cluster gossips to (rule SW36). A member that is picked at random among hundreds needs a
 * handshake first, which costs both sides as much as seven datagrams. The members that were probed last are just as random, and
 * already connected. As a side effect, gossip to a new member builds up gradually.
 */
import type { Rng } from "../base/rng.ts";
import type { MemberList } from "./member-list.ts";

/** The number of times that a rumor is told among 10,000 members, so that each telling goes to another partner. */
const partners = 20;

export class GossipPartners {
  readonly #slots = new Int32Array(partners).fill(-1);
  #oldest = 0;
  #turn = 0;
  /** How many peers there were when the partners were last drawn. */
  #drawnAmong = 0;

  probed(slot: number): void {
    if (!this.#slots.includes(slot)) this.#slots[this.#oldest++ % partners] = slot;
  }

  /** The next partner in turn. One that is gone, or among `taken`, is replaced by a random peer. */
  next(memberList: MemberList, rng: Rng, taken: readonly number[]): number {
    // After a mass join or a partition, too many members would be nobody's partner.
    if (memberList.peers > this.#drawnAmong * 1.125) {
      this.#slots.fill(-1);
      this.#drawnAmong = memberList.peers;
    }
    this.#drawnAmong = Math.min(this.#drawnAmong, memberList.peers);
    const at = this.#turn++ % partners;
    const slot = this.#slots[at] as number;
    if (memberList.entryAt(slot) >= 0 && memberList.isPeer(slot) && !taken.includes(slot))
      return slot;
    return (this.#slots[at] = memberList.peerAt(rng.below(memberList.peers)));
  }
}
