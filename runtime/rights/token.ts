/**
 * API tokens. Only a token's hash is stored. A token is 256 random bits, so plain SHA-256 protects it as well as any
 * slower hash would.
 */
import { hash, randomBytes } from "node:crypto";

/** Tells people and secret scanners what it is. */
const tokenPrefix = "patina_";
/** Names the hash algorithm, so that others can be added. */
const hashPrefix = "sha256:";

export interface NewToken {
  /** Shown once, to whoever is to use it. */
  readonly token: string;
  /** For the configuration. */
  readonly hash: string;
}

export function createToken(): NewToken {
  const token = tokenPrefix + randomBytes(32).toString("base64url");
  return { token, hash: hashToken(token) };
}

export function hashToken(token: string): string {
  return hashPrefix + hash("sha256", token, "hex");
}
