/** An HTTP/1.1 server for front ends, with the connection limits and client timeouts that they all share. */
import type { RequestListener, Server, ServerOptions } from "node:http";
import type { Socket } from "node:net";
import { createServer } from "../../base/process/node-http.ts";
import { turn } from "../../base/process/time-slice.ts";
import { type ClientTimeouts, defaultTimeouts } from "./client-timeouts.ts";
import type { FrontEnd } from "./front-end.ts";
import type { Listener } from "./listener.ts";
import { oneAtATime } from "./pipelined-requests.ts";
import { readPem, ServerTls } from "./server-tls.ts";
import { ignore, TcpListener } from "./tcp-listener.ts";

/** A server that does not listen itself: emit `connection` on it. It drops slow, idle and stalled clients. */
export function createHttp1(
  timeouts: ClientTimeouts,
  handler: RequestListener,
  more: ServerOptions = {},
): Server {
  const options = {
    keepAliveTimeout: timeouts.keepAliveMs,
    headersTimeout: timeouts.headersMs,
    requestTimeout: timeouts.requestMs,
    connectionsCheckingInterval: timeouts.checkEveryMs,
    noDelay: true,
    ...more,
  };
  const server = createServer(options, (request, response) => {
    if (request.socket.timeout !== timeouts.stalledMs)
      request.socket.setTimeout(timeouts.stalledMs);
    // Without this listener, a held request or an idle stream would time out too.
    response.on("timeout", closeIfStalled);
    inTurn(request, response);
  });
  const inTurn = oneAtATime(server, handler);
  server.timeout = timeouts.stalledMs;
  // A socket's timeout closes it without an answer, so the check that sends 408 for late headers has to come first.
  const firstRequestMs = timeouts.headersMs + timeouts.checkEveryMs + timeouts.stalledMs;
  server.on("connection", (socket: Socket) => socket.setTimeout(firstRequestMs));
  // The event starts the server's check for slow requests.
  server.emit("listening");
  return server;
}

function closeIfStalled(socket: Socket): void {
  if (socket.writableLength > 0) socket.destroy();
}

export interface PlainHttpOptions {
  readonly maxConnections: number;
  readonly timeouts?: Partial<ClientTimeouts>;
}

/** Answer held requests before calling `close`, which waits for all open responses. @throws ListenError */
export async function servePlainHttp(
  listener: Listener,
  handler: RequestListener,
  options: PlainHttpOptions,
): Promise<FrontEnd> {
  const timeouts = { ...defaultTimeouts, ...options.timeouts };
  const tls = listener.tls === null ? null : new ServerTls(readPem(listener.tls));
  let running = 0;
  const server = createHttp1(timeouts, (request, response) => {
    running++;
    response.once("close", () => running--);
    void turn().then(() => request.socket.destroyed || handler(request, response));
  });
  const serve = (socket: Socket | null): void => {
    if (socket !== null) server.emit("connection", socket);
  };
  const tcp = new TcpListener({
    maxConnections: options.maxConnections,
    allowHalfOpen: tls === null,
    accept: (socket) => {
      if (tls === null) serve(socket);
      else void tls.secure(socket, timeouts.firstByteMs, ["http/1.1"]).then(serve);
    },
  });
  try {
    await tcp.listen(listener);
  } catch (error) {
    server.close(ignore);
    throw error;
  }
  return {
    addresses: tcp.addresses,
    reloadTls: (pem) => tls?.reload(pem),
    short: ignore,
    close: async (graceMs) => {
      // Closes idle connections. It reports an error because the server never listened.
      server.close(ignore);
      await tcp.close(graceMs, () => running > 0);
    },
  };
}
