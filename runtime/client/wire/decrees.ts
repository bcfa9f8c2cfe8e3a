/** The bodies of `POST /v1/decrees`. */
import type { Integer } from "./json-types.ts";

/** A statement of the cluster's authority, such as an API token. */
export interface SignedDecree {
  readonly subject: string;
  readonly generation: Integer;
  readonly body: string;
  /** The signature and the signer's certificates, in base64. */
  readonly proof: string;
}

/** A node's decrees. */
export interface DecreesAnswer {
  /** The cluster's id and name, which a signature covers. */
  readonly cluster: string;
  readonly decrees: readonly Omit<SignedDecree, "proof">[];
  /** The members that have not confirmed the decrees of the request. */
  readonly unreached: readonly string[];
}
