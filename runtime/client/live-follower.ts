/**
 * Keeps a live query running across lost connections, restarts and failover. A broken stream resumes on the same node
 * after the last change. If that is not possible, the query is run again, on that node or the next.
 */
import { nameOf } from "./address.ts";
import type { Connection } from "./connection.ts";
import { linesWithHeartbeat } from "./heartbeat.ts";
import { type ChangeLine, type LiveLine, readLiveLine } from "./live-lines.ts";
import { type LiveResult, type LiveRows, OutOfStepError } from "./live-rows.ts";
import { errorFrom, ofRead, PatinaError, parseResponse, Reopen } from "./patina-error.ts";
import { shouldReconnect, pause, failOverAndBackOff } from "./repeat.ts";

/** The connection state of a live query. */
export interface LiveConnection {
  readonly connected: boolean;
  /** Why it is disconnected. The client keeps trying to reconnect. */
  readonly error: PatinaError | null;
}

export interface Followed<Row> {
  /** The statement as JSON. */
  readonly body: string;
  readonly rows: LiveRows<Row>;
  readonly retries: number;
  /** Called when there is a result to take, or the query has ended. */
  readonly notify: () => void;
  readonly onConnection?: ((state: LiveConnection) => void) | undefined;
}

/** Why the query ended. `error` is null if the client itself stopped the query. */
export interface End {
  readonly error: unknown;
}

/** The subscription on one node, from which a broken stream can resume. */
interface Home {
  readonly node: URL;
  /** The subscription's id on that node. */
  readonly id: string;
  /** The number of the last change applied. */
  change: number;
}

const headers = { "x-patina-errors": "full" };

/** Corrosion, a server with the same API, does not mark the end of a batch of changes. Its batches end after this much silence. */
const momentMs = 4;
/** A stream that lasted this long resets the failure counts. */
const steadyMs = 10_000;
/** The client gives up on a query that the node ends more often than this, each time soon after it started. */
const maxEndings = 4;

export class LiveFollower<Row> {
  readonly #connection: Connection;
  readonly #followed: Followed<Row>;
  readonly #unregister: () => void;
  /** The changes of an incomplete batch. They are held back so that the caller never sees half a transaction. */
  #batch: ChangeLine[] = [];
  #batchStartedAt = 0;
  #timer: ReturnType<typeof setTimeout> | null = null;
  /** The last node that was seen to mark the end of a batch. A proxy may drop the header that announces this. */
  #marking: URL | null = null;
  /** When the stream got its rows or was resumed; null if it has not. */
  #liveSinceMs: number | null = null;
  #subscription: Home | null = null;
  #wasLive = false;
  #isConnected = false;
  #failures = 0;
  #endings = 0;
  #end: End | null = null;
  #stream = new AbortController();

  constructor(connection: Connection, followed: Followed<Row>) {
    this.#connection = connection;
    this.#followed = followed;
    this.#unregister = connection.whenClosed(() => this.stop());
    if (connection.closed) queueMicrotask(() => this.stop());
    else void this.#run();
  }

  /** Returns the changes since the last call, or null if there are none. */
  take(): LiveResult<Row> | null {
    return this.#followed.rows.take();
  }

  get end(): End | null {
    return this.#end;
  }

  stop(): void {
    this.#finish({ error: null });
  }

  /** Resubscribes immediately. `onConnection` is called with the outcome. */
  restart(): void {
    this.#subscription = null;
    this.#isConnected = false;
    this.#stream.abort(new Reopen());
  }

  #finish(end: End): void {
    if (this.#end !== null) return;
    this.#end = end;
    this.#unregister();
    this.#stream.abort();
    this.#clearTimer();
    this.#followed.notify();
  }

  async #run(): Promise<void> {
    while (this.#end === null) {
      this.#liveSinceMs = null;
      const node = this.#subscription?.node ?? this.#connection.node;
      this.#stream = new AbortController();
      try {
        await this.#follow(node);
      } catch (error) {
        if (this.#end !== null) return;
        this.#batch = [];
        this.#clearTimer();
        if (error instanceof Reopen) continue;
        if (performance.now() - (this.#liveSinceMs ?? Infinity) > steadyMs)
          this.#failures = this.#endings = 0;
        const why = this.#retryableError(error);
        if (why === null) this.#finish({ error: ofRead(error) });
        else await this.#backOff(node, why);
      } finally {
        this.#stream.abort();
      }
    }
  }

  async #backOff(node: URL, why: PatinaError): Promise<void> {
    this.#stream.abort();
    // `stop` and `restart` end the pause.
    const { signal } = (this.#stream = new AbortController());
    this.#isConnected = false;
    this.#followed.onConnection?.({ connected: false, error: ofRead(why) });
    const ms = failOverAndBackOff(this.#connection, node, why, this.#failures++);
    // Subscription ids and change numbers are not valid on another node.
    if (this.#connection.node !== node) this.#subscription = null;
    await pause(ms, signal);
  }

  /** Returns the error to report while retrying, or null if a retry would not help. */
  #retryableError(error: unknown): PatinaError | null {
    if (error instanceof OutOfStepError) {
      this.#subscription = null;
      return ++this.#endings > maxEndings ? null : new PatinaError("unknown", error.message, 200);
    }
    if (!(error instanceof PatinaError)) return null;
    const { status, code } = error;
    // The token has ended while the stream ran. If there is no new one, the next attempt is refused.
    if (code === "unauthorized" && this.#liveSinceMs !== null && this.#connection.canRenewToken)
      return error;
    if (status === 200 && code !== "unreachable") return this.#retryableEnding(error);
    const isGone = status >= 400 && status < 500 && status !== 401 && status !== 403;
    if (this.#subscription !== null && isGone && code !== "unreachable") {
      // The node no longer has the subscription, or the changes to resume from.
      this.#subscription = null;
      return error;
    }
    const most = this.#connection.count * (this.#followed.retries + 1);
    return shouldReconnect(error, this.#wasLive ? null : most - this.#failures) ? error : null;
  }

  /** Handles an error in the stream's last line. If its cause is permanent, running the query again reports it. */
  #retryableEnding(error: PatinaError): PatinaError | null {
    const { code } = error;
    if (code === "unauthorized" || code === "forbidden") return null;
    if (code === "slow_consumer" || code === "shutting_down") return error;
    this.#subscription = null;
    if (code === "unknown" && !this.#wasLive) return null;
    return ++this.#endings > maxEndings ? null : error;
  }

  async #follow(node: URL): Promise<void> {
    const { signal } = this.#stream;
    const home = this.#subscription;
    const extras = `positions=true&versions=true&${this.#connection.heartbeat}`;
    const request =
      home === null
        ? {
            method: "POST" as const,
            path: `/v1/subscriptions?${extras}`,
            body: this.#followed.body,
          }
        : {
            method: "GET" as const,
            path: `/v1/subscriptions/${home.id}?from=${home.change}&${extras}`,
          };
    const answer = await this.#connection.follow({ ...request, headers, signal, node });
    signal.throwIfAborted();
    // A cross-origin page may not be allowed to read this header. Each reconnect then runs the query again.
    const id = answer.header("corro-query-id");
    const now: Home = { node, id: id ?? "", change: home?.change ?? 0 };
    this.#subscription = id === null ? null : now;
    // When resuming from change 0, the node sends all rows again.
    if (now.change > 0) this.#connected();
    if (answer.hasMarks) this.#marking = node;
    for await (const { lines, isAmid } of linesWithHeartbeat(answer)) {
      signal.throwIfAborted();
      this.#clearTimer();
      for (const line of lines)
        this.#handleLine(
          parseResponse(() => readLiveLine(line), nameOf(node)),
          now,
        );
      if (!isAmid && this.#marking !== node) this.#completeSoon(now);
    }
  }

  #connected(): void {
    this.#liveSinceMs = performance.now();
    if (!this.#isConnected) this.#followed.onConnection?.({ connected: true, error: null });
    this.#isConnected = true;
  }

  #handleLine(line: LiveLine, home: Home): void {
    const { rows, notify } = this.#followed;
    switch (line.type) {
      case "columns":
        rows.begin(line.columns);
        return;
      case "row":
        rows.row(line.row, line.cells);
        return;
      case "ready":
        rows.ready();
        home.change = line.change;
        this.#wasLive = true;
        this.#connected();
        notify();
        return;
      case "applied":
        this.#marking = home.node;
        this.#complete(home);
        return;
      case "error":
        throw errorFrom(200, line);
      case "other":
        return;
      default:
        this.#change(line, home);
    }
  }

  #change(line: ChangeLine, home: Home): void {
    const last = this.#batch.at(-1)?.change ?? home.change;
    if (line.change !== last + 1) {
      throw new OutOfStepError(`change ${line.change} came after ${last}`);
    }
    if (this.#batch.push(line) === 1) this.#batchStartedAt = performance.now();
  }

  /** For Corrosion, which does not mark the end of a batch. */
  #completeSoon(home: Home): void {
    if (this.#batch.length === 0) return;
    const end = (): void => this.#complete(home);
    if (performance.now() - this.#batchStartedAt > 10 * momentMs) {
      end();
      return;
    }
    this.#timer = setTimeout(() => {
      // One more tick, so that a disconnect in the meantime is noticed first.
      this.#timer = setTimeout(end, 0);
    }, momentMs);
  }

  #complete(home: Home): void {
    this.#clearTimer();
    if (this.#batch.length === 0) return;
    const changes = this.#batch;
    this.#batch = [];
    try {
      for (const line of changes) this.#followed.rows.change(line);
    } catch (error) {
      this.#stream.abort(error);
      return;
    }
    home.change = changes.at(-1)?.change ?? home.change;
    this.#failures = this.#endings = 0;
    this.#followed.notify();
  }

  #clearTimer(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }
}
