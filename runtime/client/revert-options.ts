/** The options of `PatinaClient.revert`, which undoes selected transactions. */
import type { ValueOptions } from "./values.ts";

/** Give either `transactions`, or `since` with a `token` or a `node`. */
export interface RevertOptions extends ValueOptions {
  /** Each is `NODE:VERSION`, as in the history, or `NODE:FIRST-LAST`. */
  readonly transactions?: readonly string[] | undefined;
  /** The name of the token whose writes are reverted. */
  readonly token?: string | undefined;
  /** The name of the node whose clients' writes are reverted. */
  readonly node?: string | undefined;
  readonly since?: Date | undefined;
  /** By default now. */
  readonly until?: Date | undefined;
  /** Without it, nothing is changed. */
  readonly apply?: boolean | undefined;
  /** Reverts what is known, even if a member is absent or lacks history. */
  readonly allowIncomplete?: boolean | undefined;
  /** How many rows each list of the answer may have; by default 100. */
  readonly limit?: number | undefined;
}
