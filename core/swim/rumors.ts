/**
 * The queue of members whose news this node still has to pass on, least-sent first (SWIM, section 4.1). A rumor is only a slot
 * (the number of a member's address) and a count. Its content is read from the member list when it is sent, so newer news replaces
 * older automatically, and the queue is bounded by the number of members.
 */
import { assert } from "../base/assert.ts";
import type { MemberList } from "./member-list.ts";
import { SlotList } from "./slot-list.ts";

// A member's rumor word in the member list is its queue position · 256 + the told bit + the full bit + times sent; 0 if it
// has no rumor.
const placeUnit = 256;
const toldBit = 0x80;
/** Send the whole identity: the member is new, so others cannot recognize it by its tag (identity hash). */
const fullBit = 0x40;
const sentBits = 0x3f;

/** The largest send count that fits. The retransmit limit λ·⌈log10(n+1)⌉ is only 20 at 10,000 members. */
const maxSent = 0x3f;

/** Scratch space of `pick`: the number of rumors for each send count. */
const counts = new Int32Array(maxSent + 2);

export class Rumors {
  readonly #memberList: MemberList;
  readonly #queue = new SlotList();
  #size = 0;

  constructor(memberList: MemberList) {
    this.#memberList = memberList;
  }

  get size(): number {
    return this.#size;
  }

  has(slot: number): boolean {
    return this.#memberList.rumorAt(slot) !== 0;
  }

  isFull(slot: number): boolean {
    return (this.#memberList.rumorAt(slot) & fullBit) !== 0;
  }

  sent(slot: number): number {
    return this.#memberList.rumorAt(slot) & sentBits;
  }

  /** Starts a rumor, or resets its count. Once set, `full` stays until the rumor ends. */
  add(slot: number, full: boolean): void {
    const held = this.#memberList.rumorAt(slot);
    const place = held === 0 ? this.#queue.push(slot) : Math.floor(held / placeUnit);
    this.#size = this.#queue.length;
    const flag = full ? fullBit : held & fullBit;
    this.#memberList.setRumor(slot, place * placeUnit + toldBit + flag);
  }

  remove(slot: number): void {
    const held = this.#memberList.rumorAt(slot);
    if (held === 0) return;
    const place = Math.floor(held / placeUnit);
    assert(this.#queue.at(place) === slot, "a rumor is at its recorded position");
    this.#memberList.setRumor(slot, 0);
    const moved = this.#queue.removeAt(place);
    this.#size = this.#queue.length;
    if (moved < 0) return;
    const word = this.#memberList.rumorAt(moved);
    this.#memberList.setRumor(moved, place * placeUnit + (word & (placeUnit - 1)));
  }

  /** Counts `copies` more of a rumor as sent; at `limit` it ends. */
  advance(slot: number, copies: number, limit: number): void {
    const held = this.#memberList.rumorAt(slot);
    assert(held !== 0 && copies > 0, "an advanced rumor is in the queue");
    const sent = (held & sentBits) + copies;
    if (sent >= limit || sent > maxSent) this.remove(slot);
    else this.#memberList.setRumor(slot, held + copies);
  }

  /** Writes the slots into `into`, fewest-sent first, at most `max`; returns how many. */
  pick(into: Int32Array, max: number): number {
    const size = this.#queue.length;
    if (size === 1) {
      into[0] = this.#queue.at(0);
      return 1;
    }
    counts.fill(0);
    for (let i = 0; i < size; i++) {
      const sent = this.#memberList.rumorAt(this.#queue.at(i)) & sentBits;
      counts[sent + 1] = (counts[sent + 1] as number) + 1;
    }
    for (let i = 1; i < counts.length; i++) {
      counts[i] = (counts[i] as number) + (counts[i - 1] as number);
    }
    for (let i = 0; i < size; i++) {
      const slot = this.#queue.at(i);
      const sent = this.#memberList.rumorAt(slot) & sentBits;
      const at = counts[sent] as number;
      counts[sent] = at + 1;
      if (at < max) into[at] = slot;
    }
    return Math.min(size, max);
  }
}
