/**
 * Makes and checks the Ed25519 and ECDSA signatures of versions. Nodes of all releases must agree on which are valid, so
 * `node:crypto` defines that. libsodium makes the same Ed25519 signatures with far less work, and accepts none that `node:crypto`
 * refuses. But it also refuses points of small order and keys that are not canonical, so its refusal is not final.
 */
import { type KeyObject, sign, verify } from "node:crypto";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { assert } from "../../../core/base/assert.ts";

export const signatureBytes = 64;
export const longSignatureBytes = 96;

type Span = [buffer: ArrayBufferLike, offset: number, length: number];

/** The native module of `sodium-native`. Its callers must check the lengths of signatures and keys. */
interface Sodium {
  crypto_sign_detached(signature: Uint8Array, bytes: Uint8Array, key: Uint8Array): number;
  crypto_sign_verify_detached(...signatureBytesAndKey: [...Span, ...Span, ...Span]): boolean;
}

let loaded: Sodium | null | undefined;

/** Null if the key is not for libsodium, or if that is not built for this system, as with glibc before 2.33. */
export function sodiumFor(key: KeyObject): Sodium | null {
  if (key.asymmetricKeyType !== "ed25519") return null;
  if (loaded !== undefined) return loaded;
  const libc = existsSync("/etc/alpine-release") ? "-musl" : "";
  // The package's main entry point would take eight times as long to load, and 2 MB more in each thread.
  const path = `sodium-native/prebuilds/${process.platform}-${process.arch}${libc}/sodium-native.node`;
  try {
    loaded = createRequire(import.meta.url)(path) as Sodium;
  } catch {
    loaded = null;
  }
  return loaded;
}

function spanOf({ buffer, byteOffset, byteLength }: Uint8Array): Span {
  return [buffer, byteOffset, byteLength];
}

const rawKeys = new WeakMap<KeyObject, Uint8Array>();

/** An Ed25519 key as libsodium takes it: the seed if it is private, and then the public key. */
function rawKeyOf(key: KeyObject): Uint8Array {
  let raw = rawKeys.get(key);
  if (raw === undefined) {
    const { d: seed = "", x: point = "" } = key.export({ format: "jwk" });
    // Not from the pool that buffers share, where a secret does not belong.
    const bytes = Buffer.alloc(key.type === "private" ? 64 : 32);
    bytes.write(point, bytes.write(seed, "base64url"), "base64url");
    raw = bytes;
    rawKeys.set(key, raw);
  }
  return raw;
}

/** The length of this key's signatures; undefined for a type of key that cannot sign versions. */
export function signatureBytesOf(key: KeyObject): number | undefined {
  if (key.asymmetricKeyType === "ed25519") return signatureBytes;
  const curve = key.asymmetricKeyDetails?.namedCurve;
  if (curve === "prime256v1") return signatureBytes;
  return curve === "secp384r1" ? longSignatureBytes : undefined;
}

/** The first arguments of `sign` and `verify`. IEEE P1363 gives ECDSA's signatures a fixed length. */
function signatureInput(key: KeyObject, bytes: Uint8Array) {
  const digest = key.asymmetricKeyType === "ed25519" ? null : "sha256";
  return [digest, bytes, { key, dsaEncoding: "ieee-p1363" }] as const;
}

export function signBytes(privateKey: KeyObject, bytes: Uint8Array): Buffer {
  assert(privateKey.type === "private", "a signature is made with a private key");
  const sodium = sodiumFor(privateKey);
  if (sodium === null) return sign(...signatureInput(privateKey, bytes));
  const signature = Buffer.allocUnsafe(signatureBytes);
  sodium.crypto_sign_detached(signature, bytes, rawKeyOf(privateKey));
  return signature;
}

export function verifyBytes(
  publicKey: KeyObject,
  bytes: Uint8Array,
  signature: Uint8Array,
): boolean {
  assert(publicKey.type === "public", "a signature is checked with a public key");
  // libsodium would ignore bytes after the signature.
  if (signature.length !== signatureBytesOf(publicKey)) return false;
  const isAccepted = sodiumFor(publicKey)?.crypto_sign_verify_detached(
    ...spanOf(signature),
    ...spanOf(bytes),
    ...spanOf(rawKeyOf(publicKey)),
  );
  if (isAccepted === true) return true;
  try {
    return verify(...signatureInput(publicKey, bytes), signature);
  } catch {
    return false;
  }
}

/** Like `verifyBytes`, on one of libuv's threads. That takes more work in all, but little of this thread's. */
export function verifyOnThreadPool(
  publicKey: KeyObject,
  bytes: Uint8Array,
  signature: Uint8Array,
): Promise<boolean> {
  if (signature.length !== signatureBytesOf(publicKey)) return Promise.resolve(false);
  return new Promise((resolve) => {
    verify(...signatureInput(publicKey, bytes), signature, (error, isValid) => {
      resolve(error === null && isValid);
    });
  });
}
