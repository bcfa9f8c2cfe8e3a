/**
 * The requests that a revert (the undoing of past transactions) makes of a store, and their results. All of them pass between
 * processes, and most between members.
 */
import type { Hlc } from "../../../../core/clock/hlc.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { VersionRange } from "../../../../core/node/store.ts";
import type { VersionName } from "../../../../core/wire/changes.ts";
import type { RevertAnswer, RevertKept } from "../../../client/wire/revert.ts";
import type { RecordedTable } from "../history/records.ts";

/** Some transactions from one member's history. A large one may go on in the next page. */
export interface HistoryPage {
  readonly tables: readonly RecordedTable[];
  readonly transactions: readonly FoundTransaction[];
}

export interface FoundTransaction extends VersionName {
  readonly id: string;
  readonly ms: number;
  readonly hlc: Hlc;
  /** The `RevertNote` as JSON, if a revert wrote it. */
  readonly reverts: string | null;
  /** Encoded as in the history's files, for each position in the page's `tables`. */
  readonly rows: readonly (readonly [table: number, rows: Uint8Array])[];
}

/** The transactions that a revert takes back, and those that it brings back. */
export interface RevertedRanges {
  readonly undone: readonly VersionRange[];
  readonly redone: readonly VersionRange[];
}

/** Recorded with each version that a revert writes, so that it can be reverted in turn. `adds` marks a version of increments. */
export interface RevertNote extends RevertedRanges {
  readonly adds: boolean;
}

/** An increment that only its actor may take back, or add again (UN06). */
export interface ActorsIncrement extends VersionName {
  /** The ids of the table and the column. */
  readonly table: string;
  readonly column: string;
  readonly key: readonly Value[];
  readonly amount: bigint;
  readonly isUndone: boolean;
}

export interface JobOptions {
  /** False for a plan, which writes nothing. */
  readonly applies: boolean;
  /** For the history: the operator's token, and the command. */
  readonly token: string | null;
  readonly command: string;
  /** This node's history has nothing from before this time. */
  readonly historyFromMs: number;
}

/** The actors whose writes since `sinceMs` the members have reported from their histories. */
export interface AccountedPeriod {
  readonly sinceMs: number;
  readonly actors: readonly string[];
}

/** Reverts rows, and this node's own increments. */
export interface RowsJob extends JobOptions {
  readonly type: "rows";
  readonly asked: RevertedRanges;
  /** The versions of the earlier reverts that it reverts. */
  readonly reverted: readonly VersionRange[];
  /** The asked transactions, and all others that are known to have written their rows. */
  readonly pages: readonly HistoryPage[];
  /** From this time on, every member has reported all its writes to those rows. Null if there is no such time. */
  readonly completeFromMs: number | null;
  readonly allowsIncomplete: boolean;
  /** The members that have not reported their writes to those rows, each with the reason, as in "b is down". */
  readonly absent: readonly string[];
  /** If given, the job is refused when another actor has written since. */
  readonly accounted: AccountedPeriod | null;
  /** How many rows to list. */
  readonly limit: number;
}

/** Takes back increments that this node has made. */
export interface IncrementsJob extends JobOptions {
  readonly type: "increments";
  readonly increments: readonly ActorsIncrement[];
}

export type RevertJob = RowsJob | IncrementsJob;

/** What is added to one counter, under the current table and column names. */
export type Addition = RevertAnswer["increments"][number];

export interface JobReport extends Pick<RevertAnswer, "tables" | "changes"> {
  /** All additions to counters. `tables` does not count them, since several actors may add to one counter. */
  readonly added: readonly Addition[];
  readonly kept: readonly (Omit<RevertKept, "by"> & { readonly by: VersionName | null })[];
  /** The increments of other actors. */
  readonly others: readonly ActorsIncrement[];
  /** For each actor that has written: its versions with rows, and its last version. */
  readonly written: readonly (VersionRange & { readonly head: number })[];
}

/** Thrown when a revert cannot be carried out. Nothing has been changed. */
export class RevertRefusedError extends Error {
  override name = "RevertRefusedError";
  readonly hint: string;

  constructor(message: string, hint: string) {
    super(message);
    this.hint = hint;
  }
}

export const fromBackup = "take the rows from a backup with patina import";
