/**
 * Sends an error response before the whole request has arrived, as when the body is too long, the node has no capacity for it, or
 * the token is missing. Many clients write the whole body before they read. They lose the response if the connection is closed or
 * the HTTP/2 stream is reset (Node.js resets it with NO_ERROR as soon as the response ends; RFC 9113, section 8.1). So the rest of
 * the body is read for a while and discarded.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest } from "node:http2";
import { http2 } from "../../../base/process/node-http.ts";
import { discard } from "../../common/client-memory.ts";

/** Stop discarding after this long: a client that still sends is not interested in the response. */
const longestMs = 60_000;
/** Also stop after this many times the body size limit. */
const maxBodies = 16;

/** Whether the request announced a body that has not fully arrived. */
export function isBodyPending(request: IncomingMessage): boolean {
  if (request.complete) return false;
  const { "content-length": length, "transfer-encoding": encoding } = request.headers;
  return request.httpVersionMajor >= 2 || encoding !== undefined || Number(length ?? 0) > 0;
}

export interface EarlyAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | number | string[] | undefined>>;
  readonly text: string;
}

export interface Lingering {
  /** The largest allowed body. */
  readonly bodyLimitBytes: number;
  /** A client that sends nothing for this long is waiting for its response, or already has it. */
  readonly lingerMs: number;
}

export function answerEarly(
  request: IncomingMessage,
  response: ServerResponse,
  { status, headers, text }: EarlyAnswer,
  { bodyLimitBytes, lingerMs }: Lingering,
): void {
  discard(request);
  // Wait one turn of the event loop: a body sent with the headers is complete by then, and the connection can stay open.
  setImmediate(() => {
    if (response.destroyed) return;
    const isWhole = request.complete || request.httpVersionMajor >= 2;
    response.writeHead(status, {
      ...headers,
      "content-length": Buffer.byteLength(text),
      ...(isWhole ? {} : { connection: "close" }),
    });
    if (isWhole) response.end(text);
    else response.write(text);
    if (request.complete) return;
    discardBody(request, bodyLimitBytes * maxBodies, lingerMs, (ended) => {
      if (request.httpVersionMajor < 2) response.end();
      else if (!ended) {
        (request as unknown as Http2ServerRequest).stream.close(http2().constants.NGHTTP2_NO_ERROR);
      }
    });
  });
}

/** @param over called once. `ended` is true if the whole request arrived or the client disconnected. */
function discardBody(
  request: IncomingMessage,
  maxBytes: number,
  pauseMs: number,
  over: (ended: boolean) => void,
): void {
  let bytes = 0;
  const stop = (ended: boolean): void => {
    clearTimeout(pause);
    clearTimeout(longest);
    request.off("data", count);
    request.off("end", end);
    request.off("close", end);
    over(ended);
  };
  const end = (): void => stop(true);
  const count = (piece: Buffer): void => {
    bytes += piece.length;
    pause.refresh();
    if (bytes > maxBytes) stop(false);
  };
  const pause = setTimeout(() => stop(false), pauseMs);
  const longest = setTimeout(() => stop(false), longestMs);
  request.on("data", count);
  request.on("end", end);
  request.on("close", end);
}
