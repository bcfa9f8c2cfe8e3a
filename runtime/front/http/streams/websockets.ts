/**
 * Serves live streams to browsers over WebSockets. An upgrade request goes through admission and routing like any other, so a
 * refusal is a normal HTTP response. A streaming route then opens the socket.
 */
import type { IncomingMessage, RequestListener, Server } from "node:http";
import { createRequire } from "node:module";
import type { Socket } from "node:net";
import { ServerResponse } from "../../../base/process/node-http.ts";
import type { Form } from "./live-lines.ts";
import type { StreamSink } from "./stream-sinks.ts";
import { watchForStall } from "../../common/stalled-client.ts";

/** The part of the `ws` package that is used here. */
interface WebSocket {
  on(event: "error", heard: () => void): void;
  on(event: "message", heard: (message: Buffer) => void): void;
  pause(): void;
  resume(): void;
  close(code: number): void;
}
interface WebSocketServer {
  handleUpgrade(...upgrade: [IncomingMessage, Socket, Buffer, (opened: WebSocket) => void]): void;
}
type WebSocketPackage = {
  readonly WebSocketServer: new (options: {
    readonly noServer: true;
    readonly clientTracking: false;
    readonly maxPayload: number;
    readonly handleProtocols: (offered: ReadonlySet<string>) => string | false;
  }) => WebSocketServer;
};

/** The subprotocol; a browser that names it may name its token as a second one. */
export const protocol = "patina";
/** Clients send only requests for streams (`shared-streams.ts`). */
const maxPayload = 256 * 1024;
/** Close codes (RFC 6455, section 7.4.1): 1008 means do not retry unchanged, 1012 means reconnect shortly. */
const refused = 1008;
const restarting = 1012;

const upgrades = new WeakMap<IncomingMessage, { readonly socket: Socket; readonly head: Buffer }>();
let server: WebSocketServer | null = null;

/** Only WebSocket upgrades count. Others, such as to HTTP/2, are served as ordinary requests. */
export function isUpgrade({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket";
}

export function takeUpgrades(http1: Server, handler: RequestListener): void {
  http1.on("upgrade", (request, socket, head) => {
    const connection = socket as Socket;
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(connection);
    response.on("finish", () => connection.end());
    connection.on("error", () => connection.destroy());
    upgrades.set(request, { socket: connection, head });
    handler(request, response);
  });
}

export function wantsWebSocket(request: IncomingMessage): boolean {
  return upgrades.has(request);
}

/**
 * @param stalledMs a client that reads nothing for this long is disconnected.
 * @param closed called when the client is gone.
 * @returns null if the handshake was invalid; the client has already been sent an error.
 */
export function openWebSocket(
  response: ServerResponse,
  stalledMs: number,
  closed: () => void,
): WebSocketSink | null {
  const { req: request } = response;
  const upgrade = upgrades.get(request);
  if (upgrade === undefined) throw new Error("the request is not a WebSocket upgrade");
  const { socket, head } = upgrade;
  response.detachSocket(socket);
  server ??= makeServer();
  let sink: WebSocketSink | null = null;
  server.handleUpgrade(request, socket, head, (opened) => {
    opened.on("error", () => socket.destroy());
    watchForStall(socket, stalledMs, () => socket.destroy());
    socket.on("close", closed);
    sink = new WebSocketSink(socket, opened);
  });
  return sink;
}

function makeServer(): WebSocketServer {
  const { WebSocketServer } = createRequire(import.meta.url)("ws") as WebSocketPackage;
  return new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload,
    handleProtocols: (offered) => (offered.has(protocol) ? protocol : false),
  });
}

export class WebSocketSink implements StreamSink {
  readonly form: Form = { framing: "messages", chunked: false };
  readonly out: Socket;
  readonly opened: WebSocket;

  constructor(socket: Socket, opened: WebSocket) {
    this.out = socket;
    this.opened = opened;
  }

  end(last: Buffer): void {
    this.out.write(last);
    this.opened.close(refused);
  }

  break(last: Buffer | null): void {
    if (last !== null) this.out.write(last);
    this.opened.close(restarting);
  }
}
