/** A query in flight between its caller and a reader process. */
import type { QueryRequest, QueryResult, ServiceError } from "../service/node-service.ts";
import { errorOf, type PlainResult } from "../service/result.ts";
import type { ReaderAnswer, ReaderCommand, Row } from "./messages.ts";
import type { PooledReader } from "./pooled-reader.ts";
import type { Rehearsal } from "./rehearsal.ts";
import { type SentRows, unpacked } from "./sent-rows.ts";

export type ReaderRequest = QueryRequest & { readonly rehearsal?: Rehearsal };
export type ReaderResult = QueryResult & { readonly rehearsed?: PlainResult | undefined };

export interface QueryOwner {
  /** Called when the caller wants the next batch. */
  more(query: PendingQuery): void;
  /** The caller no longer wants the remaining rows. */
  dropped(query: PendingQuery): void;
}

export class PendingQuery {
  readonly request: ReaderRequest;
  /** When it was asked, on the `machineMs` clock. */
  readonly askedMs: number;
  /** When its timeout is checked next, on the same clock; Infinity for never. */
  deadlineMs: number;
  /** The CPU time that readers have spent on the batches that have arrived. */
  workedMs = 0;
  readonly result: Promise<ReaderResult>;
  /** The reader that runs it; null while it is queued. */
  reader: PooledReader | null = null;
  /** Whether the first batch has arrived. */
  begun = false;
  /** Whether a batch has been requested and has not arrived. */
  asking = true;
  /** How many readers crashed while running this query. */
  crashes = 0;
  over = false;
  /** Called when it is over. */
  ended: () => void = () => {};
  readonly #owner: QueryOwner;
  readonly #answer = Promise.withResolvers<ReaderResult>();
  /** The rows received so far, in case the query must resume in another reader. */
  #sent: SentRows | null = null;
  #batch: readonly Row[] | null = null;
  #error: ServiceError | null = null;
  #wake: (() => void) | null = null;

  constructor(request: ReaderRequest, askedMs: number, owner: QueryOwner) {
    this.request = request;
    this.askedMs = askedMs;
    this.deadlineMs = askedMs + (request.timeoutMs ?? Infinity);
    this.#owner = owner;
    this.result = this.#answer.promise;
  }

  /** @param id identifies this attempt at the query. */
  command(id: number): ReaderCommand {
    const { sql, original, parameters, schemaVersion, maxRowBytes, lines, rehearsal } =
      this.request;
    return {
      type: "query",
      id,
      sql,
      original,
      parameters,
      after: this.#sent,
      schemaVersion,
      maxRowBytes,
      lines,
      rehearsal,
    };
  }

  answered(answer: Extract<ReaderAnswer, { type: "rows" | "error" }>): void {
    if (this.over) return;
    if (answer.type === "error") {
      this.fail(errorOf(answer.error));
      return;
    }
    this.asking = false;
    // Only a caller that has asked for lines gets them.
    this.#batch = unpacked(answer.rows) as readonly Row[];
    this.#sent = answer.sent;
    this.workedMs += answer.workedMs ?? 0;
    if (answer.sent === null) this.#end();
    if (this.begun) this.#wake?.();
    else {
      this.begun = true;
      const workedMs = (): number => this.workedMs;
      this.#answer.resolve({
        columns: answer.columns ?? [],
        batches: this.#batches(),
        workedMs,
        rehearsed: answer.rehearsed,
      });
    }
  }

  /** Rejects `result` if no batch has arrived yet; otherwise the next batch throws. */
  fail(error: ServiceError): void {
    if (this.over) return;
    this.#end();
    if (!this.begun) {
      this.#answer.reject(error);
      return;
    }
    this.#batch = null;
    this.#error = error;
    this.#wake?.();
  }

  #end(): void {
    this.over = true;
    this.ended();
  }

  #askForMore(): void {
    if (this.over) return;
    this.asking = true;
    this.#owner.more(this);
  }

  async *#batches(): AsyncGenerator<readonly Row[], void, undefined> {
    try {
      for (let isFirst = true; ; isFirst = false) {
        while (this.#batch === null && this.#error === null) {
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        }
        if (this.#error !== null) throw this.#error;
        const rows = this.#batch as readonly Row[];
        const last = this.#sent === null;
        this.#batch = null;
        // The reader fills one batch while the one before is consumed. Many callers want only the first, though.
        if (!isFirst) this.#askForMore();
        if (rows.length > 0) yield rows;
        if (last) return;
        if (isFirst) this.#askForMore();
      }
    } finally {
      if (!this.over) {
        this.#end();
        this.#owner.dropped(this);
      }
    }
  }
}
