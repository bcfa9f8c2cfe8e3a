/** The sockets and servers of `node:net`, over simulated connections. */
import { EventEmitter } from "node:events";
import { type AddressInfo, isIP, type OnReadOpts } from "node:net";
import { Duplex } from "node:stream";
import { Endpoint, type Segment } from "../kernel/connection.ts";
import { systemError } from "../kernel/errors.ts";
import { isLocal, type Machine } from "../kernel/machine.ts";
import { acting, running } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";
import { Timer } from "./timers.ts";

/** A write completes while no more than this is unread, as it would go into the system's buffers. */
const windowBytes = 512 * 1024;

export interface SocketOptions {
  readonly allowHalfOpen?: boolean;
  readonly onread?: OnReadOpts;
  /** An inherited pipe. */
  readonly fd?: number;
}

export interface ConnectOptions extends SocketOptions {
  readonly host?: string;
  readonly port?: number | string;
  readonly path?: string | null;
  /** For the simulation's own clients and services: the machine on which they are taken to run. */
  readonly machine?: Machine;
}

export class Socket extends Duplex {
  bytesRead = 0;
  bytesWritten = 0;
  connecting = false;
  timeout = 0;
  readonly #thread = running();
  readonly #forget = this.#thread.hold(() => this.destroy());
  readonly #onread: OnReadOpts | undefined;
  #endpoint: Endpoint | null = null;
  #idle: Timer | null = null;
  /** Bytes that were pushed beyond the stream's high-water mark. They still count as unread. */
  #excessBytes = 0;
  #hasEnded = false;

  constructor({ allowHalfOpen = false, onread, fd }: SocketOptions = {}) {
    super({ allowHalfOpen });
    this.#onread = onread;
    const pipe = fd === undefined ? undefined : this.#thread.process.pipes.get(fd);
    if (pipe !== undefined) this.attach(pipe);
  }

  get localAddress(): string | undefined {
    return this.#endpoint?.address;
  }

  get localPort(): number | undefined {
    return this.#endpoint?.port;
  }

  get remoteAddress(): string | undefined {
    return this.#endpoint?.peer?.address;
  }

  get remotePort(): number | undefined {
    return this.#endpoint?.peer?.port;
  }

  attach(endpoint: Endpoint): this {
    const thread = this.#thread;
    this.#endpoint = endpoint;
    thread.output(() => endpoint.read((segment) => thread.deliver(() => this.receive(segment))));
    return this;
  }

  connect(options: ConnectOptions): this {
    const { host = "localhost", port, path, machine = this.#thread.machine } = options;
    const address = isLocal(host) ? "127.0.0.1" : machine.ip;
    const endpoint = new Endpoint(machine, address, machine.freePort());
    this.connecting = true;
    this.attach(endpoint);
    if (isIP(host) === 0 && machine.resolve(host) === undefined)
      this.#thread.post(() => this.destroy(systemError("ENOTFOUND", "getaddrinfo", host)));
    else this.#thread.output(() => endpoint.connect(host, path ?? Number(port)));
    return this;
  }

  setTimeout(ms: number, callback?: () => void): this {
    this.timeout = ms;
    this.#idle?.close();
    this.#idle = ms > 0 && !this.destroyed ? new Timer(() => this.emit("timeout"), ms) : null;
    if (callback === undefined) return this;
    return ms > 0 ? this.once("timeout", callback) : this.off("timeout", callback);
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  protected send(segment: Segment): void {
    this.#thread.output(() => this.#endpoint?.send(segment));
  }

  protected receive(segment: Segment): void {
    if (this.destroyed) return;
    if (segment.type === "data") this.#take(segment.bytes);
    else if (segment.type === "error")
      this.destroy(systemError(segment.code, this.connecting ? "connect" : "read"));
    else if (segment.type === "connected") {
      this.connecting = false;
      this.emit("connect");
    } else if (segment.type === "handshake") this.destroy();
    else if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.push(null);
      this.read(0);
    }
  }

  #take(bytes: Buffer): void {
    this.bytesRead += bytes.length;
    this.#excessBytes += bytes.length;
    this.#idle?.refresh();
    if (this.#onread === undefined) {
      if (this.push(bytes)) this._read();
      return;
    }
    this._read();
    const buffer = this.#onread.buffer as Uint8Array;
    for (let at = 0; at < bytes.length; at += buffer.length)
      this.#onread.callback(bytes.copy(buffer, 0, at), buffer);
  }

  override _read(): void {
    const sender = this.#endpoint?.peer;
    if (sender == null || this.#excessBytes === 0) return;
    sender.unreadBytes -= this.#excessBytes;
    this.#excessBytes = 0;
    if (sender.unreadBytes <= windowBytes) sender.drained?.();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const endpoint = this.#endpoint as Endpoint;
    // A copy, since the writer may reuse its buffers.
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    this.bytesWritten += bytes.length;
    endpoint.unreadBytes += bytes.length;
    this.#idle?.refresh();
    if (bytes.length > 0) this.send({ type: "data", bytes });
    if (endpoint.unreadBytes <= windowBytes) return done();
    endpoint.drained = () => {
      endpoint.drained = null;
      this.#thread.post(done);
    };
  }

  override _final(done: () => void): void {
    this.send({ type: "end" });
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const thread = this.#thread;
    this.#idle?.close();
    this.#forget();
    // Not `output`: the system closes the sockets of a process that is killed, too.
    const forget = thread.hold(() => this.#endpoint?.close());
    thread.output(() => {
      forget();
      this.#endpoint?.close();
    });
    done(error);
  }
}

type ListenArguments =
  | [where: string | ConnectOptions, listening?: () => void]
  | [port: number, host: string, listening: () => void];

export class Server extends EventEmitter {
  readonly #options: SocketOptions;
  readonly #sockets = new Set<Socket>();
  #address: AddressInfo | null = null;
  #unbind: (() => void) | null = null;

  constructor(options: SocketOptions = {}) {
    super();
    this.#options = { allowHalfOpen: options.allowHalfOpen ?? false };
  }

  listen(...args: ListenArguments): this {
    if (args.length === 3) return this.listen({ port: args[0], host: args[1] }, args[2]);
    const [where, listening] = args;
    const thread = acting();
    const options = typeof where === "string" ? { path: where } : where;
    const { host = "0.0.0.0", path, machine = thread.machine } = options;
    const port = Number(options.port) || machine.freePort();
    const key = path ?? port;
    if (listening !== undefined) this.once("listening", listening);
    const isOwn = host === "0.0.0.0" || host === "::" || machine.resolve(host) === machine;
    if (!isOwn || machine.listeners.has(key)) {
      const code = isOwn ? "EADDRINUSE" : "EADDRNOTAVAIL";
      nextTick(() => this.emit("error", systemError(code, "listen", `${host}:${key}`)));
      return this;
    }
    const accept = (endpoint: Endpoint): void => {
      const forget = thread.hold(() => endpoint.close());
      thread.deliver(() => {
        forget();
        this.#accept(endpoint);
      });
    };
    machine.listeners.set(key, { host, accept });
    this.#address = { address: host, port, family: "IPv4" };
    this.#unbind = () => machine.listeners.delete(key);
    thread.hold(() => this.close());
    nextTick(() => this.emit("listening"));
    return this;
  }

  address(): AddressInfo | null {
    return this.#address;
  }

  close(closed?: () => void): this {
    if (closed !== undefined) this.once("close", closed);
    this.#unbind?.();
    this.#unbind = null;
    this.#reportIfClosed();
    return this;
  }

  unref(): this {
    return this;
  }

  protected newSocket(options: SocketOptions): Socket {
    return new Socket(options);
  }

  #accept(endpoint: Endpoint): void {
    const socket = this.newSocket(this.#options).attach(endpoint);
    if (this.#unbind === null) return void socket.destroy();
    this.#sockets.add(socket);
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#reportIfClosed();
    });
    this.emit("connection", socket);
  }

  #reportIfClosed(): void {
    if (this.#unbind === null && this.#sockets.size === 0) nextTick(() => this.emit("close"));
  }
}

type Accept = (socket: Socket) => void;

export function createServer(first?: SocketOptions | Accept, second?: Accept): Server {
  const [options, accept] = typeof first === "function" ? [{}, first] : [first, second];
  const server = new Server(options);
  return accept === undefined ? server : server.on("connection", accept);
}

export function connect(options: ConnectOptions): Socket {
  return new Socket(options).connect(options);
}

export const net: object = { Socket, Server, connect, createConnection: connect, createServer };
