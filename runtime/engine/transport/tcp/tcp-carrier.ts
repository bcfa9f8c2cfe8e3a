/** Accepts and dials connections to peers over TCP: with mutual TLS 1.3, or in plaintext for development on one machine. */
import { once } from "node:events";
import { createServer as createPlainServer, connect as connectPlain } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import { performance } from "node:perf_hooks";
import {
  connect as connectTls,
  createSecureContext,
  createServer as createTlsServer,
  TLSSocket,
} from "node:tls";
import type { SecureContext, TlsOptions } from "node:tls";
import type { Credentials } from "../credentials.ts";
import { formatHostPort, unmapped } from "../address.ts";
import { HandshakeLimits } from "../handshake-limits.ts";
import { dialTimeoutMs, helloTimeoutMs, maxConnections, maxHandshakes } from "../limits.ts";
import type { RotatingCarrier } from "../node-transport.ts";
import { type CarrierOwner, closeCodes, type PipeEvents } from "../pipe.ts";
import { Reading } from "./reading.ts";
import { causeOf, certificateFault, reasonOf, refusedHere, wentAway } from "./tcp-errors.ts";
import { TcpPipe } from "./tcp-pipe.ts";
import { serveVisit, visitProtocol } from "./visits.ts";

/** The protocol's name in the TLS handshake (ALPN). */
const protocolName = "patina/1";
/** Connections that the system queues until we accept them. */
const backlog = 511;

export class TcpCarrier implements RotatingCarrier {
  readonly kind: "tcp" | "plaintext";
  readonly traffic = { bytesSent: 0, bytesReceived: 0 };
  readonly #server: Server;
  readonly #owner: CarrierOwner;
  readonly #handshakeLimits = new HandshakeLimits();
  readonly #pipes = new Set<TcpPipe>();
  readonly #reading: Reading;
  /**
   * Sockets in their TLS handshake. Keyed by remote address, because the resulting TLS socket is a different object.
   */
  readonly #opening = new Map<string, Socket>();
  #credentials: Credentials | null;
  /** Shared by all dials: making one costs more than the rest of a dial to a member that is down. */
  #dialContext: SecureContext | null = null;

  private constructor(owner: CarrierOwner, credentials: Credentials | null) {
    this.#owner = owner;
    this.#reading = new Reading(() => owner.behind);
    this.#credentials = credentials;
    this.kind = credentials === null ? "plaintext" : "tcp";
    this.#server =
      credentials === null
        ? createPlainServer((socket) => this.#guard(socket, () => this.#accept(socket)))
        : createTlsServer(serverOptions(credentials), (socket) =>
            this.#guard(socket, () => this.#secured(socket)),
          );
    if (credentials !== null) {
      this.#server.on("connection", (socket: Socket) =>
        this.#guard(socket, () => this.#handshake(socket)),
      );
      this.#server.on("tlsClientError", (error: Error, socket: TLSSocket) =>
        this.#guard(socket, () => {
          if (wentAway(error)) return;
          this.#owner.handshakeRefused(remoteOf(underlyingSocket(socket)), reasonOf(error));
        }),
      );
    }
    this.#server.maxConnections = maxConnections;
    this.#server.on("drop", () => this.#owner.handshakeRefused("", "too many connections"));
  }

  /** @throws Error (a system error) if the address cannot be used. */
  static async listen(
    host: string,
    port: number,
    owner: CarrierOwner,
    credentials: Credentials | null,
  ): Promise<TcpCarrier> {
    const carrier = new TcpCarrier(owner, credentials);
    await once(carrier.#server.listen({ host, port, backlog }), "listening");
    // Later errors, such as too many open files, affect only one connection.
    carrier.#server.on("error", (error) => owner.rejected(`${host}:${port}`, error.message));
    return carrier;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  rotate(credentials: Credentials): void {
    this.#credentials = credentials;
    this.#dialContext = null;
    // Only a TLS server has credentials to replace.
    (this.#server as ReturnType<typeof createTlsServer>).setSecureContext(
      serverOptions(credentials),
    );
  }

  dial(ip: string, port: number, events: PipeEvents): TcpPipe {
    const credentials = this.#credentials;
    const socket =
      credentials === null
        ? connectPlain({ host: ip, port })
        : connectTls({
            host: ip,
            port,
            secureContext: (this.#dialContext ??= createSecureContext({
              ...credentials.tls,
              minVersion: "TLSv1.3",
            })),
            ALPNProtocols: [protocolName],
            // Rejected below. Node.js would close before it sends our certificate, and the peer could not tell why.
            rejectUnauthorized: false,
            // The session checks the certificate against the peer's advertised address, not the dialled one.
            checkServerIdentity: () => undefined,
          });
    const pipe = this.#pipe(socket, { ip, port }, events);
    socket.once("error", (error) => {
      if (causeOf(error) === "refusedHere")
        this.#owner.handshakeRefused(pipe.remote, reasonOf(error));
    });
    const late = setTimeout(
      () => pipe.finish("no answer"),
      dialTimeoutMs * (this.#owner.pace ?? 1),
    );
    socket.once("close", () => clearTimeout(late));
    socket.once(credentials === null ? "connect" : "secureConnect", () => {
      clearTimeout(late);
      if (socket instanceof TLSSocket && !socket.authorized) {
        const why = refusedHere + certificateFault(socket);
        this.#owner.handshakeRefused(pipe.remote, why);
        pipe.refuse(why);
      } else pipe.open();
    });
    return pipe;
  }

  poll(): void {
    // Nothing to poll: sockets have events for everything.
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
    for (const pipe of this.#pipes) pipe.finish("the node is stopping");
    this.#reading.close();
    for (const socket of this.#opening.values()) socket.destroy();
    await closed;
  }

  /** Runs work for one socket. An exception ends only that connection, whatever the peer sent. */
  #guard(socket: Socket, work: () => void): void {
    try {
      work();
    } catch (error) {
      socket.destroy();
      this.#owner.fault(remoteOf(socket), error);
    }
  }

  /** Applies the handshake limits to a new connection. Returns whether it may proceed. */
  #admit(socket: Socket): boolean {
    const ip = socket.remoteAddress;
    socket.on("error", () => socket.destroy());
    if (ip === undefined) {
      // The peer disconnected before we accepted it.
      socket.destroy();
      return false;
    }
    const why =
      this.#opening.size >= maxHandshakes
        ? "too many handshakes at once"
        : this.#handshakeLimits.refusal(ip, performance.now());
    if (why === null) return true;
    this.#owner.handshakeRefused(remoteOf(socket), why);
    socket.destroy();
    return false;
  }

  #handshake(socket: Socket): void {
    if (!this.#admit(socket)) return;
    const remote = remoteOf(socket);
    const ip = socket.remoteAddress ?? "";
    this.#opening.set(remote, socket);
    this.#handshakeLimits.begin(ip);
    // Without a timeout, the socket of an abandoned handshake would stay open forever.
    const late = setTimeout(() => {
      if (this.#opening.get(remote) === socket) socket.destroy();
    }, helloTimeoutMs);
    socket.once("close", () => {
      clearTimeout(late);
      if (this.#opening.get(remote) === socket) this.#endHandshake(remote, ip);
    });
  }

  /** Stops counting a handshake, whether it succeeded or failed. */
  #endHandshake(remote: string, ip: string): void {
    if (this.#opening.delete(remote)) this.#handshakeLimits.end(ip);
  }

  #secured(socket: TLSSocket): void {
    if (socket.alpnProtocol === visitProtocol) {
      // A visit (a request for a certificate) counts as a handshake until it ends, so the limits on handshakes apply to it.
      serveVisit(socket, async (visit) => (await this.#owner.visited?.(visit)) ?? "").catch(() =>
        socket.destroy(),
      );
    } else if (socket.authorized) this.#accept(socket);
    else {
      const fault = certificateFault(socket);
      const pipe = this.#acceptedPipe(socket);
      this.#owner.handshakeRefused(pipe.remote, refusedHere + fault);
      pipe.close(closeCodes.refused, fault);
    }
  }

  #accept(socket: Socket): void {
    if (this.#credentials === null && !this.#admit(socket)) return;
    this.#endHandshake(remoteOf(socket), socket.remoteAddress ?? "");
    const pipe = this.#acceptedPipe(socket);
    const events = this.#owner.accepted(pipe);
    if (events === null) {
      pipe.finish("too many connections");
      return;
    }
    pipe.events = events;
    pipe.open();
  }

  #acceptedPipe(socket: Socket): TcpPipe {
    const { remoteAddress = "", remotePort = 0 } = socket;
    return this.#pipe(socket, { ip: remoteAddress, port: remotePort }, null);
  }

  #pipe(
    socket: Socket,
    remote: { readonly ip: string; readonly port: number },
    events: PipeEvents | null,
  ): TcpPipe {
    const pipe = new TcpPipe(socket, remote, events, this.traffic, this.#reading, {
      over: (over) => this.#pipes.delete(over),
      fault: (over, error) => this.#owner.fault(over.remote, error),
    });
    this.#pipes.add(pipe);
    return pipe;
  }
}

function serverOptions(credentials: Credentials): TlsOptions {
  const { ca, cert, key } = credentials.tls;
  return {
    ca,
    cert,
    key,
    requestCert: true,
    // `#secured` rejects clients without a valid certificate, unless they only come to ask for one (`visits.ts`).
    rejectUnauthorized: false,
    minVersion: "TLSv1.3",
    ALPNProtocols: [protocolName, visitProtocol],
  };
}

/** The TCP socket under TLS, which still knows its remote address after closing. Undocumented, so it may be missing. */
function underlyingSocket(socket: TLSSocket & { readonly _parent?: Socket | null }): Socket {
  return socket._parent ?? socket;
}

function remoteOf(socket: Socket): string {
  const { remoteAddress, remotePort } = socket;
  return remoteAddress === undefined
    ? ""
    : formatHostPort(unmapped(remoteAddress), remotePort ?? 0);
}
