/** Constants and types of the HTTP API for cluster-wide locks (`/v1/locks/`), shared by the node and the client. */
import type { Integer } from "./json-types.ts";

export type LockAction = "open" | "acquire" | "renew" | "release";

/** A lock's TTL in seconds, and also the delay before an expired lock is granted again. Recovered voters wait for the maximum. */
export const lockTtl = { least: 2, usual: 15, most: 60 } as const;

/** How many versions a request may list in `wrote`. */
export const maxLockWrites = 32;

export type LockState =
  | { readonly state: "held"; readonly token: Integer }
  /** `holder` is the value of the key, if that is held and the token may read it. */
  | { readonly state: "waiting" | "lost"; readonly holder?: string };
