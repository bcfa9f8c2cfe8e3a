/**
 * Serves HTTP/1.1, cleartext HTTP/2 and TLS. Without TLS, the first bytes of a connection select the protocol (RFC
 * 9113, section 3.3: a client with prior knowledge opens with a preface that is not an HTTP/1.1 request); with TLS,
 * ALPN selects it. After that both take the same path, so limits and errors are the same with and without TLS.
 */
import type { RequestListener, Server as Http1Server } from "node:http";
import {
  constants,
  createServer as createHttp2,
  type Http2Server,
  type Http2ServerRequest,
  type Http2ServerResponse,
  type ServerHttp2Session,
} from "node:http2";
import { createServer as createTcp, type Server as TcpServer, type Socket } from "node:net";
import { createServer as createTls, type Server as TlsServer, type TLSSocket } from "node:tls";
import { hostOf } from "../../config/listen-guard.ts";
import { createServer as createHttp1 } from "../../process/node-http.ts";
import { isUpgrade, takeUpgrades } from "../streams/websockets.ts";
import type { Arrivals } from "../streams/arrivals.ts";
import type { ClientTimeouts } from "./client-timeouts.ts";
import { Newcomers } from "../streams/stream-admission.ts";

/** The start of the HTTP/2 preface. No HTTP/1.1 request begins with these letters. */
const prefaceStart = Buffer.from("PRI");

/** Thousands may connect at once after a restart. A client that overflows the backlog retries a second later. */
const backlog = 4096;
/** Per listening address, in addition to live streams. Further connections are closed at once. */
const maxConnections = 4096;

/** A stream may be idle for days. TCP keep-alive detects clients that vanished without closing. */
const keepAlive = { keepAlive: true, keepAliveInitialDelay: 60_000 };

const http2Options = {
  // Live streams stay open: at this limit, a client's next request would wait forever.
  settings: { maxConcurrentStreams: 100_000, initialWindowSize: 1_048_576 },
  /** Megabytes that one connection may hold in memory: bodies are bounded elsewhere. */
  maxSessionMemory: 64,
};

type Http2Listener = (request: Http2ServerRequest, response: Http2ServerResponse) => void;

/** The node's connection limit, across all its processes. */
export function mostConnections(maxStreams: number): number {
  return maxStreams + maxConnections;
}

/** Passes a connection to another process. @returns false if this process must serve it. */
export type HandOver = (socket: Socket) => boolean;

/** PEM texts. */
export interface ListenerTls {
  readonly cert: string;
  readonly key: string;
}

export class Listeners {
  readonly http1: Http1Server;
  readonly #http2: Http2Server;
  readonly #tls: TlsServer | null;
  readonly #timeouts: ClientTimeouts;
  readonly #maxConnections: number;
  readonly #ports: TcpServer[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<ServerHttp2Session>();
  readonly #handOver: HandOver | null;
  readonly #arrivals: Arrivals;
  readonly newcomers: Newcomers;
  /** How many connections are still to be closed after their next response. */
  #closesPending = 0;

  constructor(
    answer: RequestListener,
    tls: ListenerTls | null,
    patience: ClientTimeouts,
    maxStreams: number,
    arrivals: Arrivals,
    handOver: HandOver | null = null,
  ) {
    this.#timeouts = patience;
    this.#maxConnections = mostConnections(maxStreams);
    this.#handOver = handOver;
    this.#arrivals = arrivals;
    this.newcomers = new Newcomers(maxStreams, arrivals);
    const handler = this.newcomers.before(answer);
    this.http1 = createHttp1(
      {
        keepAliveTimeout: patience.keepAliveMs,
        headersTimeout: patience.headersMs,
        requestTimeout: patience.requestMs,
        connectionsCheckingInterval: patience.lookEveryMs,
        noDelay: true,
        shouldUpgradeCallback: isUpgrade,
      },
      (request, response) => {
        // Without this listener, an idle live stream would time out too.
        response.on("timeout", closeIfStalled);
        if (this.#closesPending > 0) {
          this.#closesPending--;
          response.setHeader("connection", "close");
        }
        handler(request, response);
      },
    );
    takeUpgrades(this.http1, handler);
    this.http1.timeout = patience.takesNothingMs;
    // This server never listens itself. The event starts its check for slow requests.
    this.http1.emit("listening");
    this.#http2 = createHttp2(http2Options, handler as unknown as Http2Listener);
    this.#http2.on("session", (session: ServerHttp2Session) => this.#watch(session));
    this.#http2.on("sessionError", ignore);
    this.#tls = tls === null ? null : this.#createTlsServer(tls);
  }

  #createTlsServer(tls: ListenerTls): TlsServer {
    const options = {
      ...tls,
      ALPNProtocols: ["h2", "http/1.1"],
      minVersion: "TLSv1.2" as const,
      handshakeTimeout: this.#timeouts.firstByteMs,
    };
    const server = createTls(options, (socket: TLSSocket) => {
      this.keep(socket);
      (socket.alpnProtocol === "h2" ? this.#http2 : this.http1).emit("connection", socket);
    });
    server.on("tlsClientError", ignore);
    return server;
  }

  /** @param address "host:port". @returns the bound address. @throws NodeJS.ErrnoException */
  async listen(address: string): Promise<string> {
    const host = hostOf(address);
    const port = Number(address.slice(address.lastIndexOf(":") + 1));
    // A client may half-close after its request and still gets the response.
    const options = { noDelay: true, allowHalfOpen: true, ...keepAlive };
    // A socket that is handed over must not have been read from.
    const pauseOnConnect = this.#handOver !== null;
    const server = createTcp({ ...options, pauseOnConnect }, (socket) => {
      this.#arrivals.note();
      if (this.#handOver?.(socket) !== true) this.#accept(socket);
    });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen({ port, host, backlog }, () => {
        server.off("error", reject);
        resolve();
      });
    });
    server.on("error", ignore);
    server.maxConnections = this.#maxConnections;
    this.#ports.push(server);
    const bound = server.address();
    const boundPort = typeof bound === "object" && bound !== null ? bound.port : port;
    return `${host.includes(":") ? `[${host}]` : host}:${boundPort}`;
  }

  /** New connections use the new certificate. */
  rotate(tls: ListenerTls): void {
    this.#tls?.setSecureContext(tls);
  }

  /** A connection that another process has accepted. */
  take(socket: Socket): void {
    socket.allowHalfOpen = true;
    this.#accept(socket);
  }

  /**
   * Closes this many connections after their next response, so that their clients reconnect to the least busy process.
   * HTTP/2 connections stay: closing one could race with a request in flight.
   */
  closeAfterAnswer(connections: number): void {
    this.#closesPending = connections;
  }

  #accept(socket: Socket): void {
    this.keep(socket);
    if (this.#tls === null) this.#sniff(socket);
    else this.#tls.emit("connection", socket);
  }

  /** The number of open connections. */
  get connections(): number {
    // With TLS each connection has two entries: the TCP socket and the TLS socket.
    return this.#tls === null ? this.#sockets.size : Math.ceil(this.#sockets.size / 2);
  }

  /** Tracks a socket so that `destroy` closes it. */
  keep(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    socket.on("error", ignore);
  }

  #sniff(socket: Socket): void {
    const stop = (): void => void socket.destroy();
    socket.setTimeout(this.#timeouts.firstByteMs, stop);
    socket.once("end", stop);
    let held: Buffer = Buffer.alloc(0);
    const look = (): void => {
      const chunk = socket.read() as Buffer | null;
      if (chunk !== null) held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
      const known = Math.min(held.length, prefaceStart.length);
      const alike = held.subarray(0, known).equals(prefaceStart.subarray(0, known));
      if (alike && known < prefaceStart.length) {
        socket.once("readable", look);
        return;
      }
      socket.unshift(held);
      socket.setTimeout(0);
      socket.off("timeout", stop);
      socket.off("end", stop);
      if (alike) this.#http2.emit("connection", socket);
      else this.newcomers.connection(socket, held, () => this.http1.emit("connection", socket));
    };
    socket.once("readable", look);
  }

  /**
   * Closes a session that has had no request in flight for a while, as with HTTP/1.1. A session that stalls in the
   * middle of a request's headers counts as idle too.
   */
  #watch(session: ServerHttp2Session): void {
    let streams = 0;
    const idle = setTimeout(() => {
      if (streams > 0) return;
      session.close();
      // An incomplete header block would keep the session open.
      setTimeout(() => session.destroy(), 1_000).unref();
    }, this.#timeouts.keepAliveMs);
    idle.unref();
    this.#sessions.add(session);
    session.on("stream", (stream) => {
      streams++;
      stream.setTimeout(this.#timeouts.takesNothingMs, () => {
        // Rust clients treat CANCEL as a normal end.
        if (stream.writableLength > 0) stream.close(constants.NGHTTP2_INTERNAL_ERROR);
      });
      stream.on("close", () => {
        streams--;
        idle.refresh();
      });
    });
    session.on("close", () => {
      clearTimeout(idle);
      this.#sessions.delete(session);
    });
    session.on("error", ignore);
  }

  /** Stops accepting connections and closes the idle ones. */
  stopListening(): void {
    for (const port of this.#ports) port.close();
    this.http1.closeIdleConnections();
    for (const session of this.#sessions) session.close();
  }

  /** Closes all remaining connections. */
  destroy(): void {
    this.newcomers.stop();
    for (const session of this.#sessions) session.destroy();
    for (const socket of this.#sockets) socket.destroy();
    // Stops its timeout checks. `close` reports an error because the server never listened.
    this.http1.close(ignore);
  }
}

function closeIfStalled(socket: Socket): void {
  if (socket.writableLength > 0) socket.destroy();
}

function ignore(): void {
  // A failed connection is the client's problem; its requests end with it.
}
