/** What the client programs of the simulated workload `transfers` report to its checker. */

/** A transfer, how many rows it has inserted, and how many of them a read has found. */
export type Count = readonly [transfer: string, rows: number, found: number];

export type TransfersReport =
  /** PostgreSQL's protocol tells no version. */
  | {
      readonly type: "acknowledged";
      readonly transfer: string;
      readonly version?: string;
      readonly confirmations?: number;
    }
  /** The node's status names these versions, each as `ACTOR:VERSION`. */
  | { readonly type: "claimed"; readonly versions: readonly string[] }
  /** A program begins a query. It has one at a time. */
  | { readonly type: "asks" }
  | { readonly type: "read" | "followed"; readonly way: string; readonly counts: readonly Count[] }
  /** A query has shown a migration's new column without the value that the migration gave it. */
  | { readonly type: "half migrated"; readonly way: string };
