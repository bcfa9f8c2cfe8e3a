/**
 * Reference counts: how many pieces (current cells and tombstones) each version wrote. At zero, its content is no longer needed.
 * One transaction overwrites pieces of many versions that are far apart in the log, so the counts are stored densely, in blocks of
 * `patina_live`, and few pages change.
 */
import { CorruptionError } from "../../../base/sqlite/store-error.ts";
import { assert } from "../../../../core/base/assert.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";

/** The number of reference counts in one block. Log row `id` is in block `floor(id / 256)`. */
const idsPerBlock = 256;

/** The change buffer's capacity between flushes; a large transaction grows it temporarily. */
const maxKept = 16_384;

/** A scratch buffer for the codes of the current block. A code is a count + 1, or 0 for a log row that is not counted. */
const atHand = new Float64Array(idsPerBlock);

/** The possible widths of a count in bytes; the first byte of a block selects one. */
const widths = [1, 2, 4] as const;

/** The first byte of a block that lists only its counted rows. Releases before layout 11 cannot read one. */
const sparseMark = 0x80;

const sparse = new Writer(1024);

export class RefCounts {
  readonly #statements: StatementCache;
  readonly #maySkip: () => boolean;
  /** Pending changes to existing counts: parallel arrays of log ids and deltas, in arrival order. */
  #changedIds: Float64Array = new Float64Array(maxKept);
  #changedPieces: Float64Array = new Float64Array(maxKept);
  #changes = 0;
  /** The block being updated (−1: none), and its codes. */
  #block = -1;
  #codes: Float64Array = atHand;
  /** Newly counted log rows and their initial counts, as parallel arrays. */
  #bornIds: number[] = [];
  #bornPieces: number[] = [];

  /** @param maySkip whether the file's layout allows blocks that list only their counted rows */
  constructor(statements: StatementCache, maySkip: () => boolean) {
    this.#maySkip = maySkip;
    this.#statements = statements;
  }

  get isEmpty(): boolean {
    return this.#changes === 0 && this.#bornIds.length === 0;
  }

  /** Starts counting log row `id`. */
  begin(id: number, pieces: number): void {
    this.#bornIds.push(id);
    this.#bornPieces.push(pieces);
  }

  /** Adds `pieces` to the count of a log row that is already counted. */
  add(id: number, pieces: number): void {
    const at = this.#changes++;
    if (at === this.#changedIds.length) {
      this.#changedIds = grown(this.#changedIds);
      this.#changedPieces = grown(this.#changedPieces);
    }
    this.#changedIds[at] = id;
    this.#changedPieces[at] = pieces;
  }

  /** Discards unflushed changes. */
  clear(): void {
    this.#changes = 0;
    this.#block = -1;
    if (this.#changedIds.length > maxKept) {
      this.#changedIds = new Float64Array(maxKept);
      this.#changedPieces = new Float64Array(maxKept);
    }
    this.#bornIds = [];
    this.#bornPieces = [];
  }

  flush(): void {
    if (this.isEmpty) return;
    // New versions are usually consecutive, and fill one block after another.
    for (let i = 0; i < this.#bornIds.length; i++) {
      this.#add(this.#bornIds[i] as number, this.#bornPieces[i] as number);
    }
    const count = this.#changes;
    for (const place of this.#sortByBlock()) {
      const i = place % count;
      this.#add(this.#changedIds[i] as number, this.#changedPieces[i] as number);
    }
    this.#flushBlock();
    this.clear();
  }

  /** Adds `pieces` to row `id`. Calls should be grouped by block. */
  #add(id: number, pieces: number): void {
    const block = Math.floor(id / idsPerBlock);
    if (block !== this.#block) {
      this.#flushBlock();
      this.#block = block;
      this.#codes = this.#read(block);
    }
    const at = id % idsPerBlock;
    const code = Math.max(1, this.#codes[at] as number) + pieces;
    assert(code >= 1, "a reference count does not become negative");
    this.#codes[at] = code;
  }

  #flushBlock(): void {
    if (this.#block >= 0) this.#write(this.#block, this.#codes);
    this.#block = -1;
  }

  /** Sorts the changes by block, each encoded as block × number of changes + index, since plain numbers sort fast. */
  #sortByBlock(): Float64Array {
    const count = this.#changes;
    const places = new Float64Array(count);
    for (let i = 0; i < count; i++) {
      places[i] = Math.floor((this.#changedIds[i] as number) / idsPerBlock) * count + i;
    }
    places.sort();
    assert(count === 0 || Number.isSafeInteger(places[count - 1]), "a position is a safe integer");
    return places;
  }

  /** The log rows after this one whose count is zero, ascending. */
  dead(after = 0): number[] {
    const blocks = this.#statements
      .get("SELECT block FROM patina_live WHERE dead > 0 AND block >= ? ORDER BY block")
      .pluck()
      .all(Math.floor(after / idsPerBlock)) as number[];
    const ids: number[] = [];
    for (const block of blocks) {
      this.#read(block).forEach((code, at) => {
        if (code === 1) ids.push(block * idsPerBlock + at);
      });
    }
    return ids.filter((id) => id > after);
  }

  /** The given log rows whose count is zero. @param ids ascending, with all changes flushed */
  deadAmong(ids: readonly number[]): number[] {
    const blocks = Map.groupBy(ids, (id) => Math.floor(id / idsPerBlock));
    return [...blocks].flatMap(([block, some]) => {
      const codes = this.#read(block);
      return some.filter((id) => codes[id % idsPerBlock] === 1);
    });
  }

  /** Stops counting these log rows, which were deleted. */
  discard(ids: readonly number[]): void {
    for (let from = 0; from < ids.length; ) {
      const block = Math.floor((ids[from] as number) / idsPerBlock);
      const codes = this.#read(block);
      let to = from;
      for (; to < ids.length && Math.floor((ids[to] as number) / idsPerBlock) === block; to++) {
        codes[(ids[to] as number) % idsPerBlock] = 0;
      }
      this.#write(block, codes);
      from = to;
    }
  }

  /** All counted rows with their counts. Everything must be flushed first. */
  *all(): Generator<readonly [id: number, count: number]> {
    assert(this.isEmpty, "reference counts are flushed before they are read");
    const blocks = this.#statements.get("SELECT block, counts FROM patina_live").raw().all();
    for (const [block, counts] of blocks as [number, Uint8Array][]) {
      const codes = decodeBlock(counts);
      for (let at = 0; at < codes.length; at++) {
        const code = codes[at] as number;
        if (code > 0) yield [block * idsPerBlock + at, code - 1];
      }
    }
  }

  /**
   * The counted rows of the next block after `block`, as last flushed; null if there is no next block.
   * @throws CorruptionError
   */
  blockAfter(block: number): { readonly block: number; readonly ids: readonly number[] } | null {
    const row = this.#statements
      .get("SELECT block, counts FROM patina_live WHERE block > ? ORDER BY block LIMIT 1")
      .raw()
      .get(block) as [number, Uint8Array] | undefined;
    if (row === undefined) return null;
    const ids: number[] = [];
    decodeBlock(row[1]).forEach((code, at) => {
      if (code > 0) ids.push(row[0] * idsPerBlock + at);
    });
    return { block: row[0], ids };
  }

  /** The codes of one block, valid until the next read. */
  #read(block: number): Float64Array {
    const found = this.#statements
      .pluck("SELECT counts FROM patina_live WHERE block = ?")
      .get(block) as Uint8Array | undefined;
    return found === undefined ? atHand.fill(0) : decodeBlock(found, atHand);
  }

  #write(block: number, codes: Float64Array): void {
    let [dead, counted] = [0, 0];
    for (let i = 0; i < codes.length; i++) {
      if (codes[i] === 1) dead++;
      if (codes[i] !== 0) counted++;
    }
    if (counted === 0) this.#statements.get("DELETE FROM patina_live WHERE block = ?").run(block);
    else {
      const isSparse = counted < idsPerBlock / 2 && this.#maySkip();
      this.#statements
        .get("REPLACE INTO patina_live VALUES (?, ?, ?)")
        .run(block, dead, isSparse ? encodeSparse(codes) : encodeBlock(codes));
    }
  }
}

function grown(numbers: Float64Array): Float64Array {
  const more = new Float64Array(2 * numbers.length);
  more.set(numbers);
  return more;
}

/** A code is 0 for a row that is not counted, otherwise the count + 1. Trailing zeros are omitted. */
function encodeBlock(codes: Float64Array): Uint8Array {
  let [most, size] = [0, 0];
  for (let i = 0; i < codes.length; i++) {
    const code = codes[i] as number;
    if (code > most) most = code;
    if (code > 0) size = i + 1;
  }
  const width = widths.find((bytes) => most < 256 ** bytes);
  assert(width !== undefined, "a version has fewer than 2^32 pieces");
  const bytes = new Uint8Array(1 + size * width);
  bytes[0] = width;
  // Most versions have few references, so their counts fit in one byte.
  if (width === 1) for (let i = 0; i < size; i++) bytes[1 + i] = codes[i] as number;
  else encodeWide(codes, bytes, size, width);
  return bytes;
}

/** After a long history few versions of a block are left. Each is listed with its place and its code. */
function encodeSparse(codes: Float64Array): Uint8Array {
  sparse.reset();
  sparse.u8(sparseMark);
  for (let i = 0; i < codes.length; i++) {
    if (codes[i] === 0) continue;
    sparse.u8(i);
    sparse.varint(codes[i] as number);
  }
  return sparse.finish();
}

function decodeSparse(bytes: Uint8Array, codes: Float64Array): Float64Array {
  codes.fill(0);
  try {
    for (const reader = new Reader(bytes.subarray(1)); reader.remaining > 0; )
      codes[reader.u8()] = reader.varint();
  } catch {
    throw damaged();
  }
  return codes;
}

function damaged(): CorruptionError {
  return new CorruptionError("a list of reference counts is damaged");
}

function encodeWide(codes: Float64Array, bytes: Uint8Array, size: number, width: number): void {
  for (let i = 0, at = 1; i < size; i++) {
    let rest = codes[i] as number;
    for (let k = 0; k < width; k++) {
      bytes[at++] = rest % 256;
      rest = Math.floor(rest / 256);
    }
  }
}

/** @param codes receives the codes. @throws CorruptionError */
function decodeBlock(bytes: Uint8Array, codes = new Float64Array(idsPerBlock)): Float64Array {
  // In a damaged file the column may hold anything.
  const width = bytes instanceof Uint8Array ? (bytes[0] ?? 0) : 0;
  if (width === sparseMark) return decodeSparse(bytes, codes);
  const size = (bytes.length - 1) / width;
  const known: readonly number[] = widths;
  if (!known.includes(width) || !Number.isInteger(size) || size > idsPerBlock) throw damaged();
  if (width === 1) for (let i = 0; i < size; i++) codes[i] = bytes[1 + i] as number;
  else decodeWide(bytes, codes, width);
  return codes.fill(0, size);
}

function decodeWide(bytes: Uint8Array, codes: Float64Array, width: number): void {
  for (let i = 0, at = 1; at < bytes.length; i++) {
    let code = 0;
    for (let k = 0, scale = 1; k < width; k++, scale *= 256)
      code += (bytes[at++] as number) * scale;
    codes[i] = code;
  }
}
