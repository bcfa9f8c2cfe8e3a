/** Writes the events of a live query or table to one client, with backpressure and heartbeats, until either side ends the stream. */
import { type ApiError, asApiError } from "../api-error.ts";
import type { Writable } from "node:stream";
import type { LiveSubscription } from "../../../engine/service/live.ts";
import type { ApiContext, OpenStream } from "../api-context.ts";
import { streamErrorJson } from "../server/error-answer.ts";
import { bytesOf, chunkOf, type Form, plain } from "./live-lines.ts";
import type { StreamSink } from "./stream-sinks.ts";

/** Proxies close idle connections. Browsers do not pass these keep-alives on to the page. */
const browserBeatMs = 15_000;
/** Each client may buffer an equal share of `total`, between `min` and `max`. Beyond that, changes wait at their source. */
const bufferedBytes = { max: 256 * 1024, min: 8192, total: 16 * 1024 * 1024 };
const comment = ":\n\n";
const ping = Buffer.from([0x89, 0]);

export interface SubscriberOptions {
  /** Whether errors include code and hint, and the client gets the reason when a stream is aborted. */
  readonly fullErrors: boolean;
  /** A heartbeat is sent after this much silence; null for no heartbeats. */
  readonly heartbeatMs: number | null;
}

export class SubscriberStream implements OpenStream {
  readonly #ctx: Pick<ApiContext, "service" | "live" | "writes">;
  readonly #options: SubscriberOptions;
  #sink: StreamSink | null = null;
  #followed: LiveSubscription | null = null;
  /** Output that waits for a later turn of the event loop. */
  #waiting: Buffer[] | null = null;
  #waitingBytes = 0;
  /** Settled once that output is written or dropped. Null if nothing waits for it. */
  #written: PromiseWithResolvers<void> | null = null;
  #heartbeat: NodeJS.Timeout | null = null;
  #isOver = false;
  /** The reason, if `end` was called before `open`. */
  #earlyError: ApiError | null = null;
  /** The number of the last change sent to the client. */
  last = 0;

  /** @throws ServiceError if there are too many live streams. */
  constructor(ctx: Pick<ApiContext, "service" | "live" | "writes">, options: SubscriberOptions) {
    ctx.service.streams.enter();
    ctx.live.add(this);
    this.#ctx = ctx;
    this.#options = options;
  }

  /** The stream's wire format; null before the stream opens and after it ends. */
  get form(): Form | null {
    return this.#isOver || this.#sink === null ? null : this.#sink.form;
  }

  get id(): string {
    return this.#followed?.id ?? "";
  }

  get queuedBytes(): number {
    return this.#sink?.out.writableLength ?? 0;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Attaches the sink. Writes before this call are dropped. */
  open(sink: StreamSink, followed: LiveSubscription): void {
    this.#sink = sink;
    this.#followed = followed;
    const { heartbeatMs } = this.#options;
    const { framing, chunked } = sink.form;
    if (heartbeatMs !== null || framing !== "lines") {
      const silent =
        framing === "messages" ? ping : Buffer.from(chunked ? chunkOf(comment) : comment);
      this.#heartbeat = setTimeout(() => {
        // No heartbeat is needed while output is pending.
        if (sink.out.writableNeedDrain) this.#heartbeat?.refresh();
        else if (heartbeatMs === null) void this.write(silent);
        else void this.write(bytesOf([plain(`{"alive":${this.last}}`)], sink.form));
      }, heartbeatMs ?? browserBeatMs);
    }
    if (this.#earlyError !== null) this.end(this.#earlyError);
  }

  /** @returns a promise if the client is behind; it resolves once the client catches up or disconnects. */
  write(bytes: Buffer): void | Promise<void> {
    const { max, min, total } = bufferedBytes;
    const share = Math.min(max, Math.max(min, total / this.#ctx.service.streams.inside));
    return this.#write(bytes, share, this.id);
  }

  /** Like `write`, for a page of initial rows. Waits until nothing is buffered, since the next page follows at once. */
  writeRows(bytes: Buffer): void | Promise<void> {
    return this.#write(bytes, 0, `rows of ${this.id}`);
  }

  /** @param maxBuffered how many bytes may be buffered before the client counts as behind. @param group see `TaskQueue` */
  #write(bytes: Buffer, maxBuffered: number, group: string): void | Promise<void> {
    const out = this.#sink?.out;
    if (out === undefined || this.#isOver) return;
    this.#heartbeat?.refresh();
    if (this.#waiting === null && this.#ctx.writes.take()) {
      out.write(bytes);
      return out.writableLength > maxBuffered ? flushed(out) : undefined;
    }
    if (this.#waiting !== null) this.#waiting.push(bytes);
    else {
      this.#waiting = [bytes];
      this.#ctx.writes.defer(() => this.#writeWaiting(), group);
    }
    this.#waitingBytes += bytes.length;
    // Deferred output has a higher limit: the delay is not the client's fault, and all subscribers share one copy of a change.
    const maxWaiting = maxBuffered === 0 ? 0 : bufferedBytes.max;
    if (this.#waitingBytes <= maxWaiting && out.writableLength <= maxBuffered) return;
    return (this.#written ??= Promise.withResolvers()).promise.then(() => flushed(out));
  }

  /** Corks the output until the next tick, so that the following writes are sent together. */
  gather(): void {
    const out = this.#sink?.out;
    out?.cork();
    process.nextTick(() => out?.uncork());
  }

  #writeWaiting(): void {
    const out = this.#sink?.out;
    // Send the backlog in one write, so that a longer backlog takes no more time.
    out?.cork();
    for (const bytes of this.#waiting ?? []) out?.write(bytes);
    out?.uncork();
    this.#dropWaiting();
  }

  #dropWaiting(): void {
    this.#waiting = null;
    this.#waitingBytes = 0;
    this.#written?.resolve();
    this.#written = null;
  }

  /** Ends the stream with an error. @param keepsId whether an EventSource keeps its last event id in any case. */
  end(why: ApiError, keepsId = false): void {
    if (this.#isOver) return;
    const sink = this.#sink;
    if (sink === null) {
      this.#earlyError ??= why;
      return;
    }
    const reported = asApiError(why);
    const comesBack = reported.code === "shutting_down" || reported.code === "slow_consumer";
    const { fullErrors } = this.#options;
    // Drop pending output: the client may have lost the right to see it.
    this.#dropWaiting();
    // An EventSource reconnects even after a clean end. With its id cleared, it starts over or is refused.
    const id = comesBack || keepsId ? null : "";
    const json = streamErrorJson(reported, fullErrors);
    const last = comesBack && !fullErrors ? null : bytesOf([{ json, id }], sink.form);
    this.close();
    if (comesBack) sink.break(last);
    else if (last !== null) sink.end(last);
  }

  /** Cleans up after the client has disconnected or the stream has ended. */
  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#dropWaiting();
    if (this.#heartbeat !== null) clearTimeout(this.#heartbeat);
    this.#followed?.stop();
    this.#ctx.live.delete(this);
    this.#ctx.service.streams.leave();
  }
}

const nothing = Buffer.alloc(0);

/** @returns a promise if output is buffered; it resolves once the system has taken all of it, or the client is gone. */
function flushed(out: Writable): void | Promise<void> {
  if (out.writableLength === 0 || !out.writable) return;
  return new Promise((resolve) => out.write(nothing, () => resolve()));
}
