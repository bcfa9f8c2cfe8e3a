/** Turns errors thrown by route handlers into HTTP responses, in the format that each kind of client can read. */
import { type ApiError, HttpError, asApiError, errorBody, statusOf } from "../api-error.ts";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { STATUS_CODES } from "../../../base/process/node-http.ts";
import type { ApiContext } from "../api-context.ts";

/** On these routes Corrosion's clients parse errors like stream lines: as objects with a single key. */
const streamRoutes = /^\/v1\/(subscriptions|updates)(?![\w-])/;

/** The body of an error response. It ends in a newline, because some clients lose the last byte otherwise. */
export function errorText(
  error: ApiError,
  { url = "", headers }: Pick<IncomingMessage, "url" | "headers">,
): string {
  const isPlain = streamRoutes.test(url) && !wantsFullErrors(headers, url);
  return `${isPlain ? streamErrorJson(error, false) : JSON.stringify(errorBody(error))}\n`;
}

/** @param full whether code and hint get fields of their own. */
export function streamErrorJson(error: ApiError, full: boolean): string {
  if (full) return JSON.stringify(errorBody(error));
  const { error: message, hint } = errorBody(error);
  return JSON.stringify({ error: hint === undefined ? message : `${message} (${hint})` });
}

/** Whether full errors were requested: by a header, or by a parameter for clients that cannot send headers. */
export function wantsFullErrors(headers: IncomingHttpHeaders, url: string): boolean {
  return headers["x-patina-errors"] === "full" || /[?&]errors=full(&|$)/.test(url);
}

export function wantsEvents({ accept = "" }: IncomingHttpHeaders): boolean {
  return /\btext\/event-stream\b/.test(accept);
}

/**
 * An EventSource closes for good at any status but 200, and shows the page no reason. So it gets an error as an event
 * if the error is temporary or it is reconnecting. A permanent error clears its id, so its next attempt is refused.
 * @returns null if the error is to be answered with its status.
 */
export function errorEvent(
  error: ApiError,
  { url = "", headers }: Pick<IncomingMessage, "url" | "headers">,
): string | null {
  if (!wantsEvents(headers) || !streamRoutes.test(url)) return null;
  const isTemporary = statusOf(error) === 503 || error.code === "store_failed";
  if (!isTemporary && headers["last-event-id"] === undefined) return null;
  return `${isTemporary ? "" : "id: \n"}data: ${streamErrorJson(error, true)}\n\n`;
}

/** Converts an error thrown by a route into the error for the client. */
export function clientError(ctx: ApiContext, error: unknown): ApiError {
  const reported = asApiError(error);
  if (reported.code === "internal") ctx.log.error({ err: error }, "a request failed unexpectedly");
  return reported;
}

/** @param httpVersion HTTP/2 has no header that closes a connection. */
export function errorHeaders(error: ApiError, httpVersion: number): Record<string, string> {
  const headers: Record<string, string> = {};
  if (error.code === "unauthorized") headers["www-authenticate"] = "Bearer";
  if (statusOf(error) === 503) headers["retry-after"] = "1";
  if (error.code === "shutting_down" && httpVersion < 2) headers["connection"] = "close";
  return headers;
}

/** Answers with an error and closes a connection that sent no valid HTTP/1.1 request. */
export function refuseBroken(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (!socket.writable || error.code === "ECONNRESET") {
    socket.destroy();
    return;
  }
  const reported = protocolError(error.code);
  const body = `${JSON.stringify(errorBody(reported))}\n`;
  const head = `HTTP/1.1 ${statusOf(reported)} ${STATUS_CODES[statusOf(reported)]}\r\ncontent-type: application/json; charset=utf-8`;
  socket.end(
    `${head}\r\ncontent-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`,
    () => socket.destroy(),
  );
}

function protocolError(code: string | undefined): ApiError {
  if (code === "HPE_HEADER_OVERFLOW") {
    return new HttpError("headers_too_large", "request headers exceed the limit of 16 KiB");
  }
  if (code === "ERR_HTTP_REQUEST_TIMEOUT") {
    return new HttpError("request_timeout", "timed out waiting for the request");
  }
  return new HttpError("bad_http", "invalid HTTP request", {
    hint: "the API speaks HTTP/1.1 and HTTP/2; use https:// only if [api.tls] is configured",
  });
}
