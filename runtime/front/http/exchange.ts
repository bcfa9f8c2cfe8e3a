/** One request and its response, the same for Fastify and for the fast path (`server/fast-path.ts`). */
import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import type { FastifyReply, FastifyRequest } from "fastify";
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
  readonly response: ServerResponse;
  /**
   * After this call the route writes the response itself. For an error thrown before it, the server sends the response.
   */
  takeOver(): void;
}

export function exchangeOf(request: FastifyRequest, reply: FastifyReply): Exchange {
  const { headers, query, body, principal } = request;
  return { headers, query, body, principal, response: reply.raw, takeOver: () => reply.hijack() };
}

export const jsonType = "application/json; charset=utf-8";

/** The caller, in the form that the service needs. */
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
