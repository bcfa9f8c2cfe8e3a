/** `node:crypto` and Web Crypto for a user's simulated program. It has the functions that need no randomness or can be seeded. */
import real, { type webcrypto as Web } from "node:crypto";
import type { Any } from "../../../../sim/protocol/api.ts";
import { wallMs } from "../builtins/clocks.ts";
import {
  answer,
  bytesOf,
  generateKeyPairSync,
  randomBytes,
  randomFillSync,
  randomInt,
  randomUUID,
} from "../builtins/crypto.ts";
import { real as realMembers } from "../builtins/modules.ts";
import { refusal } from "../kernel/errors.ts";
import { type Call, later, type Members, refuseOthers, withCallback } from "./surface.ts";

/** A function that answers through a callback if it is given one. */
function withOptionalCallback(call: Call): Call {
  const start = withCallback(later(call));
  return (...args) => (typeof args.at(-1) === "function" ? start(...args) : call(...args));
}

/** Refuses signatures that would differ between runs: OpenSSL draws real random numbers for ECDSA, DSA and PSS. */
function requireRepeatable(key: Members): void {
  const inner = key["key"] ?? key;
  const { asymmetricKeyType: type } =
    inner instanceof real.KeyObject ? inner : real.createPrivateKey(key as never);
  const isPss = key["padding"] === real.constants.RSA_PKCS1_PSS_PADDING;
  if (isPss || !/^(rsa|ed25519|ed448)$/.test(type ?? ""))
    throw refusal(
      `a signature with ${isPss ? "PSS" : `a key of type ${type}`}`,
      "use Ed25519, RSA with PKCS #1, or an HMAC",
    );
}

function sign(algorithm: string | null, data: Buffer, key: Members): Buffer {
  requireRepeatable(key);
  return real.sign(algorithm, data, key as never);
}

function createSign(algorithm: string): real.Sign {
  const signer = real.createSign(algorithm);
  const finish = signer.sign.bind(signer) as Call;
  return Object.assign(signer, {
    sign(key: Members, encoding?: string): unknown {
      requireRepeatable(key);
      return finish(key, encoding);
    },
  });
}

function makeKeyPair(
  type: string,
  { publicKeyEncoding, privateKeyEncoding }: Members = {},
): object {
  const { publicKey, privateKey } = generateKeyPairSync(type);
  if (privateKeyEncoding?.cipher !== undefined) throw refusal("encrypting a private key");
  return {
    publicKey: publicKeyEncoding ? publicKey.export(publicKeyEncoding) : publicKey,
    privateKey: privateKeyEncoding ? privateKey.export(privateKeyEncoding) : privateKey,
  };
}

/** RFC 9562, section 5.7. */
function randomUUIDv7(): string {
  const time = wallMs().toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

type Algorithm = string | Members;

function nameOf(algorithm: Algorithm): string {
  return (typeof algorithm === "string" ? algorithm : String(algorithm["name"])).toUpperCase();
}

function hashOf(algorithm: Members): string {
  return nameOf(algorithm["hash"]);
}

/** Node.js warns of `KeyObject.from` for a key that is not extractable, so such a key is imported twice. */
const keyObjects = new WeakMap<object, real.KeyObject>();

async function importKey(...args: [string, Any, Algorithm, boolean, string[]]): Promise<object> {
  const [format, data, algorithm, , usages] = args;
  const load = real.subtle.importKey.bind(real.subtle) as Call;
  const key = await load(...args);
  const object =
    format.startsWith("raw") && key.type === "secret"
      ? real.createSecretKey(bytesOf(data))
      : real.KeyObject.from(await load(format, data, algorithm, true, usages));
  keyObjects.set(key, object);
  return key;
}

function keyObjectOf(key: Web.CryptoKey): real.KeyObject {
  return keyObjects.get(key) ?? real.KeyObject.from(key);
}

function signWith(algorithm: Algorithm, key: Web.CryptoKey, data: NodeJS.BufferSource): Buffer {
  const [name, object] = [nameOf(algorithm), keyObjectOf(key)];
  if (name === "HMAC")
    return real.createHmac(hashOf(key.algorithm), object).update(bytesOf(data)).digest();
  if (name === "ED25519") return real.sign(null, bytesOf(data), object);
  if (name === "RSASSA-PKCS1-V1_5") return real.sign(hashOf(key.algorithm), bytesOf(data), object);
  throw refusal(`crypto.subtle.sign with ${name}`);
}

function verifyWith(
  algorithm: Algorithm,
  key: Web.CryptoKey,
  signature: NodeJS.BufferSource,
  data: NodeJS.BufferSource,
): boolean {
  const name = nameOf(algorithm);
  if (name === "HMAC") return signWith(algorithm, key, data).equals(bytesOf(signature));
  if (name !== "ED25519" && name !== "RSASSA-PKCS1-V1_5")
    throw refusal(`crypto.subtle.verify with ${name}`);
  const hash = name === "ED25519" ? null : hashOf(key.algorithm);
  return real.verify(hash, bytesOf(data), keyObjectOf(key), bytesOf(signature));
}

function deriveBits(algorithm: Members, key: Web.CryptoKey, bits: number): Buffer {
  const { salt, iterations, info } = algorithm;
  const name = nameOf(algorithm);
  if (name !== "PBKDF2" && name !== "HKDF") throw refusal(`crypto.subtle.deriveBits with ${name}`);
  const [secret, hash] = [keyObjectOf(key).export(), hashOf(algorithm)];
  if (name === "PBKDF2") return real.pbkdf2Sync(secret, bytesOf(salt), iterations, bits / 8, hash);
  return Buffer.from(real.hkdfSync(hash, secret, bytesOf(salt), bytesOf(info), bits / 8));
}

/** Replaces `crypto.subtle`, which would compute on real threads, in real time. Keys are imported and exported as usual. */
function subtleCrypto(): object {
  const { subtle } = real.webcrypto;
  const own = {
    digest: later((algorithm: Algorithm, data) =>
      answer(real.hash(nameOf(algorithm), bytesOf(data), "buffer")),
    ),
    sign: later((algorithm, key, data) => answer(signWith(algorithm, key, data))),
    verify: later(verifyWith),
    deriveBits: later((algorithm, key, bits) => answer(deriveBits(algorithm, key, bits))),
    importKey,
    exportKey: subtle.exportKey.bind(subtle),
  };
  return refuseOthers(own, subtle, "crypto.subtle");
}

export function cryptoModule(): Members {
  const subtle = subtleCrypto();
  const getRandomValues = (view: ArrayBufferView): unknown => randomFillSync(view);
  return {
    ...realMembers(
      "crypto",
      "Cipheriv Decipheriv Hash Hmac KeyObject Verify X509Certificate constants createCipheriv createDecipheriv",
      "createHash createHmac createPrivateKey createPublicKey createSecretKey createVerify getCipherInfo getCiphers",
      "getCurves getFips getHashes hash hkdfSync pbkdf2Sync privateDecrypt scryptSync timingSafeEqual",
    ),
    createSign,
    generateKeyPair: withCallback(later(makeKeyPair), ({ publicKey, privateKey }) => [
      publicKey,
      privateKey,
    ]),
    generateKeyPairSync: makeKeyPair,
    getRandomValues,
    hkdf: withCallback(later(real.hkdfSync)),
    pbkdf2: withCallback(later(real.pbkdf2Sync)),
    pseudoRandomBytes: withOptionalCallback(randomBytes),
    randomBytes: withOptionalCallback(randomBytes),
    randomFill: withCallback(later(randomFillSync)),
    randomFillSync,
    randomInt: withOptionalCallback(randomInt),
    randomUUID,
    randomUUIDv7,
    scrypt: withCallback(later(real.scryptSync)),
    sign: withOptionalCallback(sign),
    subtle,
    verify: withOptionalCallback(real.verify),
    webcrypto: { subtle, getRandomValues, randomUUID },
  };
}
