/**
 * Signs versions, so that no member can forge another's writes. A seal is an actor's Ed25519 or ECDSA signature of one chunk. It
 * covers the cluster, actor, version, position, timestamp and payload. A seal also links to the actor's previous chunk, by a hash
 * of that chunk's content and seal. So when many chunks of one actor arrive together, checking the last signature proves them all
 * (`seal-check.ts`). Each can still be checked on its own.
 *
 * Bytes of a seal: format (1), id of the key (8), link to the previous chunk or zeros (24), signature (64; P-384: 96).
 */
import { createHash, hash, type KeyObject } from "node:crypto";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { ActorId } from "../../../core/base/ids.ts";
import type { Chunk } from "../../../core/node/store.ts";
import { longSignatureBytes, signatureBytes, signBytes } from "./signatures.ts";

const format = 1;
const keyIdBytes = 8;
const linkBytes = 24;
const keyIdAt = 1;
const linkAt = keyIdAt + keyIdBytes;
const signatureAt = linkAt + linkBytes;

export const sealBytes = signatureAt + signatureBytes;
const longSealBytes = signatureAt + longSignatureBytes;

/** Domain separation: nothing else that this key signs begins with this prefix. */
const signedPrefix = Buffer.from("patina seal\0", "latin1");
const digestBytes = 32;

/** The size of the signed header: prefix, cluster, link, actor, version, index, count and timestamp. */
const headerBytes = 16 + 4 + linkBytes + 16 + 8 + 4 + 4 + 8;
/** Payloads up to this are hashed in one call together with the header. */
const oneCallBytes = 64 * 1024;

/** Longer payloads are hashed in slices of this size: about a millisecond on a CPU without SHA instructions. */
export const sliceBytes = 512 * 1024;

const scratch = Buffer.alloc(headerBytes + oneCallBytes);
scratch.write("patina version 1", 0, "latin1");

export interface Seal {
  /** The key's id, as 16 hex digits. */
  readonly keyId: string;
  readonly link: Buffer;
  readonly signature: Buffer;
}

/** Null if the bytes are not a seal in a known format. */
export function parseSeal(bytes: Uint8Array): Seal | null {
  if ((bytes.length !== sealBytes && bytes.length !== longSealBytes) || bytes[0] !== format)
    return null;
  const seal = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return {
    keyId: seal.toString("hex", keyIdAt, linkAt),
    link: seal.subarray(linkAt, signatureAt),
    signature: seal.subarray(signatureAt),
  };
}

/** SHA-256 over everything that a seal vouches for. */
export function chunkDigest(clusterId: number, link: Uint8Array, chunk: Chunk): Buffer {
  const at = writeHeader(clusterId, link, chunk);
  const { payload } = chunk;
  if (payload.length > oneCallBytes) {
    return createHash("sha256").update(scratch.subarray(0, at)).update(payload).digest();
  }
  scratch.set(payload, at);
  // By way of a string, since `hash` would allocate a buffer outside the pool, which takes longer than hashing.
  return Buffer.from(hash("sha256", scratch.subarray(0, at + payload.length), "binary"), "latin1");
}

/** Like `chunkDigest`, but hashes a long payload in slices. @param giveWay awaited between two slices */
export async function longChunkDigest(
  clusterId: number,
  link: Uint8Array,
  chunk: Chunk,
  giveWay: () => Promise<void>,
): Promise<Buffer> {
  const sum = createHash("sha256").update(scratch.subarray(0, writeHeader(clusterId, link, chunk)));
  const { payload } = chunk;
  for (let at = 0; at < payload.length; at += sliceBytes) {
    if (at > 0) await giveWay();
    sum.update(payload.subarray(at, at + sliceBytes));
  }
  return sum.digest();
}

/** Writes the header into `scratch`. @returns its length */
function writeHeader(clusterId: number, link: Uint8Array, chunk: Chunk): number {
  let at = 16;
  at = scratch.writeUInt32BE(clusterId, at);
  scratch.set(link, at);
  at += linkBytes;
  at += scratch.write(chunk.actor, at, "hex");
  at = scratch.writeBigUInt64BE(BigInt(chunk.version), at);
  at = scratch.writeUInt32BE(chunk.index, at);
  at = scratch.writeUInt32BE(chunk.count, at);
  at = scratch.writeUIntBE(chunk.hlc.ms, at, 6);
  return scratch.writeUInt16BE(chunk.hlc.counter, at);
}

const markScratch = Buffer.alloc(digestBytes + longSealBytes);

/** Identifies a chunk together with its seal, in 24 characters of latin1. The next chunk's link has this value. */
export function chunkMark(digest: Uint8Array, seal: Uint8Array): string {
  markScratch.set(digest, 0);
  markScratch.set(seal, digestBytes);
  const marked = markScratch.subarray(0, digestBytes + seal.length);
  return hash("sha256", marked, "binary").slice(0, linkBytes);
}

/** The bytes that are signed. */
export function signedBytes(digest: Uint8Array): Buffer {
  return Buffer.concat([signedPrefix, digest]);
}

/** The id of a key together with the actor that it signs for. */
export function keyIdOf(publicKey: KeyObject, actor: ActorId): Buffer {
  return createHash("sha256")
    .update("patina key\0")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .update(Buffer.from(actor, "hex"))
    .digest()
    .subarray(0, keyIdBytes);
}

/** Seals this node's chunks. Each new signer starts a new chain of links, which costs peers one extra check. */
export class Signer {
  readonly #clusterId: number;
  readonly #privateKey: KeyObject;
  readonly #publicKey: KeyObject;
  readonly #actor: ActorId | null;
  readonly #keyIds = new Map<ActorId, Buffer>();
  readonly #link = Buffer.alloc(linkBytes);

  /**
   * @param actor the actor that the credential names, also used for writes to regional tables. If omitted, each
   *   chunk's own actor.
   */
  constructor(
    clusterId: number,
    keys: { readonly privateKey: KeyObject; readonly publicKey: KeyObject },
    actor: ActorId | null = null,
  ) {
    this.#clusterId = clusterId;
    this.#actor = actor;
    this.#privateKey = keys.privateKey;
    this.#publicKey = keys.publicKey;
  }

  seal(chunk: Chunk): Uint8Array {
    const digest = chunkDigest(this.#clusterId, this.#link, chunk);
    const signature = signBytes(this.#privateKey, signedBytes(digest));
    const seal = Buffer.alloc(signatureAt + signature.length);
    seal[0] = format;
    seal.set(this.#keyId(this.#actor ?? chunk.actor), keyIdAt);
    seal.set(this.#link, linkAt);
    seal.set(signature, signatureAt);
    this.#link.write(chunkMark(digest, seal), "latin1");
    return new Uint8Array(seal.buffer, seal.byteOffset, seal.byteLength);
  }

  #keyId(actor: ActorId): Buffer {
    return getOrAdd(this.#keyIds, actor, () => keyIdOf(this.#publicKey, actor));
  }
}
