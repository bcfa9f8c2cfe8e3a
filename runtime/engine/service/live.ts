/**
 * The interface to live queries, which send the rows of a query and then every change to them. Clients with the same query and
 * parameters share one subscription, including its id, row numbers and change numbers.
 */
import type { LiveChange, LiveRow } from "../../client/wire/live-row.ts";
import type { ServiceError, SchemaInfo, Statement } from "./node-service.ts";

export interface LiveRequest {
  readonly statement: Statement;
  /** The tables that it reads according to SQLite, in lower case, with views resolved. Null if unknown. */
  readonly reads: readonly string[] | null;
  readonly schemaVersion: SchemaInfo["version"];
  /** The `schemaDigest` of the schema from which `reads` was derived. If the schema differs, it is derived again. */
  readonly schemaDigest?: string;
  /** Whether the statement is quick enough to prepare in the process that all live queries share. */
  readonly prompt: boolean;
  /**
   * Whether rows keep the query's order and each change reports its position. Ordered and unordered listeners do not
   * share a subscription.
   */
  readonly ordered: boolean;
}

export interface LiveStart {
  /** Send only changes after this change number; null to send the rows first. */
  readonly from: number | null;
  /** Skip the rows, and send only changes from now on. */
  readonly skipRows: boolean;
  readonly ordered: boolean;
  /** Whether to report which writes the rows include (`applied` events). */
  readonly versions: boolean;
  /**
   * The tables that the client may read; "*" is all. It cannot join a subscription that has ever read another table.
   * Absent: it may read everything.
   */
  readonly mayRead?: ReadonlySet<string>;
}

export type LiveEvent =
  | { readonly type: "columns"; readonly columns: readonly string[] }
  | { readonly type: "rows"; readonly rows: readonly LiveRow[] }
  /** All rows have been sent, as of `change`. */
  | { readonly type: "ready"; readonly seconds: number; readonly change: number }
  /** All listeners get the same object, so its encoded form can be cached with it. */
  | { readonly type: "changes"; readonly changes: readonly LiveChange[] }
  /** The events so far include the writes of these actors up to these versions. Follows the changes of each run. */
  | { readonly type: "applied"; readonly versions: Readonly<Record<string, number>> };

/** The tables from which the following events may contain rows; "*" if some are unknown. */
export interface ShownTables {
  readonly type: "shown";
  readonly tables: readonly string[];
}

/**
 * A listener to a live query. If `take` returns a promise, it gets no more events until that settles. Changes wait in
 * the log meanwhile, not in memory. The listener is ended if the log no longer has them.
 */
export interface LiveSink {
  take(event: LiveEvent): void | Promise<void>;
  /** Called before the first event, and before the first from an additional table, even while `take` is busy. */
  announce?(shown: ShownTables): void;
  /** No more events follow. */
  end(why: ServiceError): void;
}

export interface LiveSubscription {
  /** The subscription's UUID, by which a client can resume it. */
  readonly id: string;
  /** A 16-digit hash of the statement and its parameters. */
  readonly hash: string;
  /** The number of the last change or update before the listener joined. */
  readonly change?: number | undefined;
  /** Stops all further calls to the sink. */
  stop(): void;
}

/** A row of a table that was written to. */
export interface RowUpdate {
  readonly type: "insert" | "update" | "delete";
  /** The primary key as a JSON list. */
  readonly key: string;
  /** The update's number, which increases by one with each update of the table. */
  readonly change: number;
}

/** A listener to the row updates of a table. Works like `LiveSink`. */
export interface UpdateSink {
  /** Receives a batch of updates. All listeners get the same array. */
  take(updates: readonly RowUpdate[]): void | Promise<void>;
  end(why: ServiceError): void;
}

/** The state of a subscription, for operators. */
export interface LiveInfo {
  readonly id: string;
  readonly hash: string;
  readonly sql: string;
  readonly ordered: boolean;
  readonly listeners: number;
  readonly rows: number;
  /** The number of the subscription's last change. */
  readonly change: number;
  /** How long a change has been waiting to be processed, in seconds; 0 if none is waiting. */
  readonly lagSeconds: number;
  /** How long the changes of its last run had waited. */
  readonly lastLagSeconds?: number;
  /** The subscription's share of a core in the last minute, from 0 to 1. */
  readonly cost: number;
  /** How changes are found: by querying only the written rows, or by rerunning the whole query. */
  readonly asks: "keys" | "all";
  /** Where its last run was: in the live query process, or in a reader. `queued`: it waits for a reader. */
  readonly runs: "shared" | "reader" | "queued";
  /** The part of its SQL for which some or all writes need a full run; null if there is none. */
  readonly obstacle?: string | null;
}

export interface LiveQueries {
  /**
   * The sink gets its first event in a later turn of the event loop.
   * @param signal aborts when the client disconnects, which cancels a first run that still waits for a reader.
   * @throws ServiceError: `refused` for a query that cannot be live, `bad_parameter` for an unknown `from`.
   */
  subscribe(
    request: LiveRequest,
    start: LiveStart,
    sink: LiveSink,
    signal?: AbortSignal,
  ): Promise<LiveSubscription>;
  /** Like `subscribe`, for an existing subscription. @throws ServiceError `not_found` */
  resume(id: string, start: LiveStart, sink: LiveSink): Promise<LiveSubscription>;
  /** A subscription's request, for checking the permissions of a new listener. Null if the id is unknown. */
  find(id: string): Promise<LiveRequest | null>;
  /**
   * Reports which rows of a table are written.
   * @param table a lower-case table name
   * @param from only updates after this one; null: from now on
   */
  watch(table: string, from: number | null, sink: UpdateSink): Promise<LiveSubscription>;
  list(): Promise<readonly LiveInfo[]>;
}
