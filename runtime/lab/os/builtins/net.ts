/** The sockets and servers of `node:net`, over simulated connections. */
import { EventEmitter } from "node:events";
import { type AddressInfo, isIP, type LookupFunction, type OnReadOpts } from "node:net";
import { Duplex } from "node:stream";
import { Endpoint, type Segment } from "../kernel/connection.ts";
import { systemError } from "../kernel/errors.ts";
import { isLocal, type Machine } from "../kernel/machine.ts";
import { acting, Handle, running } from "../kernel/thread.ts";
import { inContext, nextTick } from "../kernel/turns.ts";
import { splitCallback } from "./dgram.ts";
import { isUsers, listedAddress, unknownHost } from "./host-names.ts";
import { lookup } from "./resolver.ts";
import { Timer } from "./timers.ts";

/** Models the system's socket buffers: a write completes at once if the peer has no more than this many bytes left to read. */
const windowBytes = 512 * 1024;

export interface SocketOptions {
  readonly allowHalfOpen?: boolean;
  readonly onread?: OnReadOpts;
  /** An inherited pipe. */
  readonly fd?: number;
  readonly signal?: AbortSignal;
}

export interface ConnectOptions extends SocketOptions {
  readonly host?: string;
  readonly port?: number | string;
  readonly path?: string | null;
  readonly timeout?: number;
  readonly lookup?: LookupFunction;
  /** For the simulation's own clients and services: the machine on which they are taken to run. */
  readonly machine?: Machine;
}

/** Reads the arguments of `connect` and `listen`: options, a path, or a port and a host; and then a callback. */
function readAddress(args: readonly unknown[]): [ConnectOptions, (() => void) | undefined] {
  const [[first, second], callback] = splitCallback(args);
  if (typeof first === "object" && first !== null) return [first, callback];
  if (typeof first === "string" && !(Number(first) >= 0)) return [{ path: first }, callback];
  const host = typeof second === "string" ? second : undefined;
  return [{ port: first as number | undefined, host }, callback];
}

export class Socket extends Duplex {
  bytesRead = 0;
  bytesWritten = 0;
  connecting = false;
  timeout = 0;
  readonly #thread = running();
  readonly #handle = new Handle(this.#thread);
  readonly #onread: OnReadOpts | undefined;
  #discard = this.#thread.hold(() => this.#abandon());
  #endpoint: Endpoint | null = null;
  /** The address that the socket connects to, for error messages. */
  #target = { address: "", port: 0 };
  #idle: Timer | null = null;
  /** Bytes that were pushed beyond the stream's high-water mark. They still count as unread. */
  #excessBytes = 0;
  #hasEnded = false;

  constructor({ allowHalfOpen = false, onread, fd, signal }: SocketOptions = {}) {
    super({ allowHalfOpen, signal, emitClose: false });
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

  get remoteFamily(): string | undefined {
    return this.remoteAddress && "IPv4";
  }

  get pending(): boolean {
    return this.#endpoint === null || this.connecting;
  }

  get readyState(): string {
    if (this.connecting) return "opening";
    if (this.readable) return this.writable ? "open" : "readOnly";
    return this.writable ? "writeOnly" : "closed";
  }

  address(): AddressInfo | object {
    const endpoint = this.#endpoint;
    return endpoint ? { address: endpoint.address, family: "IPv4", port: endpoint.port } : {};
  }

  attach(endpoint: Endpoint): this {
    const thread = this.#thread;
    const receive = inContext((segment: Segment) => {
      if (this.#endpoint === endpoint) this.receive(segment);
    });
    this.#endpoint = endpoint;
    this.#handle.setActive(true);
    thread.output(() => endpoint.read((segment) => thread.deliver(() => receive(segment))));
    return this;
  }

  connect(...args: unknown[]): this {
    const [options, connected] = readAddress(args);
    const { port, path, machine = this.#thread.machine } = options;
    const host = path || !options.host || options.host === "0.0.0.0" ? "localhost" : options.host;
    if (this.destroyed) this.#reopen();
    if (connected !== undefined) this.once("connect", connected);
    this.connecting = true;
    if (machine.resolve(host) !== undefined || !isUsers())
      this.#dial(machine, host, path ?? Number(port));
    else if (isIP(host) !== 0) this.#fail(unknownHost(host, "connect"));
    else
      (options.lookup ?? lookup)(host, { all: true }, (error, found) => {
        if (error !== null) return void this.destroy(error);
        const address = typeof found === "string" ? found : found[0]?.address;
        if (!this.destroyed) this.connect({ port, host: address });
      });
    return this;
  }

  #dial(machine: Machine, host: string, to: number | string): void {
    const address = isLocal(host) ? "127.0.0.1" : machine.ip;
    const endpoint = new Endpoint(machine, address, machine.freePort());
    const target = isLocal(host) ? address : machine.resolve(host)?.ip;
    this.#target =
      typeof to === "string" ? { address: to, port: 0 } : { address: target ?? host, port: to };
    this.attach(endpoint);
    if (isIP(host) === 0 && target === undefined)
      this.#fail(systemError("ENOTFOUND", "getaddrinfo", host));
    else this.#thread.output(() => endpoint.connect(host, to, this.#thread.process));
  }

  #fail(error: Error): void {
    this.#thread.post(() => this.destroy(error));
  }

  /** Frees the HTTP parser too. Node.js does that on the `close` event, but a user's program that has ended gets no more events. */
  #abandon(): void {
    const parser = Reflect.get(this, "parser") as Record<"remove" | "close", () => void> | null;
    this.destroy();
    if (!isUsers()) return;
    parser?.remove();
    parser?.close();
  }

  /** A closed socket may connect again. */
  #reopen(): void {
    (this as unknown as { _undestroy(): void })._undestroy();
    this.#discard = this.#thread.hold(() => this.#abandon());
    this.#endpoint = null;
    this.#hasEnded = false;
    this.#excessBytes = 0;
  }

  setTimeout(ms: number, callback?: () => void): this {
    this.timeout = ms;
    this.#idle?.close();
    this.#idle = ms > 0 && !this.destroyed ? new Timer(() => this.emit("timeout"), ms) : null;
    this.#idle?.unref();
    if (callback === undefined) return this;
    return ms > 0 ? this.once("timeout", callback) : this.off("timeout", callback);
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  resetAndDestroy(): this {
    this.send({ type: "error", code: "ECONNRESET" });
    return this.destroy();
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    this.#handle.setRef(true);
    return this;
  }

  unref(): this {
    this.#handle.setRef(false);
    return this;
  }

  protected send(segment: Segment): void {
    const endpoint = this.#endpoint;
    this.#thread.output(() => endpoint?.send(segment));
  }

  protected receive(segment: Segment): void {
    if (this.destroyed) return;
    if (segment.type === "data") this.#take(segment.bytes);
    else if (segment.type === "error") this.destroy(this.#errorOf(segment.code));
    else if (segment.type === "connected") {
      this.connecting = false;
      this.emit("connect");
      this.emit("ready");
    } else if (segment.type === "handshake") this.destroy();
    else if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.#handle.setActive(false);
      this.push(null);
      this.read(0);
    }
  }

  #errorOf(code: string): Error {
    if (!this.connecting) return systemError(code, "read");
    const { address, port } = this.#target;
    const detail = port === 0 ? address : `${address}:${port}`;
    return Object.assign(systemError(code, "connect", detail), this.#target);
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
    const endpoint = this.#endpoint;
    if (endpoint === null) return void this.once("connect", () => this._writev(chunks, done));
    // A copy, since the writer may reuse its buffers.
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    this.bytesWritten += bytes.length;
    endpoint.unreadBytes += bytes.length;
    this.#idle?.refresh();
    if (bytes.length > 0) this.send({ type: "data", bytes });
    if (endpoint.unreadBytes <= windowBytes) return done();
    this.#handle.setActive(true);
    endpoint.drained = () => {
      endpoint.drained = null;
      this.#handle.setActive(!this.#hasEnded && !this.destroyed);
      this.#thread.post(done);
    };
  }

  override _final(done: () => void): void {
    if (this.#endpoint === null && this.connecting)
      return void this.once("connect", () => this._final(done));
    this.send({ type: "end" });
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const [thread, endpoint] = [this.#thread, this.#endpoint];
    this.connecting = false;
    this.#handle.setActive(false);
    this.#idle?.close();
    this.#discard();
    // `output` alone would not do: the system also closes the sockets of a process that is killed before its output takes effect.
    const discard = thread.hold(() => endpoint?.close());
    thread.output(() => {
      discard();
      endpoint?.close();
    });
    done(error);
    nextTick(() => this.emit("close", error !== null));
  }
}

type Accept = (socket: Socket) => void;

export class Server extends EventEmitter {
  maxConnections: number | undefined;
  readonly #options: SocketOptions;
  readonly #handle = new Handle(running());
  readonly #sockets = new Set<Socket>();
  #address: AddressInfo | string | null = null;
  #unbind: (() => void) | null = null;

  constructor(first?: SocketOptions | Accept, second?: Accept) {
    super();
    const [options, accept] = typeof first === "function" ? [{}, first] : [first, second];
    this.#options = { allowHalfOpen: options?.allowHalfOpen ?? false };
    if (accept !== undefined) this.on("connection", accept);
  }

  get listening(): boolean {
    return this.#unbind !== null;
  }

  listen(...args: unknown[]): this {
    const [options, listening] = readAddress(args);
    const thread = acting();
    const { path, signal, machine = thread.machine } = options;
    const host = options.host || "0.0.0.0";
    const port = Number(options.port) || machine.freePort();
    const key = path ?? port;
    if (listening !== undefined) this.once("listening", listening);
    const isOwn = host === "0.0.0.0" || host === "::" || machine.resolve(host) === machine;
    if (!isOwn || machine.listeners.has(key)) {
      const code = isOwn ? "EADDRINUSE" : "EADDRNOTAVAIL";
      nextTick(() => this.emit("error", systemError(code, "listen", `${host}:${key}`)));
      return this;
    }
    const take = inContext((endpoint: Endpoint) => this.#accept(endpoint));
    const accept = (endpoint: Endpoint): void => {
      const discard = thread.hold(() => endpoint.close());
      thread.deliver(() => {
        discard();
        take(endpoint);
      });
    };
    machine.listeners.set(key, { host, accept });
    this.#address = path ?? { address: listedAddress(host) ?? host, family: "IPv4", port };
    this.#handle.setActive(true);
    signal?.addEventListener("abort", () => this.close(), { once: true });
    this.#unbind = () => machine.listeners.delete(key);
    thread.hold(() => this.close());
    nextTick(() => this.emit("listening"));
    return this;
  }

  address(): AddressInfo | string | null {
    return this.#address;
  }

  getConnections(callback: (error: null, count: number) => void): this {
    nextTick(() => callback(null, this.#sockets.size));
    return this;
  }

  close(closed?: () => void): this {
    if (closed !== undefined) this.once("close", closed);
    this.#unbind?.();
    this.#unbind = null;
    this.#handle.setActive(false);
    this.#reportIfClosed();
    return this;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return new Promise((closed) => this.close(closed));
  }

  ref(): this {
    this.#handle.setRef(true);
    return this;
  }

  unref(): this {
    this.#handle.setRef(false);
    return this;
  }

  protected newSocket(options: SocketOptions): Socket {
    return new Socket(options);
  }

  #accept(endpoint: Endpoint): void {
    const socket = this.newSocket(this.#options).attach(endpoint);
    const isFull = this.#sockets.size >= (this.maxConnections ?? Infinity);
    if (this.#unbind === null || isFull) return void socket.destroy();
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

export function createServer(first?: SocketOptions | Accept, second?: Accept): Server {
  return new Server(first, second);
}

export function connect(options: ConnectOptions): Socket;
export function connect(...args: unknown[]): Socket {
  const [options, connected] = readAddress(args);
  const socket = new Socket(options);
  if (options.timeout) socket.setTimeout(options.timeout);
  return socket.connect(options, connected);
}

export const net: object = { Socket, Server, connect, createConnection: connect, createServer };
