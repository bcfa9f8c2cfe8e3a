/** The types of the records in a node's history of writes: its transactions, their statements, and the rows that they changed. */
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Reset } from "../../../../core/revert/row-writes.ts";
import type { HistoryChange, HistoryStatement } from "../../../client/wire/history.ts";

/** Who asked for a transaction, and with which statements. A transaction without a source is the store's own, and is not recorded. */
export interface WriteSource {
  /** The token's name; null if there was none. */
  readonly token: string | null;
  readonly statements: readonly (StatementText & { readonly asSent?: StatementText | undefined })[];
  /** If a revert writes the transaction: its `RevertNote`, as JSON. */
  readonly reverts?: string;
}

export type StatementText = Pick<HistoryStatement, "sql" | "parameters">;

/** A table as it was when a transaction wrote it. Its ids are the ones that versions use, which a rename does not change. */
export interface RecordedTable {
  readonly id: string;
  readonly name: string;
  readonly keys: readonly RecordedColumn[];
  /** The data columns. */
  readonly columns: readonly RecordedColumn[];
}

export interface RecordedColumn {
  readonly id: string;
  readonly name: string;
  readonly affinity: Affinity;
}

export interface RecordedActor {
  readonly actor: ActorId;
  /** The node's name at the time. */
  readonly node: string;
  /** Null unless the actor is the one for regional tables. */
  readonly region: string | null;
}

/** How many rows a transaction changed in one table. A replaced row counts as updated. */
export interface RowCounts {
  inserted: number;
  updated: number;
  deleted: number;
  /** False if some of the rows are missing: the table has no history, or the transaction was too large. */
  isRecorded: boolean;
}

export interface RecordedTransaction extends RecordedActor {
  readonly version: number;
  /** The wall clock at its commit. */
  readonly ms: number;
  /** The timestamp of the cells that it wrote. */
  readonly hlc: Hlc;
  readonly token: string | null;
  /** If a revert wrote the transaction: its `RevertNote`, as JSON. Otherwise null. */
  readonly reverts: string | null;
  /** The tables that it changed, sorted by name. */
  readonly tables: readonly (Readonly<RowCounts> & { readonly table: RecordedTable })[];
  statements(): HistoryStatement[];
  /**
   * Reads its rows from the file, table by table, in the order of their keys.
   * @throws HistoryLostError if they have been erased since, or are damaged
   */
  rows(): Iterable<RecordedRow>;
}

/** The net change of a row. The lists are parallel to `table.columns`, and an update has only the columns that it wrote. */
export interface RecordedRow {
  readonly table: RecordedTable;
  readonly type: HistoryChange["type"];
  readonly key: readonly Value[];
  /** Null for an insert. */
  readonly before: readonly (Value | undefined)[] | null;
  /** Null for a delete. */
  readonly after: readonly (Value | undefined)[] | null;
  readonly resets: readonly (Reset | undefined)[] | null;
  /** For a deleted row with counters: by actor, the last version that it had a value of. */
  readonly counted?: ReadonlyMap<ActorId, number> | undefined;
}

/** A period in which the node wrote versions that its history lacks. */
export interface HistoryGap {
  readonly fromMs: number;
  readonly toMs: number;
}

export class HistoryLostError extends Error {
  override name = "HistoryLostError";
}
