/** Admits or refuses an HTTP request from its headers alone, before any other part of it is read. */
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { IncomingHttpHeaders } from "node:http";
import type { Principal } from "../../../engine/rights/authenticator.ts";
import { isOwnName } from "../../../engine/config/listen-guard.ts";
import { hashToken } from "../../../engine/rights/token.ts";
import { type Access, whyNoAccess } from "../../../engine/service/permissions.ts";
import type { ApiContext } from "../api-context.ts";
import { whyForeign } from "../../common/cors.ts";
import { bearerToken } from "../exchange.ts";
import type { QueryString } from "../routes/request-options.ts";
import { protocol } from "../streams/websockets.ts";
import { type ApiError, HttpError } from "../api-error.ts";
import { databaseHeader, otherDatabaseHint } from "../../../engine/config/database-marks.ts";

/**
 * A page cannot set headers on an EventSource or a WebSocket. So the token comes in the URL (RFC 6750, section 2.3), or
 * as the WebSocket's second subprotocol, which proxies do not log.
 */
export function readBrowserToken(headers: IncomingHttpHeaders, query: QueryString): void {
  if (headers.authorization !== undefined) return;
  const offered = headers["sec-websocket-protocol"]?.split(",").map((name) => name.trim()) ?? [];
  const token = query["access_token"] ?? offered.find((name) => name !== protocol);
  if (typeof token === "string") headers.authorization = `Bearer ${token}`;
}

/**
 * @param isStream whether a plain GET of the route opens a stream, which any page can have its browser send.
 * @returns the caller's principal; null on an open route; or the error that refuses the request.
 */
export function admit(
  ctx: ApiContext,
  access: Access,
  headers: IncomingHttpHeaders,
  isStream = false,
): Principal | ApiError | null {
  const { endpointName } = ctx.config;
  const asked = headers["x-corrosion-requested-endpoint-name"];
  if (asked !== undefined && endpointName !== null && asked !== endpointName) {
    return new HttpError("misdirected", `this endpoint is ${endpointName}, not ${String(asked)}`);
  }
  const marks = headers[databaseHeader]?.toString().split(" ");
  if (marks !== undefined && !marks.some((mark) => ctx.databaseMarks.includes(mark))) {
    const why = `the node of this configuration is not running at ${headers.host ?? "this address"}: one with another database answers there`;
    return new HttpError("misdirected", why, { hint: otherDatabaseHint });
  }
  // Only the node that got a transaction knows its idempotency key, and a load balancer may send a retry to another.
  const actor = headers["x-patina-actor"];
  if (actor !== undefined && actor !== ctx.service.node.actorId) {
    return new HttpError("misdirected", `this node is not actor ${String(actor)}`);
  }
  if (ctx.service.tokens.open && !ctx.config.open && !isOwnName(headers.host, endpointName)) {
    return new HttpError(
      "misdirected",
      `host "${headers.host ?? ""}" is not allowed: without tokens, the API accepts only IP addresses and localhost`,
      {
        hint: "use 127.0.0.1 or localhost, set api.endpoint_name to this host, or configure tokens",
      },
    );
  }
  // Skip the origin check for pages, because any site may link to the console and the visualizer.
  if (access === "open" && headers.accept?.includes("text/html") === true) return null;
  const foreign = whyForeign(headers, ctx.config.corsOrigins, isStream && ctx.service.tokens.open);
  if (foreign !== null) return foreign;
  if (access === "open") return null;
  if (ctx.stopping) return new ServiceError("shutting_down", "the node is being stopped");
  const token = bearerToken(headers.authorization);
  const principal = ctx.service.tokens.authenticate(token);
  if (principal === null) {
    const expired = token === null ? null : ctx.service.tokens.whyExpired(hashToken(token));
    if (expired !== null)
      return new ServiceError("unauthorized", expired, {
        hint: "use the token that has replaced it, or get one with patina token rotate",
      });
    return new ServiceError(
      "unauthorized",
      headers.authorization === undefined ? "a token is required" : "invalid token",
      { hint: "send it as authorization: Bearer TOKEN; create one with patina token create" },
    );
  }
  const why = whyNoAccess(principal, access);
  return why === null ? principal : why;
}
