/**
 * The member list of one node: a flat array of 20 bytes per member, indexed by slot (the address's number in the `Directory`),
 * plus 4 bytes for its place in the probe order. There is no object per member. A member's data is contiguous, because in a large
 * cluster every access is a cache miss. The probe order, the group digests and the alive set are updated with every change.
 */
import { Arena } from "../base/arena.ts";
import { assert } from "../base/assert.ts";
import { mix32 } from "../base/hash.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { MemberState } from "../node/event.ts";
import type { Directory } from "./directory.ts";
import type { Identity } from "./identity.ts";
import { AliveSet } from "./alive-set.ts";
import type { MemberSet, ViewDefinition } from "./member-views.ts";
import { SlotList } from "./slot-list.ts";

/** The number of groups (hash buckets of members) in the finest digest. Coarser digests are sums of these groups. */
export const digestGroups = 256;

const states: readonly MemberState[] = ["alive", "suspect", "down", "left"];
/** The number of 32-bit words stored per member. The offsets of the words follow. */
const cellWords = 5;
/** This word holds (entry + 1)·4 + the state's rank, or 0 for an unknown member. */
const whoWord = 0;
const incarnationWord = 1;
/** For a suspect: its index among the suspicions. If down or left: the second of its departure, on this node's clock. */
const noteWord = 2;
/** This word holds the member's index in the list for its state. */
const positionWord = 3;
/** This word holds the member's entry in the gossip queue; `rumors.ts` defines its bits. */
const rumorWord = 4;

const alive = 0;
const suspect = 1;
const down = 2;
const left = 3;

/** The tag (hash) of an identity has 48 bits. */
const tagRange = 2 ** 48;

export interface Member extends Identity {
  readonly state: MemberState;
  readonly incarnation: number;
}

/** A member list right after `seedAll` has filled it with its initial members, kept as a template. */
export interface SeededList {
  readonly entries: Int32Array;
  readonly cells: Int32Array;
  /** The slots of `entries`, in the same order. */
  readonly slots: Int32Array;
  readonly groups: Uint32Array;
  readonly root: number;
  readonly setDigests: Readonly<Record<MemberSet, number>>;
  readonly living: AliveSet;
  /** Memory for the lists that copy this template. */
  readonly room: Arena;
}

export class MemberList {
  readonly directory: Directory;
  readonly selfSlot: number;
  /** How many times this node has changed its identity. */
  selfChanges = 0;
  #selfEntry: number;
  #cells: Int32Array;
  #capacity: number;
  readonly #groups = new Uint32Array(digestGroups);
  #root = 0;
  /** The sum of the tags of each set's identities. */
  #setDigests: Record<MemberSet, number> = { alive: 0, peers: 0 };
  #known = 0;
  #suspects = 0;
  /** The other members that are alive or suspect. Those before the cursor were probed in this pass. */
  readonly #peers = new SlotList();
  #cursor = 0;
  readonly #downs = new SlotList();
  #downCount = 0;
  readonly #lefts = new SlotList();
  readonly #living: AliveSet;
  /** Checks the entry first: the directory also holds members that only other nodes of the process know. */
  readonly #isAlive = (slot: number): boolean =>
    this.entryAt(slot) >= 0 && this.rankAt(slot) === alive;

  /** Starts with this node alone, alive. Takes over the caller's reference to `selfEntry`. */
  constructor(directory: Directory, selfEntry: number) {
    this.directory = directory;
    this.selfSlot = directory.slotOfEntry(selfEntry);
    this.#capacity = Math.max(8, this.selfSlot + 1);
    this.#cells = new Int32Array(this.#capacity * cellWords);
    this.#selfEntry = selfEntry;
    this.#cells[this.selfSlot * cellWords] = (selfEntry + 1) * 4;
    this.#known = 1;
    this.#count(this.selfSlot, 1);
    this.#living = new AliveSet(directory, this.selfSlot);
  }

  get selfEntry(): number {
    return this.#selfEntry;
  }

  /** The number of known members, this node included, whatever the state. */
  get known(): number {
    return this.#known;
  }

  /** The number of alive or suspect members, this node included. This is the n in all formulas. */
  get size(): number {
    return this.#peers.length + 1;
  }

  get suspects(): number {
    return this.#suspects;
  }

  /** The number of other members that are alive or suspect. */
  get peers(): number {
    return this.#peers.length;
  }

  get downs(): number {
    return this.#downCount;
  }

  get lefts(): number {
    return this.#lefts.length;
  }

  /** The digest of the whole list: the sum of all group digests. Pings carry it, so that peers can compare their lists. */
  get root(): number {
    return this.#root;
  }

  /** One more than the highest slot that may be known here. */
  get capacity(): number {
    return this.#capacity;
  }

  /** The directory entry of the member at a slot; −1 if this list does not know the slot's address. */
  entryAt(slot: number): number {
    if (slot < 0 || slot >= this.#capacity) return -1;
    return ((this.#cells[slot * cellWords] as number) >> 2) - 1;
  }

  /** The state as a number: 0 alive, 1 suspect, 2 down, 3 left. The slot must be known. */
  rankAt(slot: number): number {
    return (this.#cells[slot * cellWords] as number) & 3;
  }

  stateAt(slot: number): MemberState {
    return states[this.rankAt(slot)] as MemberState;
  }

  incarnationAt(slot: number): number {
    return (this.#cells[slot * cellWords + incarnationWord] as number) >>> 0;
  }

  noteAt(slot: number): number {
    return (this.#cells[slot * cellWords + noteWord] as number) >>> 0;
  }

  setNote(slot: number, note: number): void {
    this.#cells[slot * cellWords + noteWord] = note;
  }

  /** The rumor queue's data for a member; initially 0. */
  rumorAt(slot: number): number {
    return this.#cells[slot * cellWords + rumorWord] as number;
  }

  setRumor(slot: number, word: number): void {
    this.#cells[slot * cellWords + rumorWord] = word;
  }

  /** Whether the slot holds another member that is alive or suspect. */
  isPeer(slot: number): boolean {
    return this.entryAt(slot) >= 0 && this.rankAt(slot) <= suspect && slot !== this.selfSlot;
  }

  peerAt(index: number): number {
    return this.#peers.at(index);
  }

  downAt(index: number): number {
    return this.#downs.at(index);
  }

  leftAt(index: number): number {
    return this.#lefts.at(index);
  }

  /** Sum over the groups g with g mod `groups` = `index`; `groups` a power of two, at most `digestGroups`. */
  groupDigest(index: number, groups: number): number {
    let sum = 0;
    for (let g = index; g < digestGroups; g += groups) sum += this.#groups[g] as number;
    return sum >>> 0;
  }

  reserve(slots: number): void {
    this.#peers.reserve(slots);
    if (slots <= this.#capacity) return;
    const cells = new Int32Array(slots * cellWords);
    cells.set(this.#cells);
    this.#cells = cells;
    this.#capacity = slots;
  }

  /** Adds a member, or changes what is known of its address. A newcomer takes a random place in the order of probing. */
  set(slot: number, entry: number, state: MemberState, incarnation: number, rng: Rng): void {
    assert(this.directory.slotOfEntry(entry) === slot, "an entry is at its own address");
    assert(incarnation <= 0xffff_ffff, "an incarnation is 32 bits");
    if (slot >= this.#capacity) {
      this.reserve(Math.max(slot + 1, Math.min(this.directory.slotCount, slot * 2)));
    }
    const held = this.entryAt(slot);
    const rank = states.indexOf(state);
    const before = held < 0 ? -1 : this.rankAt(slot);
    if (held >= 0) this.#count(slot, -1);
    else this.#known++;
    if (held !== entry) {
      this.directory.retain(entry);
      if (held >= 0) this.directory.release(held);
    }
    if (slot === this.selfSlot && held !== entry) {
      this.#selfEntry = entry;
      this.selfChanges++;
    }
    this.#cells[slot * cellWords + whoWord] = (entry + 1) * 4 + rank;
    this.#cells[slot * cellWords + incarnationWord] = incarnation;
    this.#count(slot, 1);
    this.#move(slot, before, rank, rng);
  }

  /**
   * Adds a member as alive at incarnation 0, without a random place in the probe order. For lists that are known from
   * the start.
   */
  seed(entry: number): void {
    const slot = this.directory.slotOfEntry(entry);
    if (this.entryAt(slot) >= 0) return;
    this.directory.retain(entry);
    this.#cells[slot * cellWords + whoWord] = (entry + 1) * 4;
    this.#known++;
    this.#count(slot, 1);
    this.#place(slot, this.#peers.push(slot));
    this.#living.toggle(slot, 1);
  }

  /**
   * Like `seed`, for many members. The first list in a process to be seeded with them becomes a template for the
   * others.
   */
  seedAll(entries: Int32Array): void {
    const { directory } = this;
    const pattern = directory.seeded;
    if (pattern?.entries === entries && this.#known === 1 && this.#copySeeded(pattern)) return;
    this.reserve(directory.slotCount);
    for (const entry of entries) this.seed(entry);
    const plain = this.#known === entries.length && this.#peers.length + 1 === entries.length;
    if (!plain) return;
    directory.seeded = {
      entries,
      cells: this.#cells.slice(),
      slots: Int32Array.from(entries, (entry) => directory.slotOfEntry(entry)),
      groups: this.#groups.slice(),
      root: this.#root,
      setDigests: { ...this.#setDigests },
      living: this.#living.clone(),
      room: new Arena(),
    };
  }

  /** Copies a template. Returns false if it does not hold this node's current identity and incarnation. */
  #copySeeded(pattern: SeededList): boolean {
    const { entries, cells, slots } = pattern;
    const self = slots.indexOf(this.selfSlot);
    if (self < 0 || entries[self] !== this.#selfEntry || this.incarnationAt(this.selfSlot) !== 0) {
      return false;
    }
    const own = this.#cells.slice(this.selfSlot * cellWords, (this.selfSlot + 1) * cellWords);
    const peers = pattern.room.take(slots.length - 1);
    this.#cells = pattern.room.take(cells.length);
    this.#cells.set(cells);
    this.#capacity = cells.length / cellWords;
    this.#cells.set(own, this.selfSlot * cellWords);
    for (let i = 0; i < slots.length; i++) {
      if (i === self) continue;
      const at = i < self ? i : i - 1;
      peers[at] = slots[i] as number;
      this.#place(slots[i] as number, at);
      this.directory.retain(entries[i] as number);
    }
    this.#peers.adopt(peers);
    this.#groups.set(pattern.groups);
    this.#root = pattern.root;
    this.#setDigests = { ...pattern.setDigests };
    this.#known = slots.length;
    this.#living.copy(pattern.living);
    return true;
  }

  /** Drops a member and all that is known of it. */
  discard(slot: number): void {
    const entry = this.entryAt(slot);
    assert(
      entry >= 0 && slot !== this.selfSlot,
      "only a known member other than this node can be discarded",
    );
    this.#count(slot, -1);
    this.#known--;
    if (this.rankAt(slot) === alive) this.#living.toggle(slot, -1);
    this.#unlist(slot, this.rankAt(slot));
    this.#cells.fill(0, slot * cellWords, (slot + 1) * cellWords);
    this.directory.release(entry);
  }

  /** Releases every entry. The list must not be used afterwards. */
  dispose(): void {
    for (let slot = 0; slot < this.#capacity; slot++) {
      const entry = this.entryAt(slot);
      if (entry >= 0) this.directory.release(entry);
    }
    this.#cells = new Int32Array(0);
    this.#capacity = 0;
  }

  /** The next slot to probe: round robin, shuffled incrementally. −1 if there are no peers. */
  nextProbe(rng: Rng): number {
    const total = this.#peers.length;
    if (total === 0) return -1;
    if (this.#cursor >= total) this.#cursor = 0;
    this.#swapPeers(this.#cursor, this.#cursor + rng.below(total - this.#cursor));
    return this.#peers.at(this.#cursor++);
  }

  get aliveCount(): number {
    return this.#living.count;
  }

  /** The other alive member at `index`, in code unit order. */
  aliveAt(index: number): Address {
    return this.#living.at(index, this.#isAlive);
  }

  /** The other alive members. Returns the same array until they change. */
  aliveAddresses(): readonly Address[] {
    return this.#living.others(this.#isAlive);
  }

  /** Returns a function that gives the current view: the same object until its members change. */
  view<View extends object>(definition: ViewDefinition<View>): () => View {
    const members = (): Identity[] => this.#identitiesIn(definition.of);
    let last: { digest: number; view: View } | undefined;
    return () => {
      const digest = this.#setDigests[definition.of];
      if (last?.digest !== digest)
        last = { digest, view: this.directory.views.find(definition, digest, members) };
      return last.view;
    };
  }

  #identitiesIn(set: MemberSet): Identity[] {
    const identities: Identity[] = [];
    for (const slot of this.directory.sortedSlots())
      if (this.#isIn(set, slot)) identities.push(this.directory.identityOf(this.entryAt(slot)));
    return identities;
  }

  #isIn(set: MemberSet, slot: number): boolean {
    return slot === this.selfSlot || (set === "alive" ? this.#isAlive(slot) : this.isPeer(slot));
  }

  memberAt(slot: number): Member {
    const identity = this.directory.identityOf(this.entryAt(slot));
    return { ...identity, state: this.stateAt(slot), incarnation: this.incarnationAt(slot) };
  }

  /** Adds a slot's contribution to the digests, or removes it. */
  #count(slot: number, sign: 1 | -1): void {
    const entry = this.entryAt(slot);
    const state = this.rankAt(slot) + 1;
    const tag = this.directory.tagLo(entry) ^ (this.directory.tagHi(entry) << 7);
    const said = Math.imul(this.incarnationAt(slot), 0x9e3779b1) ^ (state << 29);
    const share = mix32(tag ^ mix32(said)) * sign;
    const group = this.directory.groupOf(slot);
    this.#groups[group] = ((this.#groups[group] as number) + share) >>> 0;
    this.#root = (this.#root + share) >>> 0;
    const wholeTag = this.directory.tagHi(entry) * 2 ** 32 + this.directory.tagLo(entry);
    const change = tagRange + sign * wholeTag;
    const digests = this.#setDigests;
    if (this.#isIn("alive", slot)) digests.alive = (digests.alive + change) % tagRange;
    if (this.#isIn("peers", slot)) digests.peers = (digests.peers + change) % tagRange;
  }

  #move(slot: number, before: number, rank: number, rng: Rng): void {
    if (slot === this.selfSlot) return;
    const wasPeer = before === alive || before === suspect;
    if (wasPeer && rank <= suspect) {
      this.#suspects += (rank === suspect ? 1 : 0) - (before === suspect ? 1 : 0);
    } else {
      if (before >= 0) this.#unlist(slot, before);
      this.#list(slot, rank, rng);
    }
    if ((before === alive) !== (rank === alive)) this.#living.toggle(slot, rank === alive ? 1 : -1);
  }

  #list(slot: number, rank: number, rng: Rng): void {
    const list = this.#listOf(rank);
    this.#place(slot, list.push(slot));
    if (rank === suspect) this.#suspects++;
    this.#downCount = this.#downs.length;
    if (rank > suspect) return;
    // Moves the new member into the already probed part, with a probability equal to that part's share of the list.
    const end = list.length - 1;
    if (rng.below(end + 1) < this.#cursor) this.#swapPeers(this.#cursor++, end);
  }

  #unlist(slot: number, rank: number): void {
    if (rank === suspect) this.#suspects--;
    if (rank <= suspect && this.#placeOf(slot) < this.#cursor) {
      this.#swapPeers(this.#placeOf(slot), --this.#cursor);
    }
    const at = this.#placeOf(slot);
    const moved = this.#listOf(rank).removeAt(at);
    this.#downCount = this.#downs.length;
    if (moved >= 0) this.#place(moved, at);
  }

  #listOf(rank: number): SlotList {
    return rank === down ? this.#downs : rank === left ? this.#lefts : this.#peers;
  }

  #placeOf(slot: number): number {
    return this.#cells[slot * cellWords + positionWord] as number;
  }

  #place(slot: number, at: number): void {
    this.#cells[slot * cellWords + positionWord] = at;
  }

  #swapPeers(i: number, j: number): void {
    if (i === j) return;
    this.#peers.swap(i, j);
    this.#place(this.#peers.at(i), i);
    this.#place(this.#peers.at(j), j);
  }
}
