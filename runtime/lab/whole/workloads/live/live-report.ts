/** What the client programs and the checker of the simulated workload `live`, which tests live queries, tell each other. */

/** A client's live copy of a query's result that differs from a fresh run of the query. */
export interface Difference {
  /** Describes the query and the way in which the client follows it. */
  readonly follower: string;
  /** The name of the node that it asks. */
  readonly at: string;
  readonly isConnected: boolean;
  readonly rows: string;
  readonly fresh: string;
}

export type LiveReport =
  | { readonly type: "compared"; readonly differences: readonly Difference[] }
  | { readonly type: "wrong"; readonly kind: "half-transaction" | "stream"; readonly text: string };

/** While this file exists, the host's program makes no write, since the next one might put a wrong row right. */
export const holdFile = "/tmp/live-hold";
