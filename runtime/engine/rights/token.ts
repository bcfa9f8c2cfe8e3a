/**
 * API tokens. Only a token's hash is stored. A token is 256 random bits, so plain SHA-256 protects it as well as any
 * slower hash would.
 */
import { createHmac, hash, pbkdf2Sync, randomBytes } from "node:crypto";

/** The prefix lets people and secret scanners recognize a token. */
const tokenPrefix = "patina_";
/** Names the hash algorithm, so that others can be added. */
const hashPrefix = "sha256:";

export interface NewToken {
  /** The secret itself. It is shown only once. */
  readonly token: string;
  /** The token's hash, which goes into the configuration. */
  readonly hash: string;
}

export function createToken(): NewToken {
  const token = tokenPrefix + randomBytes(32).toString("base64url");
  return { token, hash: hashToken(token) };
}

export function hashToken(token: string): string {
  return hashPrefix + hash("sha256", token, "hex");
}

/**
 * The SCRAM parameters of all tokens. A salt adds nothing to 256 random bits, and with a common one the server can find
 * a token by the client's proof, whatever the user name.
 */
export const scramSalt = Buffer.from("patina scram salt");
export const scramIterations = 4096;

/** The keys with which a server checks a SCRAM-SHA-256 login (RFC 5802). Neither suffices to log in. */
export interface ScramKeys {
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
}

export function scramVerifier(token: string): string {
  const salted = pbkdf2Sync(token, scramSalt, scramIterations, 32, "sha256");
  const key = (name: string): Buffer => createHmac("sha256", salted).update(name).digest();
  const stored = hash("sha256", key("Client Key"), "base64url");
  const server = key("Server Key").toString("base64url");
  return `scram-sha-256:${tagOf(hashToken(token))}:${stored}:${server}`;
}

/** Null if the verifier is for another hash: replacing a token's hash must lock the old token out. */
export function scramKeys(verifier: string, tokenHash: string): ScramKeys | null {
  const [, tag, stored = "", server = ""] = verifier.split(":");
  if (tag !== tagOf(tokenHash)) return null;
  return {
    storedKey: Buffer.from(stored, "base64url"),
    serverKey: Buffer.from(server, "base64url"),
  };
}

function tagOf(tokenHash: string): string {
  return tokenHash.slice(hashPrefix.length, hashPrefix.length + 8);
}
