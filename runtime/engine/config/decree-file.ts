/** Reads and writes the node's file of decrees (statements signed by the CA, `core/decree`), and finds the API tokens in them. */
import { existsSync, readFileSync } from "node:fs";
import * as v from "valibot";
import {
  type Decree,
  maxBodyBytes,
  maxSubjectBytes,
  type Ruling,
} from "../../../core/wire/decree-messages.ts";
import { maxProofBytes } from "../../../core/wire/revocation-messages.ts";
import { decreeFromJson, decreeToJson, grantsToken } from "../security/rulings.ts";
import { replaceFile } from "../store/file/sync.ts";
import { ConfigError } from "./config-error.ts";
import { lifetimePattern } from "./lifetime.ts";
import { pathOf } from "./member-files.ts";
import type { TokenConfig } from "./node-config.ts";
import { tokenEntry } from "./settings.ts";

export const signedDecrees = v.array(
  v.object({
    subject: v.pipe(v.string(), v.maxBytes(maxSubjectBytes)),
    generation: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(2 ** 48)),
    body: v.pipe(v.string(), v.maxBytes(maxBodyBytes)),
    proof: v.pipe(v.string(), v.maxLength(maxProofBytes)),
  }),
);

/** @throws ConfigError */
export function readDecrees(dbPath: string): Decree[] {
  const path = pathOf("decrees", dbPath);
  if (!existsSync(path)) return [];
  try {
    return v.parse(signedDecrees, JSON.parse(readFileSync(path, "utf8"))).map(decreeFromJson);
  } catch (error) {
    const why = (error as NodeJS.ErrnoException).code ?? "it is damaged";
    throw new ConfigError(
      `cannot read ${path}: ${why}; remove it, and the node fetches it from its peers`,
    );
  }
}

export function writeDecrees(dbPath: string, decrees: readonly Decree[]): void {
  replaceFile(pathOf("decrees", dbPath), JSON.stringify(decrees.map(decreeToJson)), 0o600);
}

export interface ClusterToken extends TokenConfig {
  /** The value of `--expires`, such as "90d". A rotation gives the new token the same lifetime. */
  readonly lifetime?: string;
  /** Present once a rotation has replaced the token. See `tokenReplaced`. */
  readonly replaced?: number;
}

const clusterToken = v.strictObject({
  ...tokenEntry.entries,
  // Earlier releases have signed tokens with blank names.
  name: v.pipe(v.string(), v.nonEmpty()),
  read: v.optional(v.array(v.string()), []),
  write: v.optional(v.array(v.string()), []),
  lifetime: v.optional(v.pipe(v.string(), v.regex(lifetimePattern))),
  replaced: v.optional(v.number()),
});

/**
 * A token with a key that this release does not know is left out, since the key may restrict it. Earlier releases do
 * the same, and so refuse a token that expires.
 */
export function clusterTokensIn(rulings: readonly Ruling[]): ClusterToken[] {
  return rulings.filter(grantsToken).flatMap(({ body }) => {
    const entry = v.safeParse(v.pipe(v.string(), v.parseJson(), clusterToken), body);
    return entry.success ? (entry.output as ClusterToken) : [];
  });
}
