/** Accepts a front end's TCP connections, within its connection limit and its networks, and closes them at the end. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { hostOf } from "../../engine/config/listen-guard.ts";
import { networkFilter } from "../../engine/config/networks.ts";
import { noteConnection } from "../../base/process/time-slice.ts";
import { formatHostPort } from "../../engine/transport/address.ts";
import { bindError, type Listener, portOf } from "./listener.ts";

/** Thousands may connect at once after a restart. A client that overflows the backlog retries a second later. */
const backlog = 4096;
/** Connections allowed in addition to live streams and held requests. */
const spareConnections = 4096;
/** A stream may be idle for days. TCP keep-alive detects clients that vanished without closing. */
const keepAlive = { keepAlive: true, keepAliveInitialDelay: 60_000 };
/** A refused connection stays open this long, so that a reset does not discard its error message. */
const refusalMs = 1000;
/** The maximum number of refused connections kept open. Further ones are closed without a message. */
const maxRefusals = 128;
/** How often `close` checks whether the running requests have finished. */
const drainEveryMs = 20;

/** The connection limit of a front end whose clients may each hold a stream. */
export function connectionLimit(maxStreams: number): number {
  return maxStreams + spareConnections;
}

export interface TcpOptions {
  readonly maxConnections: number;
  /** Gets each admitted connection. Errors of the socket are already handled: it just closes. */
  readonly accept: (socket: Socket) => void;
  /** Sent to a client over the connection limit. Without it, the connection is just closed. */
  readonly tooMany?: string | Uint8Array;
  /** Whether a client that has ended its side still gets its answers. If so, the front end must end the socket. */
  readonly allowHalfOpen?: boolean;
  /** Passes a connection to another process. Returns false if this process must serve it. */
  readonly handOver?: ((socket: Socket) => boolean) | undefined;
}

export class TcpListener {
  /** "host:port", with the ports that were bound. */
  readonly addresses: string[] = [];
  readonly #options: TcpOptions;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #refused = new Set<Socket>();

  constructor(options: TcpOptions) {
    this.#options = options;
  }

  /** Binds all of the listener's addresses, or none. @throws ListenError */
  async listen(listener: Listener): Promise<this> {
    const { access } = listener;
    const admits = access.by === "networks" ? networkFilter(access.networks) : null;
    const { allowHalfOpen = false, handOver } = this.#options;
    // A socket that is handed over must not have been read from.
    const pauseOnConnect = handOver !== undefined;
    const options = { noDelay: true, allowHalfOpen, pauseOnConnect, ...keepAlive };
    for (const address of listener.addresses) {
      const server = createServer(options, (socket) => {
        noteConnection();
        if (admits !== null && !admits(socket.remoteAddress ?? "")) socket.destroy();
        else if (handOver?.(socket) !== true) this.take(socket);
      });
      const host = hostOf(address);
      try {
        await once(server.listen({ port: portOf(address), host, backlog }), "listening");
      } catch (error) {
        this.destroy();
        throw bindError(listener, address, error);
      }
      server.on("error", ignore);
      this.#servers.push(server);
      this.addresses.push(formatHostPort(host, (server.address() as AddressInfo).port));
    }
    return this;
  }

  get connections(): number {
    return this.#sockets.size;
  }

  /** Serves a connection, which another process may have accepted. */
  take(socket: Socket): void {
    const { maxConnections, accept, allowHalfOpen = false } = this.#options;
    if (this.#sockets.size >= maxConnections) {
      this.#refuse(socket);
      return;
    }
    socket.allowHalfOpen = allowHalfOpen;
    this.keep(socket);
    accept(socket);
  }

  /** Counts a socket as a connection until it closes, and closes it in `destroy`. */
  keep(socket: Socket): void {
    track(socket, this.#sockets);
  }

  #refuse(socket: Socket): void {
    const { tooMany } = this.#options;
    if (tooMany === undefined || this.#refused.size >= maxRefusals) {
      socket.destroy();
      return;
    }
    track(socket, this.#refused);
    socket.resume().end(tooMany);
    setTimeout(() => socket.destroy(), refusalMs).unref();
  }

  stopListening(): void {
    for (const server of this.#servers.splice(0)) server.close();
  }

  /** Stops listening, waits up to `graceMs` while `isBusy`, and then closes all connections. */
  async close(graceMs: number, isBusy: () => boolean): Promise<void> {
    this.stopListening();
    const untilMs = performance.now() + graceMs;
    // Always wait once: last messages are sent in the next turn, and are lost if the connection closes first.
    do await sleep(drainEveryMs);
    while (isBusy() && performance.now() < untilMs);
    this.destroy();
  }

  /** Stops listening and closes all connections at once. */
  destroy(): void {
    this.stopListening();
    for (const socket of [...this.#sockets, ...this.#refused]) socket.destroy();
  }
}

function track(socket: Socket, sockets: Set<Socket>): void {
  sockets.add(socket);
  socket.on("close", () => sockets.delete(socket));
  socket.on("error", ignore);
}

/** A failed connection is the client's problem; its requests end with it. */
export function ignore(): void {}
