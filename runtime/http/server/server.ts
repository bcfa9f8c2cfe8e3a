/** A node's HTTP server: listening, routing and shutdown. */
import { statusOf } from "../api-error.ts";
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from "fastify";
import type { ClientService } from "../../service/client-service.ts";
import { ConcurrencyLimit } from "../../service/concurrency-limit.ts";
import { whyNotListen } from "../../config/listen-guard.ts";
import type { Shortage } from "../../config/memory.ts";
import type { ApiConfig } from "../../config/node-config.ts";
import type { Logger } from "../../observe/logger.ts";
import type { NodeMetrics } from "../../observe/metrics.ts";
import { type MetricsServer, startMetricsServer } from "../../observe/metrics-server.ts";
import { noSpans, type Spans } from "../../observe/spans.ts";
import { ServiceError } from "../../service/node-service.ts";
import type { Access } from "../../service/permissions.ts";
import type { ApiContext } from "../api-context.ts";
import { admit, readBrowserToken } from "./admission.ts";
import { Arrivals } from "../streams/arrivals.ts";
import { BodyReader } from "../body/body-reader.ts";
import { type HandOver, Listeners, type ListenerTls } from "./protocol-sniffer.ts";
import { unbuffered } from "../streams/line-stream.ts";
import { whyForeign, withCors } from "./cors.ts";
import { answerEarly, isUnderWay } from "./early-answer.ts";
import { asTold, errorEvent, errorHeaders, errorText, refuseBroken } from "./error-answer.ts";
import { callerOf, jsonType } from "../exchange.ts";
import { type ClientTimeouts, usualTimeouts } from "./client-timeouts.ts";
import { noCompilers } from "../routes/openapi.ts";
import { mistyped, queryOf } from "../routes/request-options.ts";
import { addRoutes, methodsOf, shortRoutes } from "../routes/routes.ts";
import { StatementReader } from "../body/statement-reader.ts";
import { fastPath } from "./fast-path.ts";
import { SharedLimits } from "./shared-limits.ts";
import { Turns } from "../streams/write-slicer.ts";

export interface ApiOptions {
  readonly service: ClientService;
  readonly config: ApiConfig;
  readonly log: Logger;
  readonly metrics: NodeMetrics;
  /** Where /metrics is served as well, without tokens. */
  readonly metricsAddr?: string | null;
  readonly spans?: Spans;
  readonly patience?: Partial<ClientTimeouts>;
  /** Passes connections to other processes; returns false for one that this process must serve. */
  readonly handOver?: HandOver;
  /** If set, the server does not listen. Another process supplies the certificate and the connections (`take`). */
  readonly handed?: { readonly tls: ListenerTls | null };
}

export interface ApiServer {
  /** "host:port" of each address that it listens on, with the ports that it got. */
  readonly addresses: readonly string[];
  /** Where /metrics is served without tokens; null: nowhere. */
  readonly metricsAddress: string | null;
  /** The number of requests whose bodies are still arriving. */
  readonly bodiesArriving: number;
  readonly limits: SharedLimits;
  /** Sets what is refused for lack of memory. */
  short(shortage: Shortage): void;
  /** A connection that another process has accepted. */
  take(socket: Socket): void;
  /** Closes this many connections after their next response, so that their clients reconnect. */
  closeAfterAnswer(connections: number): void;
  /** New connections see the certificate that is in the files now. @throws ListenError */
  reloadTls(files: { readonly certFile: string; readonly keyFile: string }): void;
  takeTls(next: ListenerTls): void;
  /** The certificate and key for new connections; null for plain HTTP. */
  readonly tls: ListenerTls | null;
  /** Refuses new requests, ends live streams with a last line, and waits up to `graceMs` for running requests. */
  close(graceMs: number): Promise<void>;
}

/** The API cannot be served as it is configured: one line that says what to change. */
export class ListenError extends Error {
  override name = "ListenError";
}

/** How often a closing server checks whether all requests are answered. */
const closingEveryMs = 20;

/** @throws ListenError */
export async function startApi(options: ApiOptions): Promise<ApiServer> {
  const { config, service } = options;
  const refusal = whyNotListen(config);
  if (refusal !== null) throw new ListenError(refusal);
  const patience = { ...usualTimeouts, ...options.patience };
  const arrivals = new Arrivals();
  let made: Listeners | null = null;
  const ctx: ApiContext = {
    service,
    config,
    lingering: { bodyLimitBytes: config.bodyLimitBytes, lingerMs: patience.lingerMs },
    statements: new StatementReader(),
    bodies: new BodyReader({ config, running: service.running, patience }),
    streams: new ConcurrencyLimit(config.maxStreams, "live streams"),
    live: new Set(),
    turns: new Turns(arrivals),
    metrics: options.metrics,
    spans: options.spans ?? noSpans,
    log: options.log,
    keep: (socket) => made?.keep(socket),
    letIn: (...newcomer) => made?.newcomers.stream(...newcomer),
    takesNothingMs: patience.takesNothingMs,
    stopping: false,
  };
  const { handed } = options;
  let tls = handed === undefined ? config.tls && readTls(config.tls) : handed.tls;
  const app = fastify({
    bodyLimit: config.bodyLimitBytes,
    exposeHeadRoutes: true,
    requestIdHeader: false,
    return503OnClosing: false,
    schemaController: noCompilers,
    clientErrorHandler: (error, socket) => refuseBroken(error, socket),
    serverFactory: (handler) => {
      const answer = withCors(config.corsOrigins, fastPath(ctx, shortRoutes, handler));
      made = new Listeners(answer, tls, patience, config.maxStreams, arrivals, options.handOver);
      return made.http1;
    },
  });
  const listeners = made as Listeners | null;
  if (listeners === null) throw new Error("fastify asked for no server");
  await addHandlers(app, ctx);
  const { streams } = ctx;
  const takeTls = (next: ListenerTls): void => {
    listeners.rotate(next);
    tls = next;
  };
  ctx.metrics.watchOpen(() => {
    let queuedBytes = 0;
    for (const stream of ctx.live) queuedBytes += stream.queuedBytes;
    return { requests: service.running.inside, streams: streams.inside, queuedBytes };
  });
  const limits = new SharedLimits({
    running: service.running,
    streams,
    bodies: ctx.bodies,
    listeners,
  });
  const addresses = handed === undefined ? await listen(listeners, config.addrs) : [];
  const metricsServer = await serveMetrics(options).catch((error: unknown) => {
    listeners.stopListening();
    listeners.destroy();
    throw error;
  });
  return {
    addresses,
    metricsAddress: metricsServer?.address ?? null,
    get bodiesArriving() {
      return ctx.bodies.arriving;
    },
    limits,
    short: (shortage) => {
      limits.short(shortage);
      if (shortage === "requests") ctx.statements.endIdle();
    },
    take: (socket) => listeners.take(socket),
    closeAfterAnswer: (connections) => listeners.closeAfterAnswer(connections),
    reloadTls: (files) => {
      if (config.tls !== null) takeTls(readTls(files));
    },
    get tls() {
      return tls;
    },
    takeTls,
    close: async (graceMs) => {
      ctx.stopping = true;
      listeners.stopListening();
      const why = new ServiceError("shutting_down", "the node is being stopped");
      for (const stream of ctx.live) stream.end(why);
      // Stream resets are sent in the next turn, and are lost if the connection closes first.
      await sleep(closingEveryMs);
      const until = performance.now() + graceMs;
      while (service.running.inside > 0 && performance.now() < until) {
        await sleep(closingEveryMs);
      }
      await metricsServer?.close();
      listeners.destroy();
      await app.close();
      ctx.statements.close();
    },
  };
}

async function listen(listeners: Listeners, addresses: readonly string[]): Promise<string[]> {
  const bound: string[] = [];
  try {
    for (const address of addresses) bound.push(await listeners.listen(address));
    return bound;
  } catch (error) {
    listeners.stopListening();
    listeners.destroy();
    throw listenError("the API", addresses[bound.length] as string, error);
  }
}

async function serveMetrics(options: ApiOptions): Promise<MetricsServer | null> {
  const { config, metricsAddr, metrics, service } = options;
  if (metricsAddr === undefined || metricsAddr === null) return null;
  try {
    return await startMetricsServer(metricsAddr, service.node, metrics, (headers) =>
      whyForeign(headers, config.corsOrigins),
    );
  } catch (error) {
    throw listenError("/metrics", metricsAddr, error);
  }
}

const listenReasons: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use; stop what uses it, or choose another",
  EADDRNOTAVAIL: "this machine has no such address",
  EACCES: "it takes a privilege that this process lacks; choose a port above 1023",
  ENOTFOUND: "there is no such host",
};

/** @param error of a listening socket. */
export function listenError(what: string, address: string, error: unknown): ListenError {
  const { code = "", message } = error as NodeJS.ErrnoException;
  return new ListenError(`${what} cannot listen on ${address}: ${listenReasons[code] ?? message}`);
}

function readTls({ certFile, keyFile }: { certFile: string; keyFile: string }): ListenerTls {
  try {
    return { cert: readFileSync(certFile, "utf8"), key: readFileSync(keyFile, "utf8") };
  } catch (error) {
    throw new ListenError(`the API's certificate cannot be read: ${(error as Error).message}`);
  }
}

async function addHandlers(app: FastifyInstance, ctx: ApiContext): Promise<void> {
  // Routes parse bodies themselves, losslessly and once. The schemas are only documentation.
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(/^application\/([a-z0-9.-]+\+)?json\b/i, (request, payload, done) => {
    const { response } = request;
    if (response === null) done(new ServiceError("internal", "a body before its request"));
    else ctx.bodies.read(payload, response, done);
  });
  app.decorateRequest("principal", null);
  app.decorateRequest("response", null);
  watch(app, ctx);
  app.setErrorHandler((error, _request, reply) => sendError(ctx, reply, asTold(ctx, error)));
  app.setNotFoundHandler((request, reply) => {
    const methods = methodsOf(app, request.url);
    if (methods.length === 0) {
      return sendError(
        ctx,
        reply,
        new ServiceError("not_found", `there is no ${request.url.replace(/[?#].*$/s, "")} here`, {
          hint: "/v1/openapi.json lists what there is",
        }),
      );
    }
    reply.header("allow", methods.join(", "));
    const what = `${request.method} is no method of it; it has ${methods.join(", ")}`;
    return sendError(ctx, reply, new ServiceError("method_not_allowed", what));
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
    // Tokens may have changed while the body was on its way.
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
  if (!(admitted instanceof ServiceError)) {
    request.principal = admitted;
    request.response = reply.raw;
    return true;
  }
  ctx.metrics.refused(admitted.code);
  sendError(ctx, reply, admitted);
  return false;
}

function sendError(ctx: ApiContext, reply: FastifyReply, error: ServiceError): FastifyReply {
  const { raw } = reply.request;
  // Fastify sets `connection: close` after a body that it did not read to the end.
  if (reply.hasHeader("connection")) reply.removeHeader("connection");
  reply.headers(errorHeaders(error, raw.httpVersionMajor));
  const event = raw.method === "GET" ? errorEvent(error, raw) : null;
  if (event !== null)
    return reply.code(200).headers(unbuffered).type("text/event-stream").send(event);
  const text = errorText(error, raw);
  if (!isUnderWay(raw)) return reply.code(statusOf(error)).type(jsonType).send(text);
  reply.hijack();
  const headers = { ...reply.getHeaders(), "content-type": jsonType };
  const answer = { status: statusOf(error), headers, text };
  answerEarly(raw, reply.raw, answer, ctx.lingering);
  return reply;
}
