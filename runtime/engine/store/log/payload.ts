/**
 * Encodes the chunks of versions for storage in the log. Large payloads are compressed, and each chunk has a checksum over its
 * payload and its metadata columns. Damage on disk is detected on reading, so it is never passed on.
 */
import { CorruptionError } from "../../../base/sqlite/store-error.ts";
import { constants, crc32, inflateRawSync, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { noteBuffers } from "../../../base/process/dead-buffers.ts";
import { inHeapBytes } from "../../../../core/base/slab.ts";

/** The fastest level that still cuts typical rows to a fifth. */
const zstdOptions = { params: { [constants.ZSTD_c_compressionLevel]: 1 } };

const samples = 16;
const sampleBytes = 4096;

const plain = 0;
const zstd = 1;
/** The compression code for deflate, which only older releases write. */
const deflate = 2;

/** A chunk's metadata, stored in the columns next to its payload. */
export interface ChunkHead {
  /** The actor's number. */
  readonly actorNumber: number;
  readonly version: number;
  readonly index: number;
  readonly count: number;
  readonly ms: number;
  readonly counter: number;
  readonly seal: Uint8Array | null;
}

export interface StoredPayload {
  /**
   * The checksum and compression code in one number: −1 − (4 × the CRC-32 of `bytes` and the head + the code). Before
   * layout 4: 4 × the CRC-32 of `bytes` alone + the code.
   */
  readonly sum: number;
  /** The bytes to store. Valid only until the next payload is stored. */
  readonly bytes: Uint8Array;
}

/**
 * @param fromBytes smaller payloads are not compressed.
 * @param head null for a pack, whose head has its own checksum.
 */
export function storePayload(
  payload: Uint8Array,
  fromBytes: number,
  head: ChunkHead | null,
): StoredPayload {
  if (payload.length >= fromBytes && mayShrink(payload)) {
    const packed = compress(payload);
    if (packed.length < payload.length) return stored(packed, zstd, head);
  }
  return stored(payload, plain, head);
}

/** A long payload is mostly one value, such as an image, which may be compressed already. Samples of it tell. */
function mayShrink(payload: Uint8Array): boolean {
  if (payload.length < 4 * samples * sampleBytes) return true;
  const step = Math.floor(payload.length / samples);
  const sampled = Buffer.concat(
    Array.from({ length: samples }, (_, i) => payload.subarray(i * step, i * step + sampleBytes)),
  );
  return compress(sampled).length < 0.98 * sampled.length;
}

function compress(bytes: Uint8Array): Uint8Array {
  noteBuffers(bytes.length);
  return zstdCompressSync(bytes, zstdOptions);
}

function stored(bytes: Uint8Array, how: number, head: ChunkHead | null): StoredPayload {
  const sum = -1 - (4 * crcOf(head, bytes, how) + how);
  // The SQLite binding must allocate a buffer for bytes on the V8 heap, so use the copy made by `crcOf`.
  const isInHeap = head !== null && bytes.length <= inHeapBytes;
  return { sum, bytes: isInHeap ? (beginnings[bytes.length] as Uint8Array) : bytes };
}

/** Whether the payload is uncompressed, and both it and its head are intact. */
export function isWholePlain(sum: number, bytes: Uint8Array, head: ChunkHead): boolean {
  return isIntact(sum, bytes, head) && compressionOf(sum) === plain;
}

/** @param what the name to use in the error message. @throws CorruptionError */
export function loadPayload(
  sum: number,
  bytes: Uint8Array,
  head: ChunkHead | null,
  what: string,
): Uint8Array {
  if (!isIntact(sum, bytes, head)) {
    throw new CorruptionError(`the content of ${what} is damaged`);
  }
  const how = compressionOf(sum);
  noteBuffers(bytes.length);
  if (how === plain) return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const { buffer, byteOffset, byteLength } =
    how === deflate ? inflateRawSync(bytes) : zstdDecompressSync(bytes);
  noteBuffers(byteLength);
  return new Uint8Array(buffer, byteOffset, byteLength);
}

function compressionOf(sum: number): number {
  return (sum < 0 ? -1 - sum : sum) % 4;
}

function isIntact(sum: number, bytes: Uint8Array, head: ChunkHead | null): boolean {
  try {
    if (sum >= 0) return compressionOf(sum) <= deflate && Math.floor(sum / 4) === crc32(bytes);
    return Math.floor((-1 - sum) / 4) === crcOf(head, bytes, compressionOf(sum));
  } catch {
    // The row is damaged: a column no longer has the type that was written.
    return false;
  }
}

/** The size of a head: seven numbers. */
const headSize = 7 * 8;
/** Payloads up to this size are copied in front of their heads, and seals behind them, for one call of `crc32`. */
const maxCopied = 200;
const maxSealBytes = 129;
const copied = new Uint8Array(maxCopied + headSize + maxSealBytes);
const copiedView = new DataView(copied.buffer);
/** Prefixes of `copied`, by length. */
const beginnings = Array.from({ length: copied.length + 1 }, (_, n) => copied.subarray(0, n));

function crcOf(head: ChunkHead | null, bytes: Uint8Array, how: number): number {
  if (head === null) return crc32(Uint8Array.of(how), crc32(bytes));
  const { actorNumber, version, index, count, ms, counter, seal } = head;
  const isCopied = bytes.length <= maxCopied;
  const at = isCopied ? bytes.length : 0;
  putNumber(at, how);
  putNumber(at + 8, actorNumber);
  putNumber(at + 16, version);
  putNumber(at + 24, index);
  putNumber(at + 32, count);
  putNumber(at + 40, ms);
  putNumber(at + 48, counter);
  if (isCopied) copied.set(bytes);
  const isSealCopied = seal instanceof Uint8Array && seal.length <= maxSealBytes;
  if (isSealCopied) copied.set(seal, at + headSize);
  const all = beginnings[at + headSize + (isSealCopied ? seal.length : 0)] as Uint8Array;
  const crc = isCopied ? crc32(all) : crc32(all, crc32(bytes));
  return seal === null || isSealCopied ? crc : crc32(seal, crc);
}

function putNumber(at: number, number: number): void {
  // Reject other types: a NULL would silently be written as 0.
  if (typeof number !== "number") throw new TypeError("a number was decoded as another type");
  copiedView.setFloat64(at, number, true);
}

/** The checksum of an actor's stored ranges of held versions. */
export function sumOfHeld(actor: string, held: Uint8Array): number {
  return crc32(held, crc32(actor));
}

/** Chunk `index` of log row `id` is row `id × chunkStride + index` of `patina_chunk`. */
export const chunkStride = 2 ** 20;
