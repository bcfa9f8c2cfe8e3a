/**
 * Caches pack heads, which list the small versions stored together in one row (`version-pack.ts`). They stay encoded: a few bytes
 * per version, of which a lookup decodes a few dozen. As objects, the same versions would take ten times the memory.
 */
import { countBefore } from "../../../../core/base/bisect.ts";
import { CorruptionError } from "../../../base/sqlite/store-error.ts";
import { assert } from "../../../../core/base/assert.ts";
import { HeadReader, markSize, type PackedVersion } from "./version-pack.ts";
import { mark } from "../../../base/process/marks.ts";

/** The number of versions between two saved reader positions. */
const markEvery = 16;

/** A scratch mark, to step back to a version once the reader has passed the one wanted. */
const here = new Float64Array(markSize);

export class PackEntry {
  /** The log ids of the pack's first and last version. */
  readonly first: number;
  readonly last: number;
  readonly bytes: number;
  /** When this pack head was last used, by the counter in `PackIndex`. */
  asked = 0;
  readonly #reader: HeadReader;
  /** The reader's state at every 16th version, as far as it has read. */
  readonly #marks: Float64Array;
  #marked = 0;

  /** @param what the name to use in error messages. @throws CorruptionError */
  constructor(first: number, last: number, head: Uint8Array, what: string) {
    this.first = first;
    this.last = last;
    this.#reader = new HeadReader(head, what);
    this.#marks = new Float64Array(Math.ceil(this.#reader.left / markEvery) * markSize);
    this.bytes = head.length + this.#marks.byteLength;
    if (!this.#reader.next()) throw new CorruptionError(`the list of ${what} is empty`);
    this.#markAt(0);
  }

  /** The size of the pack's content. */
  get contentSize(): number {
    return this.#reader.contentSize;
  }

  /** The version with log id `id`, if it is in this pack. */
  find(id: number): PackedVersion | null {
    const reader = this.#reader;
    let at = this.#resume(id);
    while (reader.id < id && reader.next()) this.#markAt(++at);
    return reader.id === id ? reader.entry() : null;
  }

  /** The last version with a log id up to `id`. */
  lastUpTo(id: number): PackedVersion | null {
    const reader = this.#reader;
    let at = this.#resume(id);
    if (at < 0) return null;
    while (reader.id < id) {
      reader.mark(here, 0);
      if (!reader.next()) break;
      this.#markAt(++at);
      if (reader.id > id) {
        reader.resume(here, 0);
        break;
      }
    }
    return reader.entry();
  }

  /** All versions in the pack, by id. */
  versions(): PackedVersion[] {
    const reader = this.#reader;
    reader.resume(this.#marks, 0);
    const versions = [reader.entry()];
    while (reader.next()) versions.push(reader.entry());
    return versions;
  }

  /**
   * Seeks to the last mark at or before `id`, or to the first version.
   * @returns that version's index; −1 if even the first is after `id`.
   */
  #resume(id: number): number {
    let mark = this.#marked - 1;
    while (mark > 0 && (this.#marks[mark * markSize] as number) > id) mark--;
    this.#reader.resume(this.#marks, mark * markSize);
    return this.#reader.id > id ? -1 : mark * markEvery;
  }

  /** Records a mark if one is due at index `at`, where the reader now is. */
  #markAt(at: number): void {
    if (at === this.#marked * markEvery) this.#reader.mark(this.#marks, this.#marked++ * markSize);
  }
}

/** An LRU cache of pack heads. */
export class PackIndex {
  /** The cached heads, sorted by their first log id. */
  #heads: PackEntry[] = [];
  #bytes = 0;
  #now = 0;
  readonly #maxBytes: number;

  constructor(most: number) {
    this.#maxBytes = most;
  }

  /**
   * The head of the pack that spans log row `id`, or else of the pack before it.
   * @param read reads that pack from the file
   * @throws CorruptionError
   */
  findOrRead(
    id: number,
    read: () => readonly [first: number, last: number, head: Uint8Array] | null,
    nameOf: (first: number) => string,
  ): PackEntry | null {
    const known = this.find(id);
    if (known !== null) return known;
    const row = read();
    if (row === null) return null;
    const [first, last, bytes] = row;
    const kept = this.find(first);
    if (kept !== null) return kept;
    const head = new PackEntry(first, last, bytes, nameOf(first));
    this.add(head);
    return head;
  }

  /** The head of the pack that spans log row `id`. */
  find(id: number): PackEntry | null {
    const head = this.#heads[this.#indexAfter(id) - 1];
    if (head === undefined || head.last < id) return null;
    head.asked = ++this.#now;
    return head;
  }

  /** Adds a head that is not cached yet. */
  add(head: PackEntry): void {
    head.asked = ++this.#now;
    const at = this.#indexAfter(head.first);
    assert(this.#heads[at - 1]?.first !== head.first, "a pack's head is cached once");
    this.#heads.splice(at, 0, head);
    this.#bytes += head.bytes;
    if (this.#bytes > this.#maxBytes) this.#dropHalf();
  }

  /** Evicts the head of a pack that has changed. */
  discard({ first }: PackEntry): void {
    const at = this.#indexAfter(first) - 1;
    if (this.#heads[at]?.first !== first) return;
    const [gone] = this.#heads.splice(at, 1);
    this.#bytes -= (gone as PackEntry).bytes;
  }

  clear(): void {
    this.#heads = [];
    this.#bytes = 0;
  }

  /** Evicts the least recently used heads, down to half the limit. */
  #dropHalf(): void {
    mark("pack: head evicted");
    const byAge = [...this.#heads].sort((a, b) => b.asked - a.asked);
    let bytes = 0;
    const kept = byAge.filter((head, i) => {
      bytes += head.bytes;
      return i === 0 || bytes <= this.#maxBytes / 2;
    });
    this.#heads = kept.sort((a, b) => a.first - b.first);
    this.#bytes = kept.reduce((sum, head) => sum + head.bytes, 0);
  }

  /** The index of the first head whose pack begins after log row `id`. */
  #indexAfter(id: number): number {
    return countBefore(this.#heads, ({ first }) => first <= id);
  }
}
