/**
 * The connection on which a live query's client gets its events: an HTTP/1.1 or HTTP/2 response, or a WebSocket. Writes go
 * straight to the connection, so that one Buffer can serve thousands of clients.
 */
import type { ServerResponse } from "node:http";
import type { Http2ServerResponse } from "node:http2";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import { http2 } from "../../../base/process/node-http.ts";
import type { Form } from "./live-lines.ts";
import { watchForStall } from "../../common/stalled-client.ts";
import { detachSocket } from "./detached-socket.ts";

export interface StreamSink {
  readonly form: Form;
  /** Accepts bytes encoded for `form`. */
  readonly out: Writable;
  /** Ends the stream cleanly: the client should not reconnect. */
  end(last: Buffer): void;
  /**
   * Aborts like a lost connection: Corrosion's clients reconnect after that, but never after a clean end.
   * @param last a final line for clients that understand it; null for none.
   */
  break(last: Buffer | null): void;
}

export interface AnswerOptions {
  readonly headers: Readonly<Record<string, string>>;
  readonly framing: Form["framing"];
  /** A client that reads nothing for this long is disconnected. */
  readonly stalledMs: number;
  /** Called when the client has disconnected. */
  readonly closed: () => void;
  /** Called with the socket if it was detached from the HTTP server. */
  readonly taken: (socket: Socket) => void;
}

/** Sends the headers at once, because clients wait for them even when there is no data yet. */
export function openAnswer(
  response: ServerResponse,
  { headers, framing, stalledMs, closed, taken }: AnswerOptions,
): StreamSink {
  if (response.req.httpVersionMajor >= 2) {
    response.writeHead(200, headers);
    response.flushHeaders();
    response.on("close", closed);
    const sink = new Http2Sink(response as unknown as Http2ServerResponse, framing);
    watchForStall(sink.out, stalledMs, () => sink.break(null));
    return sink;
  }
  // No keep-alive: another request on this connection would have to wait for the stream to end.
  response.writeHead(200, { ...headers, connection: "close" });
  response.flushHeaders();
  const { chunkedEncoding: chunked, socket } = response;
  const free = detachSocket(response);
  if (free !== null) taken(free);
  (free ?? response).on("close", closed);
  const sink = new Http1Sink(free ?? (socket as Socket), { framing, chunked });
  watchForStall(sink.out, stalledMs, () => sink.break(null));
  return sink;
}

const lastChunk = Buffer.from("0\r\n\r\n");
/** A client that does not read its last line within this time is disconnected. */
const lastLineMs = 2000;

/** HTTP/1.1. Bypasses the response object, which would rebuild each chunk header for every client. */
class Http1Sink implements StreamSink {
  readonly form: Form;
  readonly out: Socket;

  constructor(socket: Socket, form: Form) {
    this.out = socket;
    this.form = form;
  }

  end(last: Buffer): void {
    this.out.end(this.form.chunked ? Buffer.concat([last, lastChunk]) : last);
  }

  break(last: Buffer | null): void {
    const leave = (): void => void this.out.destroy();
    if (last === null) leave();
    else {
      this.out.write(last, leave);
      setTimeout(leave, lastLineMs).unref();
    }
  }
}

class Http2Sink implements StreamSink {
  readonly form: Form;
  readonly out: Http2ServerResponse["stream"];

  constructor({ stream }: Http2ServerResponse, framing: Form["framing"]) {
    this.form = { framing, chunked: false };
    this.out = stream;
  }

  end(last: Buffer): void {
    this.out.end(last);
  }

  /** Resets the stream with INTERNAL_ERROR, because Rust clients treat CANCEL and NO_ERROR as a clean end. */
  break(last: Buffer | null): void {
    const reset = (): void => this.out.close(http2().constants.NGHTTP2_INTERNAL_ERROR);
    if (last === null) reset();
    else this.out.write(last, reset);
  }
}
