/**
 * Writes zeros over the unused bytes of a database file's pages (sqlite.org/fileformat2.html). No byte that SQLite reads
 * is changed, so neither a reader nor a torn write can come to harm. Each page is first checked against the pointer map,
 * and against its own header or the freelist.
 */
import { fdatasyncSync, fstatSync, readSync, writeSync } from "node:fs";
import { useOf, wordBytes } from "./btree-page.ts";

/** The types in the pointer map (section 1.8). */
const [rootPage, freePage, firstOverflow, laterOverflow, childPage] = [1, 2, 3, 4, 5];
const mapEntryBytes = 5;
const headerBytes = 100;
/** The offset of the lock-byte page, which holds no data. */
const lockAt = 2 ** 30;
const zeros = Buffer.alloc(65_536);

/** Valid only while SQLite does not write to the file. */
export class FilePages {
  readonly count: number;
  readonly pageBytes: number;
  readonly #file: number;
  readonly #usableBytes: number;
  readonly #firstTrunk: number;
  readonly #page: Buffer;
  readonly #overflow: Buffer;
  readonly #map: Buffer;
  #mapPage = 0;
  /** By page of the freelist, how many of its bytes are in use. Read when the first free page is met. */
  #freelist: ReadonlyMap<number, number> | null = null;
  #isWritten = false;

  /** @param file the descriptor of a database with `auto_vacuum` */
  constructor(file: number) {
    const header = Buffer.alloc(headerBytes);
    readSync(file, header, 0, headerBytes, 0);
    this.#file = file;
    this.pageBytes = header.readUInt16BE(16) === 1 ? 65_536 : header.readUInt16BE(16);
    this.#usableBytes = this.pageBytes - header.readUInt8(20);
    this.#firstTrunk = header.readUInt32BE(32);
    this.count = Math.floor(fstatSync(file).size / this.pageBytes);
    this.#page = Buffer.alloc(this.#usableBytes);
    this.#overflow = Buffer.alloc(this.#usableBytes);
    this.#map = Buffer.alloc(this.#usableBytes);
  }

  /** Overflow pages are cleared with the page that has their cell. @throws Error if the page is damaged */
  clear(n: number): void {
    const type = n > this.count ? null : this.#typeOf(n);
    if (type === freePage) {
      const used = (this.#freelist ??= this.#readFreelist()).get(n);
      if (used === undefined) throw damaged(n);
      this.#zero(n, this.#read(n, this.#page), [[used, this.#usableBytes]]);
    } else if (type === rootPage || type === childPage) {
      const use = useOf(this.#read(n, this.#page), n === 1 ? headerBytes : 0);
      if (use === null) throw damaged(n);
      this.#zero(n, this.#page, use.unused);
      for (const [first, bytes] of use.overflows) this.#clearOverflow(first, bytes);
    }
  }

  sync(): void {
    if (this.#isWritten) fdatasyncSync(this.#file);
    this.#isWritten = false;
  }

  /** The last page of the chain may have had other contents before. */
  #clearOverflow(first: number, bytes: number): void {
    const room = this.#usableBytes - wordBytes;
    for (let [n, left] = [first, bytes]; ; left -= room) {
      if (this.#typeOf(n) !== (left === bytes ? firstOverflow : laterOverflow)) throw damaged(n);
      const next = this.#read(n, this.#overflow).readUInt32BE(0);
      if (left <= room) {
        if (next !== 0) throw damaged(n);
        this.#zero(n, this.#overflow, [[wordBytes + left, this.#usableBytes]]);
        return;
      }
      n = next;
    }
  }

  /** Null for the lock-byte page, and for pages of the pointer map. */
  #typeOf(n: number): number | null {
    if (n <= 1) return rootPage;
    const lockPage = lockAt / this.pageBytes + 1;
    const first = n - ((n - 2) % (Math.floor(this.#usableBytes / mapEntryBytes) + 1));
    const mapPage = first === lockPage ? first + 1 : first;
    if (n === lockPage || n === mapPage) return null;
    if (mapPage !== this.#mapPage) this.#read((this.#mapPage = mapPage), this.#map);
    return this.#map.readUInt8((n - mapPage - 1) * mapEntryBytes);
  }

  #readFreelist(): ReadonlyMap<number, number> {
    const used = new Map<number, number>();
    for (let trunk = this.#firstTrunk; trunk !== 0; trunk = this.#page.readUInt32BE(0)) {
      const end = (2 + this.#read(trunk, this.#page).readUInt32BE(wordBytes)) * wordBytes;
      if (used.has(trunk) || end > this.#usableBytes) throw damaged(trunk);
      for (let at = 2 * wordBytes; at < end; at += wordBytes)
        used.set(this.#page.readUInt32BE(at), 0);
      used.set(trunk, end);
    }
    return used;
  }

  #read(n: number, into: Buffer): Buffer {
    if (readSync(this.#file, into, 0, into.length, (n - 1) * this.pageBytes) < into.length)
      throw damaged(n);
    return into;
  }

  #zero(n: number, page: Buffer, ranges: readonly (readonly [number, number])[]): void {
    if (ranges.every(([from, to]) => page.compare(zeros, from, to, from, to) === 0)) return;
    for (const [from, to] of ranges) page.fill(0, from, to);
    this.#isWritten = true;
    if (writeSync(this.#file, page, 0, page.length, (n - 1) * this.pageBytes) < page.length)
      throw new Error(`could not write page ${n} of the database; check the disk`);
  }
}

function damaged(page: number): Error {
  return new Error(`page ${page} of the database is damaged; see docs/operate/recover.md`);
}
