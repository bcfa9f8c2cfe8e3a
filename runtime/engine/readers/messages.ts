/** Messages between the main thread and a reader process. Every command but `cancel` and `overlay` gets one answer. */
import type { Value } from "../../../core/crdt/value.ts";
import type { LineForm, Parameters } from "../service/node-service.ts";
import type { Rehearsal } from "./rehearsal.ts";
import type { PackedRows, SentRows } from "./sent-rows.ts";
import type { PlainError, PlainResult } from "../service/result.ts";
import type { BackupOrigin } from "../store/copies/backup-origin.ts";
import type { Overlay } from "./overlay.ts";

export type Row = readonly Value[];

export type ReaderCommand =
  | { readonly type: "open"; readonly path: string }
  | {
      readonly type: "query";
      readonly id: number;
      readonly sql: string;
      /** The client's text, if variables were renamed in `sql`. Column names come from this text. */
      readonly original?: string | undefined;
      readonly parameters: Parameters;
      /** If set, the query resumes after these rows, provided that it still returns the same ones. */
      readonly after: SentRows | null;
      /** The query runs only under this schema version. */
      readonly schemaVersion?: number | undefined;
      /** See `QueryRequest`. */
      readonly maxRowBytes?: number | undefined;
      /** See `QueryRequest`. */
      readonly lines?: LineForm | undefined;
      /** If set, these read-only statements of an open transaction run instead of `sql`. */
      readonly rehearsal?: Rehearsal | undefined;
    }
  /** Sets the overlay (rows shown in place of stored ones, `overlay.ts`) for all queries that begin from now on. */
  | { readonly type: "overlay"; readonly overlay: Overlay | null }
  /** Requests the next batch. At most one batch is read ahead of its consumer. */
  | { readonly type: "more"; readonly id: number }
  /** Drops the rest of a query. Its queued commands are skipped. */
  | { readonly type: "cancel"; readonly id: number }
  | {
      readonly type: "backup";
      readonly id: number;
      readonly path: string;
      readonly origin: BackupOrigin | null;
    };

export type ReaderAnswer =
  | { readonly type: "opened" }
  | {
      readonly type: "rows";
      readonly id: number;
      /** The column names. Only the first batch has them. */
      readonly columns: readonly string[] | null;
      readonly rows: PackedRows;
      /** The point to resume from if this reader dies; null after the last batch. */
      readonly sent: SentRows | null;
      /** The CPU time that this step took. */
      readonly workedMs?: number;
      readonly rehearsed?: PlainResult;
    }
  /** The command was cancelled before it started. */
  | { readonly type: "skipped"; readonly id: number }
  /** An `id` of 0 means that `open` failed. */
  | { readonly type: "error"; readonly id: number; readonly error: PlainError };

/** The maximum number of rows in a batch. */
export const batchRows = 512;
/** A batch also ends at about this many bytes. */
export const batchBytes = 256 * 1024;
