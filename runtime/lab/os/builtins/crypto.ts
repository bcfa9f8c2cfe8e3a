/**
 * `node:crypto` for simulated programs, with seeded random numbers. Hashes and Ed25519 signatures need none, and stay real. Web
 * Crypto would answer from real threads, so the part that makes certificates is done synchronously.
 */
import real, { type webcrypto as Web } from "node:crypto";
import { refusal } from "../kernel/errors.ts";
import { running } from "../kernel/thread.ts";

/** What precedes the 32 bytes of an Ed25519 private key in PKCS #8 (RFC 8410, section 10.3). */
const keyPrefix = Buffer.from("302e020100300506032b657004220420", "hex");

export function randomFillSync<View extends ArrayBufferView>(
  view: View,
  offset = 0,
  size?: number,
): View {
  const { rng } = running();
  const length = size ?? view.byteLength - offset;
  const bytes = new Uint8Array(view.buffer, view.byteOffset + offset, length);
  for (let i = 0; i < length; i++) bytes[i] = rng.below(256);
  return view;
}

export function randomBytes(size: number): Buffer {
  return randomFillSync(Buffer.alloc(size));
}

export function randomInt(first: number, second?: number): number {
  const [min, max] = second === undefined ? [0, first] : [first, second];
  return min + (randomBytes(6).readUIntLE(0, 6) % (max - min));
}

export function randomUUID(): string {
  const digits = randomBytes(15).toString("hex");
  return digits.replace(/(.{8})(.{4})(.{3})(.{3})/, "$1-$2-4$3-8$4-");
}

export function generateKeyPairSync(
  type: string,
): Record<"privateKey" | "publicKey", real.KeyObject> {
  if (type.toLowerCase() !== "ed25519")
    throw refusal(`making a key of type ${type}`, "use Ed25519");
  const key = Buffer.concat([keyPrefix, randomBytes(32)]);
  const privateKey = real.createPrivateKey({ key, format: "der", type: "pkcs8" });
  return { privateKey, publicKey: real.createPublicKey(privateKey) };
}

export function bytesOf(data: NodeJS.BufferSource): Buffer {
  return ArrayBuffer.isView(data)
    ? Buffer.from(data.buffer, data.byteOffset, data.byteLength)
    : Buffer.from(data);
}

export function answer(bytes: Uint8Array): Promise<ArrayBuffer> {
  return Promise.resolve(Uint8Array.from(bytes).buffer);
}

const subtle = {
  generateKey(algorithm: Web.Algorithm): Promise<object> {
    const { privateKey, publicKey } = generateKeyPairSync(algorithm.name);
    return Promise.resolve({
      privateKey: privateKey.toCryptoKey(algorithm, true, ["sign"]),
      publicKey: publicKey.toCryptoKey(algorithm, true, ["verify"]),
    });
  },
  exportKey: (type: "spki" | "pkcs8", key: Web.CryptoKey) =>
    answer(real.KeyObject.from(key).export({ type, format: "der" })),
  digest: (name: string, data: NodeJS.BufferSource) =>
    answer(real.hash(name, bytesOf(data), "buffer")),
  sign: (_algorithm: Web.Algorithm, key: Web.CryptoKey, data: NodeJS.BufferSource) =>
    answer(real.sign(null, bytesOf(data), real.KeyObject.from(key))),
};

export const webcrypto: object = { subtle, randomUUID, getRandomValues: randomFillSync };

export const crypto: object = {
  randomBytes,
  randomFillSync,
  randomInt,
  randomUUID,
  generateKeyPairSync,
  webcrypto,
};
