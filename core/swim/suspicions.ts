/**
 * The open suspicions of one node, in flat arrays (Lifeguard, section IV-B). Each records its accusers, because
 * independent accusers shorten the timeout. A death learned in a state exchange, or of a member never suspected here,
 * counts as one accuser called hearsay. Alone it confirms nothing. With one first-hand accuser it counts as all
 * confirmations, since a whole side of a partition already reached that decision.
 */
import { assert } from "../base/assert.ts";

/** The most accusers kept: the first one, and Lifeguard's k = 2 confirmations. */
export const maxAccusers = 3;

/** The accuser tag that stands for a second-hand report. Only one identity in four billion has this tag. */
export const hearsay = 0;

// Layout of one suspicion in the array.
const words = 5 + maxAccusers;
const slotWord = 0;
const startedWord = 1;
const deadlineWord = 2;
const countWord = 3;
const sparedWord = 4;
const accuserWord = 5;

export class Suspicions {
  #cells = new Float64Array(0);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  slotAt(index: number): number {
    return this.#cells[index * words + slotWord] as number;
  }

  startedAt(index: number): number {
    return this.#cells[index * words + startedWord] as number;
  }

  deadlineAt(index: number): number {
    return this.#cells[index * words + deadlineWord] as number;
  }

  setDeadline(index: number, deadlineMs: number): void {
    this.#cells[index * words + deadlineWord] = deadlineMs;
  }

  accusersAt(index: number): number {
    return this.#cells[index * words + countWord] as number;
  }

  accuserAt(index: number, which: number): number {
    return this.#cells[index * words + accuserWord + which] as number;
  }

  /** How many times the decision was postponed because a suspect answered the final pings. */
  sparedAt(index: number): number {
    return this.#cells[index * words + sparedWord] as number;
  }

  spare(index: number, deadlineMs: number): void {
    this.#cells[index * words + sparedWord] = this.sparedAt(index) + 1;
    this.setDeadline(index, deadlineMs);
  }

  restart(index: number, nowMs: number, leastMs: number): void {
    this.#cells[index * words + startedWord] = nowMs;
    this.setDeadline(index, Math.max(this.deadlineAt(index), nowMs + leastMs));
  }

  /** Returns the new suspicion's index, valid until the next `close`. */
  open(slot: number, nowMs: number): number {
    if ((this.#size + 1) * words > this.#cells.length) this.#grow();
    const at = this.#size * words;
    this.#cells[at + slotWord] = slot;
    this.#cells[at + startedWord] = nowMs;
    this.#cells[at + deadlineWord] = Infinity;
    this.#cells[at + countWord] = 0;
    this.#cells[at + sparedWord] = 0;
    return this.#size++;
  }

  /** Moves the last suspicion to `index` and returns its slot, or −1 if the closed one was the last. */
  close(index: number): number {
    assert(index < this.#size, "the suspicion being closed is open");
    const last = --this.#size;
    if (index === last) return -1;
    this.#cells.copyWithin(index * words, last * words, (last + 1) * words);
    return this.slotAt(index);
  }

  /** Adds an accuser. Returns true if it is new and fits, which makes it worth gossiping. */
  accuse(index: number, accuser: number): boolean {
    const count = this.accusersAt(index);
    for (let i = 0; i < count; i++) if (this.accuserAt(index, i) === accuser) return false;
    if (count === maxAccusers) return false;
    this.#cells[index * words + accuserWord + count] = accuser;
    this.#cells[index * words + countWord] = count + 1;
    return true;
  }

  /** The number of independent confirmations. Hearsay plus one accuser counts as all `wanted`. */
  confirmations(index: number, wanted: number): number {
    const count = this.accusersAt(index);
    for (let i = 0; i < count; i++) {
      if (this.accuserAt(index, i) === hearsay) return count > 1 ? wanted : 0;
    }
    return Math.max(0, count - 1);
  }

  /**
   * Extends the deadlines by the time in which this node could not receive messages.
   * @param latestStartMs limits this for a suspicion that began only afterwards, from a message that had waited
   */
  postpone(lostMs: number, latestStartMs = Infinity): void {
    for (let i = 0; i < this.#size; i++) {
      const byMs = Math.min(lostMs, Math.max(0, latestStartMs - this.startedAt(i)));
      this.#cells[i * words + startedWord] = this.startedAt(i) + byMs;
      this.#cells[i * words + deadlineWord] = this.deadlineAt(i) + byMs;
    }
  }

  nextDeadline(): number {
    let next = Infinity;
    for (let i = 0; i < this.#size; i++) {
      const deadline = this.deadlineAt(i);
      if (deadline < next) next = deadline;
    }
    return next;
  }

  #grow(): void {
    const cells = new Float64Array(Math.max(8, this.#size * 2) * words);
    cells.set(this.#cells);
    this.#cells = cells;
  }
}
