/** What the programs and the judge of the workload `live` tell each other. */

/** A follower whose rows differ from those of a fresh run. */
export interface Difference {
  /** Its interface and its query. */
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
