/** Serves an HTTP request: finds its route, admits it, reads its body, calls its handler and records the metrics. */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { Principal } from "../../../engine/rights/authenticator.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { ApiContext } from "../api-context.ts";
import { type ApiError, HttpError, statusOf } from "../api-error.ts";
import { answer, callerOf, type Exchange, jsonType } from "../exchange.ts";
import { mistyped } from "../routes/request-options.ts";
import { routes } from "../routes/routes.ts";
import { unbuffered } from "../streams/line-stream.ts";
import { admit, readBrowserToken } from "./admission.ts";
import { answerEarly, isBodyPending } from "./early-answer.ts";
import { clientError, errorEvent, errorHeaders, errorText } from "./error-answer.ts";
import { noQuery, type Route, Router, type Target } from "./router.ts";

const router = new Router(routes);
const jsonMediaType = /^application\/([a-z0-9.-]+\+)?json\b[\w.+-]*\s*(;|$)/i;

class RoutedExchange implements Exchange {
  /** When the request had fully arrived, including its body if the body is read. */
  arrivedMs = performance.now();
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly headers: IncomingHttpHeaders;
  route: Route | undefined = undefined;
  query = noQuery;
  rest = "";
  principal: Principal | null = null;
  body: Buffer | undefined = undefined;
  isTakenOver = false;

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.request = request;
    this.response = response;
    this.headers = request.headers;
  }

  takeOver(): void {
    this.isTakenOver = true;
  }
}

export function serve(ctx: ApiContext, request: IncomingMessage, response: ServerResponse): void {
  const exchange = new RoutedExchange(request, response);
  try {
    const target = router.find(request.url ?? "");
    exchange.route = target.routes.get(request.method ?? "");
    exchange.query = target.query;
    exchange.rest = target.rest;
    checkHead(ctx, exchange);
    if (!hasJsonBody(exchange)) {
      void handle(ctx, exchange, target);
      return;
    }
    ctx.bodies.read(request, response, (refusal, body) => {
      exchange.arrivedMs = performance.now();
      exchange.body = body;
      if (refusal === null) void handle(ctx, exchange, target);
      else fail(ctx, exchange, refusal);
    });
  } catch (error) {
    fail(ctx, exchange, error);
  }
}

/** Checks the headers and the query string. Only a caller with a token learns that a route does not exist. @throws ApiError */
function checkHead(ctx: ApiContext, exchange: RoutedExchange): void {
  const { route, headers, query } = exchange;
  if (route?.isForBrowsers === true) readBrowserToken(headers, query);
  const admitted = admit(ctx, route?.access ?? "token", headers, route?.isForBrowsers);
  if (admitted instanceof Error) {
    ctx.metrics.refused(admitted.code);
    throw admitted;
  }
  exchange.principal = admitted;
  if (query === noQuery) return;
  const typo = mistyped(query, Object.keys(route?.schema?.query?.entries ?? {}));
  if (typo !== null) throw typo;
}

/** @throws HttpError if a route is sent a body of another type. */
function hasJsonBody({ request, headers, route }: RoutedExchange): boolean {
  if (request.method === "GET" || request.method === "HEAD") return false;
  const type = headers["content-type"];
  if (type !== undefined && jsonMediaType.test(type)) return true;
  const { "content-length": length = "0", "transfer-encoding": encoding } = headers;
  const hasNoBody = type === undefined && length === "0" && encoding === undefined;
  if (hasNoBody || route === undefined) return false;
  throw new HttpError("unsupported_media_type", "the body must be JSON", {
    hint: "send it with content-type: application/json",
  });
}

async function handle(ctx: ApiContext, exchange: RoutedExchange, target: Target): Promise<void> {
  const { route } = exchange;
  try {
    if (route === undefined) refuseUnrouted(exchange, target);
    // Tokens may have changed while the body was arriving.
    ctx.service.permissions.access(callerOf(exchange), route.access);
    const result = await route.handler(ctx, exchange);
    if (!exchange.isTakenOver) answer(exchange, 200, JSON.stringify(result));
    count(ctx, exchange, exchange.response.statusCode);
  } catch (error) {
    fail(ctx, exchange, error);
  }
}

function refuseUnrouted({ request, response }: Exchange, target: Target): never {
  if (target.routes.size === 0) {
    throw new ServiceError("not_found", `no such route: ${request.url?.replace(/[?#].*$/s, "")}`, {
      hint: "/v1/openapi.json lists the routes of this node's release",
    });
  }
  const allowed = [...target.routes.keys()].sort().join(", ");
  response.setHeader("allow", allowed);
  throw new HttpError(
    "method_not_allowed",
    `method ${request.method} is not allowed on this route; use ${allowed}`,
  );
}

function fail(ctx: ApiContext, exchange: RoutedExchange, error: unknown): void {
  const reported = clientError(ctx, error);
  if (exchange.isTakenOver) {
    exchange.response.destroy();
    count(ctx, exchange, statusOf(reported));
  } else count(ctx, exchange, answerError(ctx, exchange, reported));
}

/** @returns the status of the response. */
function answerError(ctx: ApiContext, exchange: Exchange, error: ApiError): number {
  const { request, response } = exchange;
  const headers = { ...errorHeaders(error, request.httpVersionMajor), "content-type": jsonType };
  const event = request.method === "GET" ? errorEvent(error, request) : null;
  if (event !== null) {
    answer(exchange, 200, event, {
      ...headers,
      ...unbuffered,
      "content-type": "text/event-stream",
    });
    return 200;
  }
  const status = statusOf(error);
  const text = errorText(error, request);
  if (isBodyPending(request))
    answerEarly(request, response, { status, headers, text }, ctx.lingering);
  else answer(exchange, status, text, headers);
  return status;
}

/** A live stream counts as answered once it is open. */
function count(ctx: ApiContext, { route, arrivedMs }: RoutedExchange, status: number): void {
  ctx.metrics.answered(route?.path ?? "unknown", status, (performance.now() - arrivedMs) / 1000);
}
