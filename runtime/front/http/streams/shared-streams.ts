/**
 * `/v1/streams`: many live queries and table updates on one connection, because a browser allows a page only a few.
 * The output is NDJSON, in which `{"stream":N}` says whose lines follow. Each stream is a `SubscriberStream` like any other,
 * with its own rights, limits and backpressure.
 */
import { parse as parseQuery, unescape as decodeName } from "node:querystring";
import { Writable } from "node:stream";
import * as v from "valibot";
import type { HeldRight } from "../../../engine/service/held-rights.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { Caller } from "../../../engine/service/permissions.ts";
import type { ApiContext, OpenStream } from "../api-context.ts";
import { type ApiError, HttpError, errorBody, statusOf } from "../api-error.ts";
import { clientError } from "../server/error-answer.ts";
import { callerOf, type Exchange } from "../exchange.ts";
import { SubscriberStream } from "./subscriber-stream.ts";
import { jsonBody, jsonOf } from "../body/json-body.ts";
import { ndjson, unbuffered, withMarks } from "./line-stream.ts";
import { bytesOf, type Form, framesOf, plain } from "./live-lines.ts";
import { openAnswer, type StreamSink } from "./stream-sinks.ts";
import * as queryStrings from "../routes/query-strings.ts";
import { badParameter } from "../routes/request-options.ts";
import { parseStatement } from "../body/statement-text.ts";
import { type Begin, ofStatement, ofSubscription, ofTable, startOf } from "./subscriptions.ts";
import { type WebSocketSink, openWebSocket, wantsWebSocket } from "./websockets.ts";

const streamNumber = v.pipe(v.number(), v.safeInteger(), v.minValue(1));
const opening = v.object({
  open: streamNumber,
  path: v.pipe(v.string(), v.maxLength(16_384)),
  // Longer statements would be parsed off this thread. They need a request of their own.
  body: v.optional(v.pipe(v.string(), v.maxLength(256 * 1024)), ""),
});
export const openings = v.pipe(v.array(opening), v.minLength(1), v.maxLength(10_000));
const command = v.union([opening, v.object({ close: streamNumber })]);
type Opening = v.InferOutput<typeof opening>;

/** A WebSocket is not read while its unanswered requests take more than this. Each counts as at least `minPendingBytes`. */
const maxPendingBytes = 1024 * 1024;
const minPendingBytes = 1024;
const asLines: Form = { framing: "lines", chunked: false };

/** `GET /v1/streams` as a WebSocket, or `POST /v1/streams` with all requests in its body. */
export function shareStreams(ctx: ApiContext, exchange: Exchange): void {
  const byWebSocket = exchange.request.method === "GET";
  if (byWebSocket && !wantsWebSocket(exchange.request)) {
    throw new ServiceError("bad_parameter", "GET /v1/streams needs a WebSocket", {
      hint: "configure the proxy to forward the Upgrade header, or use POST",
    });
  }
  const heartbeatMs = queryStrings.streams.read(exchange).heartbeat * 1000;
  const asked = byWebSocket ? [] : jsonBody(exchange, openings);
  const { principal, token } = callerOf(exchange);
  const { stalledMs } = ctx;
  const { response } = exchange;
  let shared: SharedStreams | null = null;
  const closed = (): void => shared?.close();
  exchange.takeOver();
  // Release the body and all else held for the request, which now counts as answered.
  response.emit("close");
  response.removeAllListeners("finish");
  const socket = byWebSocket ? openWebSocket(response, stalledMs, closed) : null;
  if (byWebSocket && socket === null) return;
  const sink =
    socket ??
    openAnswer(response, {
      headers: { "content-type": ndjson, ...unbuffered, ...withMarks },
      framing: "lines",
      stalledMs,
      closed,
      taken: ctx.keep,
    });
  shared = new SharedStreams(ctx, { principal, token }, sink, heartbeatMs);
  if (socket !== null) shared.listen(socket.opened);
  for (const one of asked) shared.open(one);
}

class SharedStreams implements OpenStream {
  readonly #ctx: ApiContext;
  readonly #caller: Caller;
  readonly #sink: StreamSink;
  readonly #held: HeldRight;
  /** The function that stops each stream, registered when the stream is requested. */
  readonly #streams = new Map<number, () => void>();
  readonly #heartbeat: NodeJS.Timeout;
  /** Closes a connection without streams, because only streams count against a limit. */
  readonly #unused: NodeJS.Timeout;
  #socket: WebSocketSink["opened"] | null = null;
  #pendingBytes = 0;
  #isOver = false;

  constructor(ctx: ApiContext, caller: Caller, sink: StreamSink, heartbeatMs: number) {
    this.#ctx = ctx;
    this.#caller = caller;
    this.#sink = sink;
    this.#heartbeat = setInterval(() => {
      if (sink.out.writableLength === 0) this.#send({ stream: 0 });
    }, heartbeatMs);
    this.#unused = setTimeout(() => {
      if (this.#streams.size === 0)
        this.end(new HttpError("request_timeout", "idle connection closed: no stream is open"));
    }, ctx.stalledMs);
    ctx.live.add(this);
    this.#held = ctx.service.hold(caller, "token");
    const { signal } = this.#held;
    signal.addEventListener("abort", () => this.end(signal.reason as ServiceError));
  }

  /** Always 0, because each stream reports its own queued bytes. */
  get queuedBytes(): number {
    return 0;
  }

  listen(socket: WebSocketSink["opened"]): void {
    this.#socket = socket;
    socket.on("message", (message) => {
      try {
        const asked = jsonOf(message.toString(), command);
        if ("open" in asked) this.open(asked);
        else this.#streams.get(asked.close)?.();
      } catch (error) {
        this.end(clientError(this.#ctx, error));
      }
    });
  }

  open(asked: Opening): void {
    if (this.#isOver) return;
    if (this.#streams.has(asked.open)) {
      this.end(badParameter("open", "a stream number that is not in use"));
      return;
    }
    const bytes = Math.max(minPendingBytes, asked.path.length + asked.body.length);
    this.#addPending(bytes);
    void this.#follow(asked, bytes).then((answer) => {
      if (answer === null) this.#addPending(-bytes);
      else this.#send(answer, [], () => this.#addPending(-bytes));
    });
  }

  #addPending(bytes: number): void {
    this.#pendingBytes += bytes;
    if (this.#pendingBytes > maxPendingBytes) this.#socket?.pause();
    else this.#socket?.resume();
  }

  /** @returns the line that refuses the stream; null if it has begun, or the client has closed it. */
  async #follow({ open: stream, path, body }: Opening, bytes: number): Promise<object | null> {
    const ctx = this.#ctx;
    const left = new AbortController();
    let subscriber: SubscriberStream | null = null;
    let out: Writable | null = null;
    const stop = (): void => {
      if (this.#streams.get(stream) === stop) this.#streams.delete(stream);
      if (!this.#isOver) this.#unused.refresh();
      left.abort();
      subscriber?.close();
      out?.destroy();
    };
    this.#streams.set(stream, stop);
    try {
      if (ctx.stopping) throw new ServiceError("shutting_down", "the node is being stopped");
      subscriber = new SubscriberStream(ctx, { fullErrors: true, heartbeatMs: null });
      const found = await this.#inTurn(bytes, () => {
        left.signal.throwIfAborted();
        return beginOf(ctx, path, body)(this.#caller, subscriber as SubscriberStream, left.signal);
      });
      if (subscriber.isOver) {
        found.stop();
        return null;
      }
      this.#send({ stream, subscription: found.id });
      const sink = this.#sinkOf(stream, stop);
      ({ out } = sink);
      subscriber.open(sink, found);
      return null;
    } catch (error) {
      if (left.signal.aborted) return null;
      stop();
      const reported = clientError(ctx, error);
      return { stream, status: statusOf(reported), ...errorBody(reported) };
    }
  }

  /** Callers take turns, so that one page with hundreds of queries does not hold up the others. */
  #inTurn<T>(bytes: number, begin: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const group = `streams of ${this.#caller.principal?.name}`;
      this.#ctx.admission.stream(group, bytes, () =>
        Promise.resolve().then(begin).then(resolve, reject),
      );
    });
  }

  /** A write is pending until the connection has taken it, which gives each subscriber its own backpressure. */
  #sinkOf(stream: number, stop: () => void): StreamSink {
    const out = new Writable({
      writev: (writes, done) => {
        const texts = writes.map(({ chunk }) => chunk as Buffer).filter(({ length }) => length > 0);
        if (texts.length === 0) done();
        else this.#send({ stream }, texts, done);
      },
      final: (done) => {
        this.#send({ stream, end: true });
        done();
        stop();
      },
    });
    const end = (last: Buffer | null): void => void out.end(last);
    return { form: asLines, out, end, break: end };
  }

  #send(head: object, texts: readonly Buffer[] = [], sent: () => void = () => {}): void {
    const { out, form } = this.#sink;
    // The client may have left before the stream could notice.
    if (!out.writable) this.close();
    if (this.#isOver) return process.nextTick(sent);
    this.#heartbeat.refresh();
    const all = [Buffer.from(`${JSON.stringify(head)}\n`), ...texts];
    const frames = all.flatMap((text) => framesOf(text, form));
    const last = frames.pop();
    out.cork();
    for (const frame of frames) out.write(frame);
    out.write(last, () => sent());
    out.uncork();
  }

  end(why: ApiError): void {
    if (this.#isOver) return;
    const sink = this.#sink;
    const json = JSON.stringify({ stream: 0, status: statusOf(why), ...errorBody(why) });
    this.close();
    // The client splits on newlines, so a WebSocket message needs one too.
    const last = bytesOf([plain(sink.form.framing === "lines" ? json : `${json}\n`)], sink.form);
    if (why.code === "shutting_down") sink.break(last);
    else sink.end(last);
  }

  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearInterval(this.#heartbeat);
    clearTimeout(this.#unused);
    this.#held.release();
    this.#ctx.live.delete(this);
    for (const stop of this.#streams.values()) stop();
  }
}

/** @param path and `body` are those of the equivalent HTTP request. @throws ApiError, JsonSyntaxError, JsonShapeError */
function beginOf(ctx: ApiContext, path: string, body: string): Begin {
  const [, route, name, search = ""] =
    /^\/v1\/(subscriptions|updates)(?:\/([^/?]+))?(?:\?(.*))?$/s.exec(path) ?? [];
  const request = { query: parseQuery(search) };
  if (route === "updates" && name !== undefined) return ofTable(ctx, decodeName(name), request);
  if (route !== "subscriptions") {
    throw badParameter("path", "/v1/subscriptions, /v1/subscriptions/ID or /v1/updates/TABLE");
  }
  const start = startOf(request);
  return name === undefined
    ? ofStatement(ctx, parseStatement(body), start)
    : ofSubscription(ctx, name, start);
}
