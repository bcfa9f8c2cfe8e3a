/** A node's HTTP server: listening, routing and shutdown. */
import { type ApiError, HttpError, statusOf } from "../api-error.ts";
import type { Socket } from "node:net";
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from "fastify";
import type { ClientService } from "../../../engine/service/client-service.ts";
import type { ApiConfig } from "../../../engine/config/node-config.ts";
import type { Logger } from "../../../engine/observe/logger.ts";
import type { NodeMetrics } from "../../../engine/observe/metrics.ts";
import { noSpans, type Spans } from "../../../engine/observe/spans.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { Access } from "../../../engine/service/permissions.ts";
import type { ApiContext } from "../api-context.ts";
import { admit, readBrowserToken } from "./admission.ts";
import { BodyReader } from "../body/body-reader.ts";
import { apiListener } from "./listeners.ts";
import { ProtocolSniffer } from "./protocol-sniffer.ts";
import { unbuffered } from "../streams/line-stream.ts";
import { withCors } from "../../common/cors.ts";
import { answerEarly, isBodyPending } from "./early-answer.ts";
import { clientError, errorEvent, errorHeaders, errorText, refuseBroken } from "./error-answer.ts";
import { callerOf, jsonType } from "../exchange.ts";
import { type ClientTimeouts, defaultTimeouts } from "../../common/client-timeouts.ts";
import { noCompilers } from "../routes/openapi.ts";
import { mistyped, queryOf } from "../routes/request-options.ts";
import { addRoutes, methodsOf, shortRoutes } from "../routes/routes.ts";
import { StatementReader } from "../body/statement-reader.ts";
import { fastPath } from "./fast-path.ts";
import { SharedLimits } from "../../common/shared-limits.ts";
import type { FrontEnd } from "../../common/front-end.ts";
import { readPem, type TlsPem } from "../../common/server-tls.ts";
import { StreamAdmission } from "../../common/stream-admission.ts";
import { connectionLimit, TcpListener, type TcpOptions } from "../../common/tcp-listener.ts";
import { TaskQueue } from "../../../base/process/time-slice.ts";

export interface ApiOptions {
  readonly service: ClientService;
  readonly config: ApiConfig;
  readonly log: Logger;
  readonly metrics: NodeMetrics;
  readonly spans?: Spans;
  readonly timeouts?: Partial<ClientTimeouts>;
  /** Passes connections to other processes; returns false for one that this process must serve. */
  readonly handOver?: TcpOptions["handOver"];
  /** If set, the server does not listen. Another process supplies the certificate and the connections (`take`). */
  readonly handed?: { readonly tls: TlsPem | null };
}

export interface ApiServer extends FrontEnd {
  /** The number of requests whose bodies are still arriving. */
  readonly bodiesArriving: number;
  readonly limits: SharedLimits;
  /** Serves a connection that another process has accepted. */
  take(socket: Socket): void;
  /** Closes this many connections after their next response, so that their clients reconnect. */
  closeAfterAnswer(connections: number): void;
  /** The certificate and key for new connections; null for plain HTTP. */
  readonly tls: TlsPem | null;
}

/** @throws ListenError */
export async function startApi(options: ApiOptions): Promise<ApiServer> {
  const { config, service } = options;
  const timeouts = { ...defaultTimeouts, ...options.timeouts };
  let made: ProtocolSniffer | null = null;
  const tcp = new TcpListener({
    maxConnections: connectionLimit(config.maxStreams),
    accept: (socket) => made?.accept(socket),
    // A client may half-close after its request and still gets the response.
    allowHalfOpen: true,
    handOver: options.handOver,
  });
  const ctx: ApiContext = {
    service,
    config,
    lingering: { bodyLimitBytes: config.bodyLimitBytes, lingerMs: timeouts.lingerMs },
    statements: new StatementReader(),
    bodies: new BodyReader({ config, running: service.running, timeouts }),
    live: new Set(),
    writes: new TaskQueue(),
    metrics: options.metrics,
    spans: options.spans ?? noSpans,
    log: options.log,
    keep: (socket) => tcp.keep(socket),
    admission: new StreamAdmission(config.maxStreams),
    stalledMs: timeouts.stalledMs,
    stopping: false,
  };
  const { handed } = options;
  const listener = apiListener(config);
  let tls = handed === undefined ? listener.tls && readPem(listener.tls) : handed.tls;
  const app = fastify({
    bodyLimit: config.bodyLimitBytes,
    exposeHeadRoutes: true,
    requestIdHeader: false,
    return503OnClosing: false,
    schemaController: noCompilers,
    clientErrorHandler: (error, socket) => refuseBroken(error, socket),
    serverFactory: (handler) => {
      const answer = withCors(config.corsOrigins, fastPath(ctx, shortRoutes, handler));
      made = new ProtocolSniffer(answer, tls, timeouts, ctx.admission);
      return made.http1;
    },
  });
  const sniffer = made as ProtocolSniffer | null;
  if (sniffer === null) throw new Error("fastify did not call its server factory");
  await addHandlers(app, ctx);
  const { streams } = service;
  ctx.metrics.watchOpen(() => {
    let queuedBytes = 0;
    for (const stream of ctx.live) queuedBytes += stream.queuedBytes;
    return { requests: service.running.inside, streams: streams.inside, queuedBytes };
  });
  const limits = new SharedLimits({
    running: service.running,
    streams,
    bodies: ctx.bodies,
    listeners: tcp,
  });
  try {
    if (handed === undefined) await tcp.listen(listener);
  } catch (error) {
    sniffer.destroy();
    throw error;
  }
  return {
    addresses: tcp.addresses,
    get bodiesArriving() {
      return ctx.bodies.arriving;
    },
    limits,
    short: (shortage) => {
      limits.short(shortage);
      if (shortage === "requests") ctx.statements.endIdle();
    },
    take: (socket) => tcp.take(socket),
    closeAfterAnswer: (connections) => sniffer.closeAfterAnswer(connections),
    reloadTls: (pem) => {
      sniffer.rotate(pem);
      tls = pem;
    },
    get tls() {
      return tls;
    },
    close: async (graceMs) => {
      ctx.stopping = true;
      sniffer.closeIdle();
      const why = new ServiceError("shutting_down", "the node is being stopped");
      for (const stream of ctx.live) stream.end(why);
      await tcp.close(graceMs, () => service.running.inside > 0);
      ctx.admission.stop();
      sniffer.destroy();
      await app.close();
      ctx.statements.close();
    },
  };
}

async function addHandlers(app: FastifyInstance, ctx: ApiContext): Promise<void> {
  // Routes parse bodies themselves, losslessly and once. The schemas are only documentation.
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(/^application\/([a-z0-9.-]+\+)?json\b/i, (request, payload, done) => {
    const { response } = request;
    if (response === null)
      done(new ServiceError("internal", "a request body arrived before the request was admitted"));
    else ctx.bodies.read(payload, response, done);
  });
  app.decorateRequest("principal", null);
  app.decorateRequest("response", null);
  watch(app, ctx);
  app.setErrorHandler((error, _request, reply) => sendError(ctx, reply, clientError(ctx, error)));
  app.setNotFoundHandler((request, reply) => {
    const methods = methodsOf(app, request.url);
    if (methods.length === 0) {
      return sendError(
        ctx,
        reply,
        new ServiceError("not_found", `no such route: ${request.url.replace(/[?#].*$/s, "")}`, {
          hint: "/v1/openapi.json lists the routes of this node's release",
        }),
      );
    }
    reply.header("allow", methods.join(", "));
    const what = `method ${request.method} is not allowed on this route; use ${methods.join(", ")}`;
    return sendError(ctx, reply, new HttpError("method_not_allowed", what));
  });
  await addRoutes(app, ctx);
  await app.ready();
}

/**
 * Adds the hooks for admission and response metrics. They are set per route, because a request exposes its route only
 * through a getter that makes a copy each time.
 */
function watch(app: FastifyInstance, ctx: ApiContext): void {
  app.addHook("onRoute", (route) => {
    const access = route.config?.access ?? "token";
    const endpoint = route.url;
    const { properties = {} } = (route.schema?.querystring ?? {}) as { properties?: object };
    const parameters = Object.keys(properties);
    const { browser = false } = route.config ?? {};
    route.onRequest = (request, reply, done) => {
      if (browser) readBrowserToken(request.raw.headers, queryOf(request));
      if (!isAdmitted(ctx, access, request, reply, browser)) return;
      const wrong = mistyped(queryOf(request), parameters);
      if (wrong === null) done();
      else sendError(ctx, reply, wrong);
    };
    // Tokens may have changed while the body was arriving.
    route.preHandler = (request, _reply, done) => {
      ctx.service.permissions.access(callerOf(request), access);
      done();
    };
    route.onResponse = (_request, reply, done) => {
      ctx.metrics.answered(endpoint, reply.raw.statusCode, reply.elapsedTime / 1000);
      done();
    };
  });
  // The same hooks for requests that match no route.
  app.addHook("onRequest", (request, reply, done) => {
    if (!request.is404 || isAdmitted(ctx, "token", request, reply)) done();
  });
  app.addHook("onResponse", (request, reply, done) => {
    if (request.is404) {
      ctx.metrics.answered("unknown", reply.raw.statusCode, reply.elapsedTime / 1000);
    }
    done();
  });
}

function isAdmitted(
  ctx: ApiContext,
  access: Access,
  request: FastifyRequest,
  reply: FastifyReply,
  isStream = false,
): boolean {
  const admitted = admit(ctx, access, request.headers, isStream);
  if (!(admitted instanceof Error)) {
    request.principal = admitted;
    request.response = reply.raw;
    return true;
  }
  ctx.metrics.refused(admitted.code);
  sendError(ctx, reply, admitted);
  return false;
}

function sendError(ctx: ApiContext, reply: FastifyReply, error: ApiError): FastifyReply {
  const { raw } = reply.request;
  // Fastify sets `connection: close` after a body that it did not read to the end.
  if (reply.hasHeader("connection")) reply.removeHeader("connection");
  reply.headers(errorHeaders(error, raw.httpVersionMajor));
  const event = raw.method === "GET" ? errorEvent(error, raw) : null;
  if (event !== null)
    return reply.code(200).headers(unbuffered).type("text/event-stream").send(event);
  const text = errorText(error, raw);
  if (!isBodyPending(raw)) return reply.code(statusOf(error)).type(jsonType).send(text);
  reply.hijack();
  const headers = { ...reply.getHeaders(), "content-type": jsonType };
  const answer = { status: statusOf(error), headers, text };
  answerEarly(raw, reply.raw, answer, ctx.lingering);
  return reply;
}
