/** The bodies of `POST /v1/members/revoke`. */

/** One step of revoking a member. The node has no key that may revoke, so the caller signs what the node proposes. */
export interface RevokeRequest {
  /** The name in the member's certificate. */
  readonly name: string;
  /** Go on although the name is unknown, or members run a release that cannot enforce a revocation. */
  readonly force?: boolean | undefined;
  /** Also keep the member's later writes, as far as this node has applied them. */
  readonly keep_writes?: boolean | undefined;
  /** The statement of the previous answer and its proof, both in base64. */
  readonly signed?: { readonly statement: string; readonly proof: string } | undefined;
}

/** The answer to one step of revoking a member. */
export interface RevokeAnswer {
  /** What to sign and send next, in base64; null once the member is revoked. */
  readonly statement: string | null;
  /** The cluster's number and name, which the signature covers too. */
  readonly cluster: string;
  /** The members that have not confirmed the revocation. */
  readonly unreached: readonly string[];
}
