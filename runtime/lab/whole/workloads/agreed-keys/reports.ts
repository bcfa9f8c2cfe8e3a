/** What the client program of the workload `agreed-keys` reports to its checker, before and after each request. */
import type { ConsulAnswer, KeyRequest } from "./key-requests.ts";
import type { Input } from "./model.ts";

export const receiptPrefix = "locks/receipts/";

export interface Asked {
  readonly sort: KeyRequest["sort"];
  /** The operation that the request may have performed if its outcome is unknown; null if that cannot matter. */
  readonly input?: Input | null;
  /** Set if the request writes a receipt: a new key that nothing overwrites, so that its effect can be checked later. */
  readonly receipt?: string;
}

export interface Answered extends ConsulAnswer {
  /** If the outcome is `ok`: the operation and its `result`, as the linearizability checker's history records them. */
  readonly value?: Input;
  readonly result?: string | boolean;
  /** The keys of all receipts, if it has listed them. */
  readonly receipts?: readonly string[];
}

export type KeysReport = { readonly id: string } & (
  | { readonly asked: Asked }
  | { readonly answered: Answered }
);
