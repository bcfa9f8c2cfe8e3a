/** The public interface of a live query: `for await` yields the rows, and again whenever they change. */
import type { Connection } from "./connection.ts";
import { type LiveConnection, LiveFollower } from "./live-follower.ts";
import { cellsReader } from "./live-lines.ts";
import { type LiveResult, LiveRows } from "./live-rows.ts";
import {
  objectMaker,
  type RowObject,
  type Value,
  type ValueOptions,
  valueReader,
} from "./values.ts";

type List = readonly Value[];

/** The options of `PatinaClient.subscribe`. */
export interface SubscribeOptions extends ValueOptions {
  /** Ends the subscription. A loop that is waiting for rows throws the signal's reason. */
  readonly signal?: AbortSignal;
  /** Called on connect, disconnect and reconnect. The rows are kept while disconnected. */
  readonly onConnection?: (state: LiveConnection) => void;
}

export interface LiveRequest {
  /** The statement as JSON. */
  readonly body: string;
  readonly retries: number;
  readonly options: SubscribeOptions;
}

/**
 * A query whose result stays up to date. Each loop over it opens its own subscription, which ends with the loop. A slow
 * loop skips intermediate results and always gets the latest rows.
 * @example
 * ```ts
 * import { PatinaClient } from "patina/client";
 *
 * const client = new PatinaClient({ address: "127.0.0.1:8080" });
 * for await (const { rows } of client.subscribe("SELECT name FROM services")) {
 *   console.log(rows);
 *   if (rows.length > 0) break;
 *   await client.execute("INSERT INTO services (name) VALUES ('web')");
 * }
 * // => []
 * // => [ [ 'web' ] ]
 * client.close();
 * ```
 */
export class LiveQuery<Row = List> implements AsyncIterable<LiveResult<Row>> {
  readonly #connection: Connection;
  readonly #request: LiveRequest;
  readonly #isNamed: boolean;

  constructor(connection: Connection, request: LiveRequest, isNamed = false) {
    this.#connection = connection;
    this.#request = request;
    this.#isNamed = isNamed;
  }

  /** The same query, with each row as an object keyed by column name. */
  objects<Named = RowObject>(): LiveQuery<Named> {
    return new LiveQuery<Named>(this.#connection, this.#request, true);
  }

  /**
   * A callback alternative to `for await`: `notify` is called when there is a result to take.
   * @param retries overrides the client's `retries` for the first connection.
   */
  follow(notify: () => void, retries = this.#request.retries): LiveFollower<Row> {
    const { body, options } = this.#request;
    const read = cellsReader(options, valueReader(options));
    const rows = new LiveRows<Row>((columns) => {
      if (!this.#isNamed) return read as (cells: string) => Row;
      const name = objectMaker(columns);
      return (cells) => name(read(cells)) as Row;
    });
    const { onConnection } = options;
    return new LiveFollower(this.#connection, { body, rows, retries, notify, onConnection });
  }

  [Symbol.asyncIterator](): AsyncIterator<LiveResult<Row>, undefined> {
    return new LiveIterator((notify) => this.follow(notify), this.#request.options.signal);
  }
}

class LiveIterator<Row> implements AsyncIterator<LiveResult<Row>, undefined> {
  readonly #follow: (notify: () => void) => LiveFollower<Row>;
  readonly #signal: AbortSignal | undefined;
  readonly #abort = (): void => this.#follower?.stop();
  #follower: LiveFollower<Row> | null = null;
  #wake: () => void = () => {};
  /** Makes calls of `next` run one at a time. */
  #queue: Promise<unknown> = Promise.resolve();
  #ended = false;

  constructor(follow: (notify: () => void) => LiveFollower<Row>, signal: AbortSignal | undefined) {
    this.#follow = follow;
    this.#signal = signal;
  }

  next(): Promise<IteratorResult<LiveResult<Row>, undefined>> {
    const next = this.#queue.then(() => this.#next());
    this.#queue = next.catch(() => {});
    return next;
  }

  async return(): Promise<IteratorResult<LiveResult<Row>, undefined>> {
    this.#close();
    return await Promise.resolve({ done: true, value: undefined });
  }

  async #next(): Promise<IteratorResult<LiveResult<Row>, undefined>> {
    if (this.#ended) return { done: true, value: undefined };
    if (this.#signal?.aborted !== true) {
      if (this.#follower === null) {
        this.#signal?.addEventListener("abort", this.#abort, { once: true });
        this.#follower = this.#follow(() => this.#wake());
      }
      const value = await this.#nextResult(this.#follower);
      if (value !== null) return { done: false, value };
    }
    const wasOpen = !this.#ended;
    this.#close();
    if (wasOpen) {
      this.#signal?.throwIfAborted();
      const error = this.#follower?.end?.error ?? null;
      if (error !== null) throw error;
    }
    return { done: true, value: undefined };
  }

  /** Waits for the next result. Returns null once the query has ended. */
  async #nextResult(follower: LiveFollower<Row>): Promise<LiveResult<Row> | null> {
    while (follower.end === null) {
      const found = follower.take();
      if (found !== null) return found;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return null;
  }

  #close(): void {
    this.#ended = true;
    this.#signal?.removeEventListener("abort", this.#abort);
    this.#follower?.stop();
  }
}
