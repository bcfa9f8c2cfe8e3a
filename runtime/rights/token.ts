/**
 * API tokens. Only a token's hash is stored. A token is 256 random bits, so plain SHA-256 protects it as well as any
 * slower hash would.
 */
import { hash, randomBytes } from "node:crypto";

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
