/** The request and answer with which a node searches the members' histories of recent writes. Tables and columns are named by id. */
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { compareHlc } from "../../../../core/clock/hlc.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { HistoryChange, HistoryStatement } from "../../../client/wire/history.ts";
import type { TransactionId } from "../../../client/wire/transaction-id.ts";
import type { HistoryGap, RowCounts } from "../../store/history/records.ts";

export interface HistoryQuestion {
  /** The replicated tables of the asking node. Any other has been dropped. */
  readonly present: readonly string[];
  /** The tables that the client may read; null for all, dropped ones too. */
  readonly readable: readonly string[] | null;
  /** The tables that have no history now, whatever was recorded earlier. */
  readonly unrecorded: readonly string[];
  /** The name of the client's API token. A client may see the statements that it sent itself. */
  readonly reader: string | null;
  /** Finds only writes to the table with this id, if there is one, and to dropped tables that had this name. */
  readonly table?: { readonly id: string | null; readonly name: string } | undefined;
  readonly key?: readonly Value[] | undefined;
  readonly token?: string | undefined;
  readonly id?: TransactionId | undefined;
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
  /** For paging: finds only transactions that are older than this one, in the order of `newestFirst`. */
  readonly before?: Position | undefined;
  readonly limit: number;
  /** The maximum number of changed rows to return for each transaction. */
  readonly rows: number;
}

export interface MemberHistory {
  /** The newest first. */
  readonly transactions: readonly FoundTransaction[];
  readonly hasMore: boolean;
  /** How far back the member's history reaches, or how far the search got before it ran out of time. */
  readonly fromMs: number;
  /** Whether the member wrote nothing before `fromMs`. */
  readonly isFirst: boolean;
  readonly isComplete: boolean;
  readonly gaps: readonly HistoryGap[];
}

/** What decides the order of transactions. */
export interface Position {
  readonly ms: number;
  readonly hlc: Hlc;
  readonly actor: string;
  readonly version: number;
}

export interface FoundTransaction extends Position {
  /** The name that the writing node had when it recorded the transaction. */
  readonly node: string;
  /** The part of the `TransactionId` that tells apart the actors that one node has had. */
  readonly mark: string | null;
  readonly token: string | null;
  readonly statements: readonly HistoryStatement[] | null;
  readonly tables: readonly FoundTable[];
}

export interface Named {
  readonly id: string;
  readonly name: string;
}

export interface FoundTable extends Named, Readonly<RowCounts> {
  readonly keys: readonly Named[];
  readonly columns: readonly Named[];
  readonly rows: FoundRow[];
}

export interface FoundRow {
  readonly type: HistoryChange["type"];
  readonly key: readonly Value[];
  readonly before: Cells | null;
  readonly after: Cells | null;
  readonly isCut: boolean;
}

export type Cells = readonly (readonly [column: number, value: Value])[];

/**
 * Sorts by the writing node's wall clock. Timestamps would mislead: those of a revert are old, and a wrong clock gives future
 * ones.
 */
export function newestFirst(a: Position, b: Position): number {
  if (a.ms !== b.ms) return b.ms - a.ms;
  if (a.actor === b.actor) return b.version - a.version;
  return compareHlc(b.hlc, a.hlc) || (a.actor < b.actor ? 1 : -1);
}
