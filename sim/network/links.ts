/**
 * The simulated network's directed links, created on first use. Each has one connection per plane (class of messages), and the
 * time of its next round-trip report. A link is an index and its state a 64-byte record in one array, because every message reads
 * it twice and a large cluster has a million links.
 */
import { assert } from "../../core/base/assert.ts";

const maxNodes = 16_384;
const recordNumbers = 8;
// Offsets in a record. `lastArrival` and `connection` have one entry for each of the three planes, at offset + plane.
const lastArrival = 0;
/** The connection's generation times two, plus one while the timeout of a broken connection is pending. */
const connection = 3;
const nextRtt = 6;
const firstLinks = 64;

export class Links {
  #count = 0;
  #records = new Float64Array(firstLinks * recordNumbers);
  /** By link: its `pairOf` key. */
  #pairs = new Int32Array(firstLinks);
  /** Hash table by pair, with open addressing. Holds link + 1, or 0 for a free slot. At most half full. */
  #table = new Int32Array(firstLinks * 2);

  /** The link from `from` to `to`. */
  find(from: number, to: number): number {
    const pair = pairOf(from, to);
    const mask = this.#table.length - 1;
    let slot = slotOf(pair, mask);
    for (;;) {
      const link = (this.#table[slot] as number) - 1;
      if (link < 0) return this.#add(pair);
      if (this.#pairs[link] === pair) return link;
      slot = (slot + 1) & mask;
    }
  }

  fromOf(link: number): number {
    return Math.floor((this.#pairs[link] as number) / maxNodes);
  }

  toOf(link: number): number {
    return (this.#pairs[link] as number) % maxNodes;
  }

  /** The generation of the plane's current connection. */
  generation(link: number, plane: number): number {
    return (this.#records[link * recordNumbers + connection + plane] as number) >> 1;
  }

  /**
   * Breaks the current connection and starts a new generation. Returns false if an earlier break's timeout is still
   * pending.
   */
  break(link: number, plane: number): boolean {
    const at = link * recordNumbers + connection + plane;
    const before = this.#records[at] as number;
    this.#records[at] = (before | 1) + 2;
    return (before & 1) === 0;
  }

  givenUp(link: number, plane: number): void {
    const at = link * recordNumbers + connection + plane;
    assert(((this.#records[at] as number) & 1) === 1, "a connection is given up after it broke");
    this.#records[at] = (this.#records[at] as number) - 1;
  }

  /**
   * Returns the arrival time: `atUs`, or the plane's latest arrival if that is later, so that messages stay in order.
   */
  arriveInOrder(link: number, plane: number, atUs: number): number {
    const at = link * recordNumbers + lastArrival + plane;
    const last = this.#records[at] as number;
    if (last >= atUs) return last;
    this.#records[at] = atUs;
    return atUs;
  }

  nextRttUs(link: number): number {
    return this.#records[link * recordNumbers + nextRtt] as number;
  }

  setNextRttUs(link: number, us: number): void {
    this.#records[link * recordNumbers + nextRtt] = us;
  }

  #add(pair: number): number {
    if (this.#count === this.#pairs.length) this.#grow();
    const link = this.#count++;
    this.#pairs[link] = pair;
    this.#insertIntoTable(link);
    return link;
  }

  #insertIntoTable(link: number): void {
    const mask = this.#table.length - 1;
    let slot = slotOf(this.#pairs[link] as number, mask);
    while (this.#table[slot] !== 0) slot = (slot + 1) & mask;
    this.#table[slot] = link + 1;
  }

  #grow(): void {
    const links = this.#pairs.length * 2;
    const pairs = new Int32Array(links);
    pairs.set(this.#pairs);
    this.#pairs = pairs;
    const records = new Float64Array(links * recordNumbers);
    records.set(this.#records);
    this.#records = records;
    this.#table = new Int32Array(links * 2);
    for (let link = 0; link < this.#count; link++) this.#insertIntoTable(link);
  }
}

/** Encodes a pair of nodes as one small integer key. */
export function pairOf(from: number, to: number): number {
  return from * maxNodes + to;
}

function slotOf(pair: number, mask: number): number {
  const mixed = Math.imul(pair, 0x9e3779b1);
  return (mixed ^ (mixed >>> 15)) & mask;
}
