/** The answer of `GET /v1/history`. */
import type { Value } from "../../../core/crdt/value.ts";
import type { Integer, IsoTime } from "./json-types.ts";

/** Recent transactions, and how much of them the members could tell. */
export interface HistoryAnswer {
  /** The newest first. */
  readonly transactions: readonly HistoryTransaction[];
  /** Whether older transactions match too. To get them, ask again with the last one's `id` as `before`. */
  readonly more: boolean;
  /** The time from which on every member that answered has its history, apart from `gaps`. */
  readonly reaches_back_to: IsoTime;
  /** Whether every member answered, and has the history of all that it wrote in the period. */
  readonly complete: boolean;
  /** The members that were asked. */
  readonly members: readonly HistoryMember[];
}

/** How far the history of one member reaches. */
export interface HistoryMember {
  readonly name: string;
  /** Why it did not answer; null if it did. */
  readonly error: string | null;
  /** Null if it did not answer. */
  readonly reaches_back_to: IsoTime | null;
  /** Whether it answered, and has the history of all that it wrote in the period. */
  readonly complete: boolean;
  /** Periods in which it wrote transactions that it could not record, as before a power loss. */
  readonly gaps: readonly { readonly from: IsoTime; readonly to: IsoTime }[];
}

/** A committed transaction, as the node that ran it has recorded it. */
export interface HistoryTransaction {
  /** `NODE:VERSION`. It has a suffix if the node wrote it to regional tables, or under an earlier actor. */
  readonly id: string;
  readonly node: string;
  readonly actor_id: string;
  readonly version: Integer;
  readonly time: IsoTime;
  /** The name of the API token; null if the client needed none, or the node itself wrote. */
  readonly token: string | null;
  /** Null if the reader may not see them. */
  readonly statements: readonly HistoryStatement[] | null;
  /** How many rows it changed in each table that the reader may read. */
  readonly tables: readonly HistoryTable[];
  /** The changed rows that match the request, up to its limit on rows. */
  readonly changes: readonly HistoryChange[];
}

/** A statement of a recorded transaction. Long texts and values are cut, and then end with "…". */
export interface HistoryStatement {
  readonly sql: string;
  /** The parameters of the statement's first run. */
  readonly parameters: readonly Value[] | Readonly<Record<string, Value>>;
  /** How often it ran in a row. */
  readonly times: Integer;
}

/** What a recorded transaction did to one table. A replaced row counts as updated. */
export interface HistoryTable {
  readonly table: string;
  readonly inserted: Integer;
  readonly updated: Integer;
  readonly deleted: Integer;
  /** False if the table has no history, or the transaction was too large for all its rows to be recorded. */
  readonly recorded: boolean;
}

/** The net change of one row in one transaction. A change of the key is a delete and an insert. */
export interface HistoryChange {
  readonly table: string;
  readonly type: "insert" | "update" | "replace" | "delete";
  readonly key: Readonly<Record<string, Value>>;
  /** The other columns before the transaction; for an update only those that it wrote. Null for an insert. */
  readonly old: Readonly<Record<string, Value>> | null;
  /** The same columns afterwards. Null for a delete. */
  readonly new: Readonly<Record<string, Value>> | null;
  /** Present if a value is longer than 65,536 characters or bytes, and only its beginning is given. */
  readonly truncated?: true;
}
