/** `node:http` and `node:https` for a user's simulated program: Node.js's own classes, over simulated sockets. */
import type { RequestOptions, ServerResponse } from "node:http";
import { Duplex } from "node:stream";
import { urlToHttpOptions } from "node:url";
import { splitCallback } from "../builtins/dgram.ts";
import { Agent } from "../builtins/http.ts";
import { real as realMembers } from "../builtins/modules.ts";
import { Server as Listener, type Socket } from "../builtins/net.ts";
import { nextTick } from "../kernel/turns.ts";
import { type Call, callable, defineLazy, type Members, refusedFunction } from "./surface.ts";

const real = process.getBuiltinModule("node:http");

export const httpsRemedy = "simulated hosts do not encrypt, so use http: or a plain connection";

/** Node.js's server parses and answers. What it inherits from `net.Server` is left to a simulated one. */
class Server extends real.Server {
  readonly #listener = new Listener({ allowHalfOpen: true });
  readonly #sockets = new Set<Socket>();

  constructor(...args: []) {
    super(...args);
    // Node.js's own listener for this event starts the check for slow requests, which has a real timer.
    this.removeAllListeners("listening");
    Object.defineProperty(this, "listening", { get: () => this.#listener.listening });
    for (const event of ["listening", "connection", "error", "close"])
      this.#listener.on(event, (...values: unknown[]) => this.emit(event, ...values));
    this.on("connection", (socket: Socket) => {
      this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
    });
  }

  override listen(...args: unknown[]): this {
    const [where, listening] = splitCallback(args);
    if (listening !== undefined) this.once("listening", listening);
    this.#listener.maxConnections = this.maxConnections;
    this.#listener.listen(...where);
    return this;
  }

  override close(closed?: (error?: Error) => void): this {
    const error = this.listening ? undefined : new Error("Server is not running.");
    if (error !== undefined) Object.assign(error, { code: "ERR_SERVER_NOT_RUNNING" });
    if (closed !== undefined) this.once("close", () => closed(error));
    this.closeIdleConnections();
    this.#listener.close();
    return this;
  }

  override closeAllConnections(): void {
    for (const socket of this.#sockets) if (Reflect.get(socket, "parser")) socket.destroy();
  }

  override closeIdleConnections(): void {
    for (const socket of this.#sockets) {
      // An upgraded connection has no parser.
      const { parser, _httpMessage: response } = socket as Members;
      if (parser && socket.bytesRead > 0 && (response?.finished ?? true)) socket.destroy();
    }
  }

  override address(): ReturnType<Listener["address"]> {
    return this.#listener.address();
  }

  override getConnections(callback: (error: null, count: number) => void): this {
    nextTick(() => callback(null, this.#sockets.size));
    return this;
  }

  override ref(): this {
    this.#listener.ref();
    return this;
  }

  override unref(): this {
    this.#listener.unref();
    return this;
  }
}

/** Takes the place of `OutgoingMessage.prototype._storeHeader`, which would add the real date. */
export function storingHeaderWith(now: () => Date): Call {
  const store = Reflect.get(real.OutgoingMessage.prototype, "_storeHeader") as Call;
  return function (this: ServerResponse, firstLine: string, headers: object | null) {
    const names = Array.isArray(headers) ? headers.flat() : Object.keys(headers ?? {});
    const isAdded = this.sendDate && !names.some((name) => /^date$/i.test(String(name)));
    this.sendDate = false;
    store.call(this, isAdded ? `${firstLine}Date: ${now().toUTCString()}\r\n` : firstLine, headers);
  };
}

function optionsOf([first, second]: readonly unknown[]): RequestOptions {
  const isUrl = typeof first === "string" || first instanceof URL;
  return {
    ...(isUrl ? urlToHttpOptions(new URL(first)) : (first as object)),
    ...(second as object),
  };
}

/** @param globals the globals of the simulated process */
export function httpModule(globals: Members): Members {
  class ClientRequest extends real.ClientRequest {
    constructor(...args: unknown[]) {
      const [given, callback] = splitCallback(args);
      super({ _defaultAgent: http["globalAgent"], ...optionsOf(given) }, callback);
    }
  }
  const http: Members = {
    ...realMembers(
      "http",
      "IncomingMessage METHODS OutgoingMessage STATUS_CODES ServerResponse",
      "validateHeaderName validateHeaderValue",
    ),
    Agent: callable(Agent),
    ClientRequest,
    Server: callable(Server),
    createServer: (...args: []) => new Server(...args),
    globalAgent: new Agent({ keepAlive: true, scheduling: "lifo", timeout: 5000 }),
    request: (...args: unknown[]) => new ClientRequest(...args),
    get: (...args: unknown[]) => new ClientRequest(...args).end(),
  };
  for (const name of ["WebSocket", "CloseEvent", "MessageEvent"])
    defineLazy(http, name, () => globals[name]);
  return http;
}

/** HTTPS is not simulated, but an agent can be created, because many clients make one that they never use. */
export function httpsModule(): Members {
  class SecureAgent extends real.Agent {
    readonly protocol = "https:";
    override readonly createConnection = refusedFunction("HTTPS", httpsRemedy);
  }
  return { Agent: callable(SecureAgent), globalAgent: new SecureAgent() };
}

/** Can be constructed, but throws when used. The package `got` makes one as it loads, only to find an internal class. */
export class TLSSocket extends Duplex {
  readonly _handle: object = { _parentWrap: { constructor: refusedFunction("TLS", httpsRemedy) } };
  readonly connect: Call = refusedFunction("tls.TLSSocket", httpsRemedy);
  override readonly _read: Call = this.connect;
  override readonly _write: Call = this.connect;
}
