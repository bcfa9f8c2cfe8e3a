/**
 * A fast path for simple requests to the busiest routes: a framework's overhead per request exceeds the cost of a small
 * query. Anything unusual (URL parameters, a long or chunked body, a caller who is not admitted) goes through Fastify,
 * which has the same routes.
 */
import { type ApiError, statusOf } from "../api-error.ts";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { admit } from "./admission.ts";
import type { ApiContext } from "../api-context.ts";
import { answerEarly, isBodyPending } from "./early-answer.ts";
import { clientError, errorHeaders, errorText } from "./error-answer.ts";
import { answerJson, type Exchange, jsonType } from "../exchange.ts";

export type ExchangeHandler = (ctx: ApiContext, exchange: Exchange) => Promise<void>;

/** Longer bodies go through Fastify, where they are checked against the configured limit as they arrive. */
const maxBodyBytes = 65_536;
const noQuery = {};

/**
 * @param routes the handlers, keyed by path; only POST routes that any valid token may use.
 * @param otherwise receives all other requests, untouched.
 */
export function fastPath(
  ctx: ApiContext,
  routes: ReadonlyMap<string, ExchangeHandler>,
  otherwise: RequestListener,
): RequestListener {
  const longest = Math.min(maxBodyBytes, ctx.config.bodyLimitBytes);
  return (request, response) => {
    const handler = request.method === "POST" ? routes.get(request.url ?? "") : undefined;
    if (handler === undefined || !isShortJson(request, longest))
      return otherwise(request, response);
    const principal = admit(ctx, "token", request.headers);
    if (principal === null || principal instanceof Error) return otherwise(request, response);
    ctx.bodies.read(request, response, (refusal, body) => {
      void answer(ctx, handler, new ShortExchange(request, principal, body, response), refusal);
    });
  };
}

async function answer(
  ctx: ApiContext,
  handler: ExchangeHandler,
  exchange: ShortExchange,
  refusal: ApiError | null,
): Promise<void> {
  const beganMs = performance.now();
  try {
    if (refusal !== null) throw refusal;
    await handler(ctx, exchange);
  } catch (error) {
    answerFailure(ctx, exchange, error);
  }
  const { statusCode, req } = exchange.response;
  ctx.metrics.answered(req.url as string, statusCode, (performance.now() - beganMs) / 1000);
}

class ShortExchange implements Exchange {
  readonly query = noQuery;
  readonly headers: Exchange["headers"];
  readonly principal: Exchange["principal"];
  readonly body: Buffer | undefined;
  readonly response: ServerResponse;
  takenOver = false;

  constructor(
    request: IncomingMessage,
    principal: Exchange["principal"],
    body: Buffer | undefined,
    response: ServerResponse,
  ) {
    this.headers = request.headers;
    this.principal = principal;
    this.body = body;
    this.response = response;
  }

  takeOver(): void {
    this.takenOver = true;
  }
}

/** Whether the body is JSON with a declared length of at most `longest`. */
function isShortJson({ headers }: IncomingMessage, longest: number): boolean {
  // A missing or invalid length is NaN, and fails the comparison too.
  return (
    headers["content-type"] === "application/json" && Number(headers["content-length"]) <= longest
  );
}

function answerFailure(ctx: ApiContext, exchange: ShortExchange, error: unknown): void {
  const { response } = exchange;
  const reported = clientError(ctx, error);
  if (exchange.takenOver) {
    response.destroy();
    return;
  }
  const request = response.req;
  const headers = errorHeaders(reported, request.httpVersionMajor);
  const text = errorText(reported, request);
  if (!isBodyPending(request)) answerJson(response, statusOf(reported), text, headers);
  else {
    const answer = {
      status: statusOf(reported),
      headers: { "content-type": jsonType, ...headers },
      text,
    };
    answerEarly(request, response, answer, ctx.lingering);
  }
}
