/**
 * The body of a reader process: runs queries on read-only connections. A query with unread rows keeps its own connection, so that
 * the next query sees the newest state. The process reads its messages between steps, so a query that is cancelled while queued
 * never starts.
 */
import { closing } from "../../base/closing.ts";
import { beginWork } from "../../base/process/clock.ts";
import { assert } from "../../../core/base/assert.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { backupDatabase } from "../store/copies/backup.ts";
import { StoreOpenError } from "../store/database/open-database.ts";
import { fromSqlExact } from "../../base/sqlite/sql-value.ts";
import {
  nothingSent,
  packed,
  packedAsLines,
  type PackedRows,
  type SentRows,
  withSent,
} from "./sent-rows.ts";
import { type LineForm, ServiceError } from "../service/node-service.ts";
import { type PlainError, plainError } from "../service/result.ts";
import { sqlFailure } from "../service/sql-failure.ts";
import {
  batchBytes,
  batchRows,
  type ReaderAnswer,
  type ReaderCommand,
  type Row,
} from "./messages.ts";
import {
  bound,
  isExplaining,
  notReadonly,
  refuseWrites,
  sizeOfRow,
  textSizeOf,
} from "../service/query-rules.ts";
import { ReadConnection } from "./read-connection.ts";
import { type Rehearsal, rehearse } from "./rehearsal.ts";
import { openReader } from "../store/local/reader.ts";
import { hints } from "../service/hints.ts";
import type { Overlay } from "./overlay.ts";
import { noteIfDamage } from "../store/file/damage-note.ts";

/** Connections kept for the next query; more are closed. */
const maxIdle = 2;
/** The page cache of one connection. It is small because each of several processes has several connections. */
const cacheKiB = 4096;

interface OpenQuery {
  readonly connection: ReadConnection;
  readonly rows: Iterator<unknown[]>;
  readonly maxRowBytes: number;
  readonly lines: LineForm | undefined;
  sent: SentRows;
  /** How many rows were packed. */
  count: number;
  /** An error that cut the rows short. It is reported after the rows found before it. */
  failure: unknown;
}

const changed = new Error(
  "the reader process exited, and the rows already sent have changed since",
);
const otherSchema = new Error("the schema changed before the query could run");

/** The commands that are queued and run in order. */
type Step = Exclude<ReaderCommand, { type: "cancel" | "overlay" }>;

export class ReaderServer {
  readonly #answer: (answer: ReaderAnswer) => void;
  readonly #soon: (step: () => void) => void;
  #path = "";
  #overlay: Overlay | null = null;
  readonly #commands: Step[] = [];
  readonly #cancelled = new Set<number>();
  readonly #open = new Map<number, OpenQuery>();
  readonly #idle: ReadConnection[] = [];
  #scheduled = false;
  /** Returns the CPU time that the current command has used so far. */
  #workedMs = (): number => 0;

  /** @param soon calls back after the messages that have already arrived are handled. */
  constructor(
    answer: (answer: ReaderAnswer) => void,
    soon: (step: () => void) => void = setImmediate,
  ) {
    this.#answer = answer;
    this.#soon = soon;
  }

  /** Closes all queries and connections, for callers that keep running afterwards. */
  close(): void {
    for (const [id, open] of this.#open) this.#close(id, open);
    for (const connection of this.#idle.splice(0)) connection.close();
  }

  take(command: ReaderCommand): void {
    if (command.type === "cancel") {
      this.#cancel(command.id);
      return;
    }
    if (command.type === "overlay") {
      this.#overlay = command.overlay;
      return;
    }
    this.#commands.push(command);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#soon(() => {
      this.#scheduled = false;
      const command = this.#commands.shift();
      if (command !== undefined) this.#step(command);
      if (this.#commands.length > 0) this.#schedule();
    });
  }

  #cancel(id: number): void {
    const open = this.#open.get(id);
    if (open !== undefined) this.#close(id, open);
    else if (this.#commands.some((command) => "id" in command && command.id === id)) {
      this.#cancelled.add(id);
    }
  }

  #step(command: Step): void {
    const id = command.type === "open" ? 0 : command.id;
    if (this.#cancelled.delete(id)) {
      this.#answer({ type: "skipped", id });
      return;
    }
    this.#workedMs = beginWork();
    try {
      switch (command.type) {
        case "open":
          this.#path = command.path;
          this.#idle.push(this.#connect());
          this.#answer({ type: "opened" });
          break;
        case "query":
          if (command.rehearsal === undefined) this.#query(command);
          else this.#rehearse(id, command.rehearsal, command.schemaVersion);
          break;
        case "more":
          this.#more(id, null);
          break;
        case "backup":
          backupDatabase(this.#path, command.path, command.origin);
          this.#answer({ type: "rows", id, columns: [], rows: [], sent: null });
          break;
      }
    } catch (error) {
      const open = this.#open.get(id);
      if (open !== undefined) this.#close(id, open);
      noteIfDamage(this.#path, error);
      this.#answer({ type: "error", id, error: queryFailure(error) });
    }
  }

  #query(command: Extract<ReaderCommand, { type: "query" }>): void {
    const {
      id,
      sql,
      original = sql,
      parameters,
      after,
      schemaVersion,
      maxRowBytes = Infinity,
      lines,
    } = command;
    refuseWrites(sql);
    const connection = this.#idle.pop() ?? this.#connect();
    try {
      connection.beginFor(sql, this.#overlay);
      if (schemaVersion !== undefined && schemaVersion !== connection.schemaVersion) {
        throw after === null ? otherSchema : changed;
      }
      const statement = connection.prepare(sql);
      // SQLite reports the EXPLAIN of a write as a write too.
      const readonly = statement.readonly || isExplaining(sql);
      if (!readonly || !statement.reader) throw notReadonly;
      let columns = statement.columns().map(({ name }) => name);
      // An unnamed column is named after its SQL text, including its variables.
      if (original !== sql && columns.some((name) => /[?:]/.test(name))) {
        columns = connection
          .prepare(original)
          .columns()
          .map(({ name }) => name);
      }
      const rows = statement.raw().safeIntegers().iterate(bound(parameters)) as Iterator<unknown[]>;
      const sent = nothingSent(columns);
      const open = { connection, rows, maxRowBytes, lines, failure: null, sent, count: 0 };
      this.#open.set(id, open);
      if (after !== null) skipSentRows(open, after);
      this.#more(id, columns);
    } catch (error) {
      if (!this.#open.has(id)) this.#release(connection);
      throw error;
    }
  }

  /**
   * Runs an open transaction's reads on a new connection, which has the writer's statistics and so returns rows in the same order.
   */
  #rehearse(id: number, rehearsal: Rehearsal, schemaVersion: number | undefined): void {
    using db = closing(openReader(this.#path, { cacheKiB }));
    const version = db.exec("BEGIN").pragma("schema_version", { simple: true });
    if (schemaVersion !== undefined && schemaVersion !== version) throw otherSchema;
    const rehearsed = rehearse(db, rehearsal);
    this.#answer({ type: "rows", id, columns: [], rows: [], sent: null, rehearsed });
  }

  #more(id: number, columns: readonly string[] | null): void {
    const open = this.#open.get(id);
    if (open === undefined) {
      this.#answer({ type: "skipped", id });
      return;
    }
    if (open.failure !== null) throw open.failure;
    const rows: Row[] = [];
    const done = fill(rows, open);
    const batch = pack(rows, open);
    if (done) this.#close(id, open);
    else open.sent = withSent(open.sent, batch);
    const sent = done ? null : open.sent;
    this.#answer({ type: "rows", id, columns, rows: batch, sent, workedMs: this.#workedMs() });
  }

  #close(id: number, { connection, rows }: OpenQuery): void {
    assert(this.#open.delete(id), "a query is closed once");
    rows.return?.();
    this.#release(connection);
  }

  /** @throws StoreOpenError */
  #connect(): ReadConnection {
    const connection = new ReadConnection(this.#path, cacheKiB);
    connection.begin();
    connection.end();
    return connection;
  }

  #release(connection: ReadConnection): void {
    connection.end();
    if (this.#idle.length < maxIdle) this.#idle.push(connection);
    else connection.close();
  }
}

/** Skips the rows that a dead reader already sent. @throws if they are different now. */
function skipSentRows(open: OpenQuery, { batches, digest }: SentRows): void {
  for (let i = 0; i < batches; i++) {
    const rows: Row[] = [];
    if (open.failure !== null || fill(rows, open)) throw changed;
    open.sent = withSent(open.sent, pack(rows, open));
  }
  if (open.sent.digest !== digest) throw changed;
}

function pack(rows: readonly Row[], open: OpenQuery): PackedRows {
  const before = open.count;
  open.count += rows.length;
  return open.lines === undefined ? packed(rows) : packedAsLines(rows, before, open.lines);
}

/** Reads a batch of rows. @returns whether it was the last. @throws SQLite's error if it comes before any row. */
function fill(rows: Row[], open: OpenQuery): boolean {
  let bytes = 0;
  try {
    while (rows.length < batchRows && bytes < batchBytes) {
      const next = open.rows.next();
      if (next.done === true) return true;
      const row = next.value as Value[];
      for (let i = 0; i < row.length; i++) row[i] = fromSqlExact(row[i]);
      if (open.maxRowBytes < Infinity) refuseLonger(row, open.maxRowBytes);
      // In UTF-8 and with escapes, lines are often longer than this estimate.
      bytes += open.lines === undefined ? sizeOfRow(row) : 2 * textSizeOfRow(row);
      rows.push(row);
    }
  } catch (error) {
    if (rows.length === 0) throw error;
    open.failure = error;
  }
  return false;
}

function textSizeOfRow(row: Row): number {
  return row.reduce<number>((sum, value) => sum + textSizeOf(value), 0);
}

function refuseLonger(row: Row, limit: number): void {
  if (textSizeOfRow(row) <= limit) return;
  const why = `a row of the result is over ${Math.floor(limit / 2 ** 20)} MB as JSON`;
  throw new ServiceError("refused", why, {
    hint: hints.queryLongValues,
  });
}

function queryFailure(error: unknown): PlainError {
  if (error instanceof ServiceError && error.code === "refused") return plainError(error);
  if (error === changed) {
    return {
      code: "store_failed",
      message: changed.message,
      sqlite: null,
      hint: "retry the query",
    };
  }
  if (error === otherSchema) {
    return {
      code: "schema_changed",
      message: otherSchema.message,
      sqlite: null,
      hint: "retry the query",
    };
  }
  const given = error as { code?: unknown; message?: string };
  // The guards on replicated tables call a function that only the node's own connection has.
  const guarded = given.message?.includes("patina_writes_only_through_a_node") === true;
  if (error === notReadonly || guarded) {
    const hint = hints.useTransaction;
    return { code: "not_readonly", message: notReadonly.message, sqlite: null, hint };
  }
  // The backup's destination is full. Any other problem with the destination is the caller's to fix.
  if (error instanceof StoreOpenError && error.sqlite?.startsWith("SQLITE_FULL") === true) {
    return sqlFailure({ code: error.sqlite, message: error.message });
  }
  return sqlFailure(given);
}
