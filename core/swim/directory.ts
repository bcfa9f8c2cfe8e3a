/**
 * Interns the identities known to a process. Memberships hold small integers instead: a `slot` stands for an address,
 * an `entry` for an identity at that address. A production process has one membership and one directory. A simulator
 * shares one directory among all its nodes, which lets 10,000 nodes know 10,000 members each. What a member *knows* is
 * only in its own list: the directory just avoids storing an identity twice.
 */
import { assert } from "../base/assert.ts";
import { hashText, mix32 } from "../base/hash.ts";
import { type Address, compareIds, type NodeId, stemOf } from "../base/ids.ts";
import { Writer } from "../wire/writer.ts";
import { AliveViews } from "./alive-views.ts";
import { MemberViews } from "./member-views.ts";
import type { SeededList } from "./member-list.ts";
import { type Identity, type Tag, tagOf, writeIdentity } from "./identity.ts";

const initialCapacity = 64;

interface RememberedList {
  readonly identities: readonly Identity[];
  readonly entries: Int32Array;
  readonly drops: number;
}

/** Stores each identity once for all replicas that share it. A host only creates one and passes it to them. */
export class Directory {
  // These arrays are indexed by entry.
  readonly #identities: (Identity | undefined)[] = [];
  readonly #bodies: (Uint8Array | undefined)[] = [];
  #tagLo = new Uint32Array(initialCapacity);
  #tagHi = new Uint16Array(initialCapacity);
  #slots = new Int32Array(initialCapacity);
  #references = new Uint32Array(initialCapacity);
  readonly #freeEntries: number[] = [];
  #entries = 0;
  readonly #byNode = new Map<string | undefined, readonly number[]>();

  // These arrays are indexed by slot.
  readonly #addresses: (Address | undefined)[] = [];
  #groups = new Uint8Array(initialCapacity);
  #slotEntries = new Uint32Array(initialCapacity);
  /** The entry interned last at the slot: a short cut for an identity object that was seen before. */
  #lastEntries = new Int32Array(initialCapacity);
  readonly #freeSlots: number[] = [];
  readonly #slotOf = new Map<Address, number>();
  readonly alive = new AliveViews();
  /** Shared views of the members, such as by region. */
  readonly views = new MemberViews();
  /** A template, copied by the next list that is seeded with the same members. */
  seeded: SeededList | null = null;
  #addressHis = new Int32Array(initialCapacity);
  #addressLos = new Int32Array(initialCapacity);
  /** Slots in use, sorted by address. Reset when a slot is added or freed. */
  #sortedSlots: Int32Array | null = null;

  /**
   * A hash table of the entries by tag (identity hash), with open addressing. Holds entry + 1, or 0 if free. Its size is a power
   * of two, at most half used.
   */
  #table = new Int32Array(initialCapacity * 2);

  /** How many entries were dropped so far. After a drop, a cached entry number may belong to another identity. */
  #drops = 0;
  #lastList: RememberedList = { identities: [], entries: new Int32Array(0), drops: -1 };

  readonly #writer = new Writer();
  readonly #tag: Tag = { hi: 0, lo: 0 };

  /** Scratch marks on slots, for the handler of the current message. */
  #marks = new Uint32Array(initialCapacity);
  #mark = 0;

  /** One more than the highest slot ever used. */
  get slotCount(): number {
    return this.#addresses.length;
  }

  get size(): number {
    return this.#entries - this.#freeEntries.length;
  }

  /** The slot of an address; −1 if no node of this process knows it. */
  slotOf(address: Address): number {
    return this.#slotOf.get(address) ?? -1;
  }

  addressOf(slot: number): Address {
    const address = this.#addresses[slot];
    assert(address !== undefined, "a slot in use has an address");
    return address;
  }

  /** Slots in use, in code unit order of their addresses: sorted once for all lists that need that order. */
  sortedSlots(): Int32Array {
    if (this.#sortedSlots === null) {
      const addresses = [...this.#slotOf.keys()].sort(compareIds);
      this.#sortedSlots = Int32Array.from(addresses, (address) => this.slotOf(address));
    }
    return this.#sortedSlots;
  }

  /** The high 32 bits of the address's 64-bit hash. */
  addressHi(slot: number): number {
    return this.#addressHis[slot] as number;
  }

  addressLo(slot: number): number {
    return this.#addressLos[slot] as number;
  }

  /** The group (hash bucket) of the slot's address in member list digests: 0–255, the same in every process. */
  groupOf(slot: number): number {
    return this.#groups[slot] as number;
  }

  identityOf(entry: number): Identity {
    const identity = this.#identities[entry];
    assert(identity !== undefined, "an entry in use has an identity");
    return identity;
  }

  /** The entries of this node, at any address and across rebuilds. */
  entriesOf(node: NodeId): readonly number[] {
    return this.#byNode.get(stemOf(node)) ?? [];
  }

  /** The encoded identity (`writeIdentity`). */
  bodyOf(entry: number): Uint8Array {
    const body = this.#bodies[entry];
    assert(body !== undefined, "an entry in use has a body");
    return body;
  }

  slotOfEntry(entry: number): number {
    return this.#slots[entry] as number;
  }

  tagLo(entry: number): number {
    return this.#tagLo[entry] as number;
  }

  tagHi(entry: number): number {
    return this.#tagHi[entry] as number;
  }

  /** The entry of the identity with this tag (48-bit hash); −1 if there is none. */
  entryByTag(hi: number, lo: number): number {
    const mask = this.#table.length - 1;
    for (let at = mix32(lo) & mask; ; at = (at + 1) & mask) {
      const entry = (this.#table[at] as number) - 1;
      if (entry < 0) return -1;
      if (this.#tagLo[entry] === lo && this.#tagHi[entry] === hi) return entry;
    }
  }

  /** The entry of an identity, created if needed. The caller holds a reference and must `release` it. */
  intern(identity: Identity): number {
    const slot = this.slotOf(identity.address);
    const last = slot < 0 ? -1 : (this.#lastEntries[slot] as number);
    if (last >= 0 && this.#identities[last] === identity) {
      this.retain(last);
      return last;
    }
    const w = this.#writer;
    w.reset();
    writeIdentity(w, identity);
    return this.#internBody(w.finish(), identity);
  }

  /**
   * `intern` for many identities. Reuses the last result if given the same array again, as when a simulator starts node
   * after node.
   */
  internAll(identities: readonly Identity[]): Int32Array {
    const last = this.#lastList;
    if (last.identities === identities && last.drops === this.#drops) {
      for (const entry of last.entries) this.retain(entry);
      return last.entries;
    }
    this.seeded = null;
    const entries = Int32Array.from(identities, (identity) => this.intern(identity));
    this.#lastList = { identities, entries, drops: this.#drops };
    return entries;
  }

  /** As `intern`, given the identity and the exact bytes it was decoded from. */
  internRead(identity: Identity, body: Uint8Array): number {
    return this.#internBody(body.slice(), identity);
  }

  retain(entry: number): void {
    assert((this.#references[entry] as number) > 0, "a retained entry is in use");
    this.#references[entry] = (this.#references[entry] as number) + 1;
  }

  /** Releases a reference. The last one frees the entry, and its slot if no other entry uses that. */
  release(entry: number): void {
    const references = this.#references[entry] as number;
    assert(references > 0, "a released entry was retained");
    this.#references[entry] = references - 1;
    if (references === 1) this.#drop(entry);
  }

  beginMarks(): void {
    if (this.#mark === 0xffff_ffff) {
      this.#marks.fill(0);
      this.#mark = 0;
    }
    this.#mark++;
  }

  mark(slot: number): void {
    if (slot >= this.#marks.length) {
      this.#marks = grown(this.#marks, new Uint32Array(this.#slotEntries.length));
    }
    this.#marks[slot] = this.#mark;
  }

  isMarked(slot: number): boolean {
    return this.#marks[slot] === this.#mark;
  }

  #internBody(body: Uint8Array, identity: Identity): number {
    const tag = this.#tag;
    tagOf(body, tag);
    const known = this.entryByTag(tag.hi, tag.lo);
    if (known >= 0) {
      this.#references[known] = (this.#references[known] as number) + 1;
      return known;
    }
    const entry = this.#freeEntries.pop() ?? this.#entries++;
    if (entry >= this.#tagLo.length) this.#growEntries();
    const slot = this.#slotFor(identity.address);
    this.#identities[entry] = identity;
    this.#byNode.set(stemOf(identity.nodeId), [...this.entriesOf(identity.nodeId), entry]);
    this.#bodies[entry] = body;
    this.#tagLo[entry] = tag.lo;
    this.#tagHi[entry] = tag.hi;
    this.#slots[entry] = slot;
    this.#references[entry] = 1;
    this.#slotEntries[slot] = (this.#slotEntries[slot] as number) + 1;
    this.#lastEntries[slot] = entry;
    if (this.size * 2 > this.#table.length) this.#rebuild(this.#table.length * 2);
    else this.#insert(entry);
    return entry;
  }

  #slotFor(address: Address): number {
    const known = this.#slotOf.get(address);
    if (known !== undefined) return known;
    const slot = this.#freeSlots.pop() ?? this.#addresses.length;
    if (slot >= this.#groups.length) this.#growSlots();
    this.#addresses[slot] = address;
    this.#groups[slot] = groupOfAddress(address);
    const { hi, lo } = hashText(address);
    this.#addressHis[slot] = hi;
    this.#addressLos[slot] = lo;
    this.#slotEntries[slot] = 0;
    this.#slotOf.set(address, slot);
    this.#sortedSlots = null;
    return slot;
  }

  #drop(entry: number): void {
    const slot = this.#slots[entry] as number;
    this.#drops++;
    const { nodeId } = this.identityOf(entry);
    const others = this.entriesOf(nodeId).filter((other) => other !== entry);
    if (others.length > 0) this.#byNode.set(stemOf(nodeId), others);
    else this.#byNode.delete(stemOf(nodeId));
    this.#identities[entry] = undefined;
    this.#bodies[entry] = undefined;
    this.#freeEntries.push(entry);
    this.#remove(entry);
    const left = (this.#slotEntries[slot] as number) - 1;
    this.#slotEntries[slot] = left;
    if (left > 0) return;
    this.#slotOf.delete(this.addressOf(slot));
    this.#sortedSlots = null;
    this.#addresses[slot] = undefined;
    this.#freeSlots.push(slot);
  }

  #insert(entry: number): void {
    const mask = this.#table.length - 1;
    let at = mix32(this.#tagLo[entry] as number) & mask;
    while (this.#table[at] !== 0) at = (at + 1) & mask;
    this.#table[at] = entry + 1;
  }

  /** Removes an entry and moves back the entries that probed past it (Knuth, volume 3, algorithm 6.4R). */
  #remove(entry: number): void {
    const table = this.#table;
    const mask = table.length - 1;
    let hole = mix32(this.#tagLo[entry] as number) & mask;
    while (table[hole] !== entry + 1) {
      assert(table[hole] !== 0, "an entry in use is in the table");
      hole = (hole + 1) & mask;
    }
    table[hole] = 0;
    for (let at = (hole + 1) & mask; table[at] !== 0; at = (at + 1) & mask) {
      const moved = table[at] as number;
      const home = mix32(this.#tagLo[moved - 1] as number) & mask;
      if (((at - home) & mask) >= ((at - hole) & mask)) {
        table[hole] = moved;
        table[at] = 0;
        hole = at;
      }
    }
  }

  #rebuild(length: number): void {
    this.#table = new Int32Array(length);
    for (let entry = 0; entry < this.#entries; entry++) {
      if (this.#identities[entry] !== undefined) this.#insert(entry);
    }
  }

  #growEntries(): void {
    const length = this.#tagLo.length * 2;
    this.#tagLo = grown(this.#tagLo, new Uint32Array(length));
    this.#tagHi = grown(this.#tagHi, new Uint16Array(length));
    this.#slots = grown(this.#slots, new Int32Array(length));
    this.#references = grown(this.#references, new Uint32Array(length));
  }

  #growSlots(): void {
    const length = this.#groups.length * 2;
    this.#groups = grown(this.#groups, new Uint8Array(length));
    this.#addressHis = grown(this.#addressHis, new Int32Array(length));
    this.#addressLos = grown(this.#addressLos, new Int32Array(length));
    this.#lastEntries = grown(this.#lastEntries, new Int32Array(length));
    this.#slotEntries = grown(this.#slotEntries, new Uint32Array(length));
  }
}

function grown<A extends { set(source: A): void }>(from: A, to: A): A {
  to.set(from);
  return to;
}

/** FNV-1a over the UTF-16 units, its bits folded to eight. */
function groupOfAddress(address: Address): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < address.length; i++) {
    hash = Math.imul(hash ^ address.charCodeAt(i), 0x01000193);
  }
  return mix32(hash) & 0xff;
}
