/** A node's HTTP server: listening and shutdown. */
import type { Socket } from "node:net";
import type { ClientService } from "../../../engine/service/client-service.ts";
import type { ApiConfig } from "../../../engine/config/node-config.ts";
import type { Logger } from "../../../engine/observe/logger.ts";
import type { NodeMetrics } from "../../../engine/observe/metrics.ts";
import { noSpans, type Spans } from "../../../engine/observe/spans.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { ApiContext } from "../api-context.ts";
import { BodyReader } from "../body/body-reader.ts";
import { apiListener } from "./listeners.ts";
import { ProtocolSniffer } from "./protocol-sniffer.ts";
import { withCors } from "../../common/cors.ts";
import { type ClientTimeouts, defaultTimeouts } from "../../common/client-timeouts.ts";
import { StatementReader } from "../body/statement-reader.ts";
import { serve } from "./requests.ts";
import { SharedLimits } from "../../common/shared-limits.ts";
import type { FrontEnd } from "../../common/front-end.ts";
import { readPem, type TlsPem } from "../../common/server-tls.ts";
import { StreamAdmission } from "../../common/stream-admission.ts";
import { connectionLimit, TcpListener, type TcpOptions } from "../../common/tcp-listener.ts";
import { TaskQueue } from "../../../base/process/time-slice.ts";
import { databaseMarks } from "../../../engine/config/database-marks.ts";

export interface ApiOptions {
  readonly service: ClientService;
  readonly config: ApiConfig;
  /** The path of the database file. */
  readonly path?: string;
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
  const tcp = new TcpListener({
    maxConnections: connectionLimit(config.maxStreams),
    accept: (socket) => sniffer.accept(socket),
    // A client may half-close after its request and still gets the response.
    allowHalfOpen: true,
    handOver: options.handOver,
  });
  const ctx: ApiContext = {
    service,
    config,
    databaseMarks: options.path === undefined ? [] : databaseMarks(options.path),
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
  const answer = withCors(config.corsOrigins, (request, response) => serve(ctx, request, response));
  const sniffer: ProtocolSniffer = new ProtocolSniffer(answer, tls, timeouts, ctx.admission);
  const { streams } = service;
  ctx.metrics.watchOpen(() => {
    let queuedBytes = 0;
    for (const stream of ctx.live) queuedBytes += stream.queuedBytes;
    return { requests: service.slots.inside, streams: streams.inside, queuedBytes };
  });
  const limits = new SharedLimits({
    slots: service.slots,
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
      await tcp.close(graceMs, () => service.slots.inside > 0);
      ctx.admission.stop();
      sniffer.destroy();
      ctx.statements.close();
    },
  };
}
