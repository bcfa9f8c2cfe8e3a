/** An HTTP request and its response as the route handlers see them, with helpers that identify the caller and send the response. */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { Principal } from "../../engine/rights/authenticator.ts";
import type { Caller } from "../../engine/service/permissions.ts";

/** The parts of a request that the routes use. */
export interface ApiRequest {
  readonly headers: IncomingHttpHeaders;
  /** The parameters of the query string, as an object. */
  readonly query: unknown;
  /** A Buffer if there was a body. */
  readonly body: unknown;
  /** The authenticated caller; null on routes that need no token. */
  readonly principal: Principal | null;
}

export interface Exchange extends ApiRequest {
  /** The end of the path, if the route ends in `:name` or `*`. */
  readonly rest: string;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** After this call the route writes the response itself. If it throws before this call, the server sends the error. */
  takeOver(): void;
}

export const jsonType = "application/json; charset=utf-8";

export function callerOf({
  headers,
  principal,
}: Pick<ApiRequest, "headers" | "principal">): Caller {
  return new BearerCaller(principal, headers.authorization);
}

class BearerCaller implements Caller {
  readonly principal: Principal | null;
  readonly #authorization: string | undefined;

  constructor(principal: Principal | null, authorization: string | undefined) {
    this.principal = principal;
    this.#authorization = authorization;
  }

  /** Parsed on demand, because it is seldom needed. */
  get token(): string | null {
    return bearerToken(this.#authorization);
  }
}

/** The scheme name is case-insensitive (RFC 9110, section 11.1). */
export function bearerToken(header: string | undefined): string | null {
  const match = header === undefined ? null : /^bearer +(\S+) *$/i.exec(header);
  return match === null ? null : (match[1] as string);
}

/** Takes the response over and sends all of it. */
export function answer(
  exchange: Exchange,
  status: number,
  body: string | Buffer,
  headers: Readonly<Record<string, string>> = { "content-type": jsonType },
): void {
  const { request, response } = exchange;
  const hasContent = status !== 204 && status !== 304;
  exchange.takeOver();
  if (hasContent) response.setHeader("content-length", Buffer.byteLength(body));
  response.writeHead(status, headers);
  if (hasContent && request.method !== "HEAD") response.end(body);
  else response.end();
}

/** Writes a complete JSON response in one go. */
export function answerJson(
  response: ServerResponse,
  status: number,
  text: string,
  headers: Readonly<Record<string, string>> = {},
): void {
  response.writeHead(status, {
    "content-type": jsonType,
    "content-length": Buffer.byteLength(text),
    ...headers,
  });
  response.end(text);
}
