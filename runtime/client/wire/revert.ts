/** The answer of `POST /v1/revert`. */
import type { Value } from "../../../core/crdt/value.ts";
import type { HistoryChange } from "./history.ts";
import type { Integer, IsoTime } from "./json-types.ts";

/** What a revert would do, or has done. The lists of rows end at the request's limit; `tables` counts all. */
export interface RevertAnswer {
  /** False for a plan. */
  readonly applied: boolean;
  /** The transactions that it reverts, by the node that wrote them. */
  readonly selected: readonly RevertSelection[];
  /** The end of the period; null if transactions were named. Send it again to apply the plan to the same transactions. */
  readonly until: IsoTime | null;
  readonly tables: readonly RevertTable[];
  readonly changes: readonly HistoryChange[];
  readonly increments: readonly RevertIncrement[];
  readonly kept: readonly RevertKept[];
  /** The transactions that the revert has written, as `NODE:VERSION` or `NODE:FIRST-LAST`. Revert them to undo it. */
  readonly written: readonly string[];
  /** What it could not see, such as the writes of a member that is down. */
  readonly notes: readonly string[];
}

/** The reverted transactions of one node. */
export interface RevertSelection {
  readonly node: string;
  readonly transactions: Integer;
  /** The times of the first and the last. */
  readonly from: IsoTime;
  readonly to: IsoTime;
}

/** How many rows of a table a revert changes. */
export interface RevertTable {
  readonly table: string;
  readonly inserted: Integer;
  readonly updated: Integer;
  readonly deleted: Integer;
  /** How many counters it adds to. */
  readonly counters: Integer;
  /** How many cells or whole rows it leaves as they are. */
  readonly kept: Integer;
}

/** What a revert adds to a counter. */
export interface RevertIncrement {
  readonly table: string;
  readonly key: Readonly<Record<string, Value>>;
  readonly column: string;
  readonly amount: Value;
}

/** A cell or a row that a revert leaves as it is. */
export interface RevertKept {
  readonly table: string;
  readonly key: Readonly<Record<string, Value>>;
  /** Null for the whole row. */
  readonly column: string | null;
  readonly reason: string;
  /** The later transaction, if there is one and it is known. */
  readonly by: string | null;
}
