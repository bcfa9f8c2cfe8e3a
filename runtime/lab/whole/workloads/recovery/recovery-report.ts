/**
 * What passes between the checker of the simulated workload `recovery` and its client programs. The cluster's data has an
 * *edition*, a number that every interface can read: it is in a row, in a key, and in the address of a service.
 */
export const selectEdition = "SELECT number FROM editions";
export const editionKey = "edition";
export const editionService = "edition";
/** The address ends in the number. */
export const editionNetwork = "10.99.0.";

export type RecoveryReport =
  /** The edition is 0 if the node has answered that there is no such row, table, key or service. */
  | { readonly type: "read"; readonly way: string; readonly edition: number }
  /** A transaction has read the edition, and inserted this row. */
  | { readonly type: "wrote"; readonly edition: number; readonly id: string };
