/** Sends requests to the API of one or more nodes, with failover. A probe (`GET /livez`) tells a slow request from a hung node. */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import { baseUrlOf, nameOf, urlOf } from "./address.ts";
import { linesOf, type Request, type Stream, textOf } from "./exchange.ts";
import {
  brokenOff,
  errorOf,
  isCutShort,
  isGatewayError,
  notOfNode,
  PatinaError,
  parseResponse,
} from "./patina-error.ts";
import { SharedStreams } from "./shared-streams.ts";
import { singleSocketAnswer, type SocketAnswer, socketAnswer } from "./socket-answer.ts";
import { openTransport, type SentRequest, type Transport } from "./transport.ts";
import { type Patience, watched } from "./watchdog.ts";

export { PatinaError } from "./patina-error.ts";

export interface ConnectionOptions {
  /**
   * "host:port", optionally with http:// or https:// and a path. A port alone means this machine; in a page, a path
   * alone means the page's server. Given several nodes, the client uses the first, and fails over to the next if it
   * does not answer.
   */
  readonly address: string | readonly string[];
  /**
   * The API token, or a function that returns the present one. The function is called before each request, so a
   * rotated token takes effect without a new client, and live queries reconnect with it when the old one ends.
   */
  readonly token?: string | (() => string | undefined);
  /**
   * PEM certificates of the authorities to trust for the node's certificate. Default: the runtime's own. Not supported
   * in browsers.
   */
  readonly ca?: string | readonly string[];
  /**
   * Called before each request, for further headers. If it throws, the request is not sent. A browser's WebSockets
   * cannot carry them.
   */
  readonly headers?: () => Readonly<Record<string, string>>;
  /** A `fetch` to use instead of the built-in transport. */
  readonly fetch?: typeof fetch;
  /**
   * Seconds after which a node that answers neither a request nor a probe counts as unreachable: from 1 to 3600, or 0
   * to wait forever. Default: 10.
   */
  readonly stallTimeout?: number;
}

type Send = (url: URL, request: SentRequest) => Promise<SocketAnswer>;

const usualStallSeconds = 10;
/** A live query's first run may wait 30 s for a reader, and take 15 s. */
const firstRunMs = 45_000;
/** The slowest upload rate that timeouts allow for, in characters per ms, and the longest that a node waits for an upload. */
const upload = { slowest: 10, longestMs: 300_000 };
/** With this many requests in flight, a browser may delay a probe until one of them ends. */
const crowd = 5;

export class Connection {
  /** Whether this runs in a browser, which allows few connections and does not say why one failed. */
  readonly isPage: boolean;
  readonly #nodes: readonly [URL, ...URL[]];
  readonly #token: ConnectionOptions["token"];
  readonly #headers: ConnectionOptions["headers"];
  readonly #transport: Transport;
  readonly #hasSockets: boolean;
  readonly #stallMs: number;
  /** When each node last answered, by `performance.now()`. A node whose last request failed has no entry. */
  readonly #heardMs = new Map<URL, number>();
  readonly #probes = new Map<URL, Promise<string | null>>();
  readonly #withoutLivez = new Set<URL>();
  readonly #shared = new Map<URL, SharedStreams>();
  readonly #closing = new Set<() => void>();
  /** The number of requests that are waiting for a response. */
  #awaited = 0;
  #socketProbe: Promise<unknown> | null = null;
  #current = 0;
  #closed = false;

  constructor(options: ConnectionOptions) {
    const { address, token, headers, ca, fetch, stallTimeout = usualStallSeconds } = options;
    const [first, ...others] = (typeof address === "string" ? [address] : address).map(baseUrlOf);
    if (first === undefined) throw new PatinaError("bad_parameter", "no address was given", 0);
    if (stallTimeout !== 0 && !(stallTimeout >= 1 && stallTimeout <= 3600)) {
      throw new PatinaError(
        "bad_parameter",
        "stallTimeout must be from 1 to 3600 seconds, or 0",
        0,
      );
    }
    this.#nodes = [first, ...others];
    this.#token = token;
    this.#headers = headers;
    this.#stallMs = stallTimeout * 1000;
    this.#transport = openTransport({ ca, fetch });
    this.isPage = (globalThis as { location?: unknown }).location !== undefined;
    // A WebSocket would bypass a custom `fetch` and custom certificate authorities.
    this.#hasSockets = this.isPage && fetch === undefined && ca === undefined;
  }

  /** The query parameter that asks a stream for heartbeats. */
  get heartbeat(): string {
    return `heartbeat=${this.#stallMs / 1000 || usualStallSeconds}`;
  }

  /** A stream with heartbeats is considered dead after this much silence. */
  get silenceMs(): number {
    return 2.5 * this.#stallMs;
  }

  /** Whether a stream that has lost its token may get another by reconnecting. */
  get canRenewToken(): boolean {
    return typeof this.#token === "function";
  }

  get count(): number {
    return this.#nodes.length;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** The node that requests currently go to. */
  get node(): URL {
    return this.#nodes[this.#current] ?? this.#nodes[0];
  }

  /** Fails over to the next node, unless another request has already moved on from `node`. */
  leave(node: URL): void {
    if (this.node === node) this.#current = (this.#current + 1) % this.#nodes.length;
  }

  /** How long ago the node answered its last request; infinite if it did not. */
  silentMs(node: URL): number {
    return performance.now() - (this.#heardMs.get(node) ?? -Infinity);
  }

  /** Whether the last probe got 404: no node is at this address, or a proxy passes only some routes to it. */
  lacksLivez(node: URL): boolean {
    return this.#withoutLivez.has(node);
  }

  /** Checks that the node answers. @returns its actor, if it reports one. @throws PatinaError */
  probe(node: URL): Promise<string | null> {
    const ask = async (): Promise<string | null> => {
      const request = { method: "GET", path: "/livez", node } as const;
      const answer = await this.#answer(
        request,
        (...sent) => this.#transport.send(...sent),
        this.#prompt,
      );
      const text = await textOf(answer);
      if (answer.status >= 500) throw errorOf(answer.status, text, nameOf(node));
      if (answer.status === 404) this.#withoutLivez.add(node);
      else this.#withoutLivez.delete(node);
      return answer.header("x-patina-actor") || null;
    };
    return getOrAdd(this.#probes, node, () => ask().finally(() => this.#probes.delete(node)));
  }

  /** Returns the response, whatever its status. @throws PatinaError if there is no response. */
  async send(request: Request): Promise<Stream> {
    return await this.#answer(request, (...sent) => this.#transport.send(...sent));
  }

  /** @throws PatinaError on an error response. */
  async open(request: Request): Promise<Stream> {
    const { node = this.node } = request;
    return await throwIfError(await this.send(request), node);
  }

  /** Reads the whole response. @param read parses it. @throws PatinaError on an error response. */
  async json<T>(request: Request, read: (text: string) => T = JSON.parse): Promise<T> {
    const { node = this.node } = request;
    const text = await textOf(await this.open(request));
    try {
      return parseResponse(() => read(text), nameOf(node));
    } catch (error) {
      throw isCutShort(text) ? brokenOff("the response is incomplete") : error;
    }
  }

  /** Yields the whole lines of a response as they arrive, often several at once. @throws PatinaError */
  async *lines(request: Request): AsyncGenerator<string> {
    for await (const { lines } of linesOf(await this.open(request))) yield lines.join("\n");
  }

  /**
   * Opens a live query or the updates of a table. The request's signal must be aborted when the stream is not needed
   * any more.
   * @throws PatinaError on an error response; Reopen.
   */
  async follow({ node = this.node, ...rest }: Request): Promise<Stream> {
    const request = { ...rest, node, limitMs: firstRunMs };
    if (this.isPage && !this.#shared.has(node))
      this.#shared.set(node, new SharedStreams(this, node));
    const shared = await this.#shared.get(node)?.open(request);
    if (shared != null) return shared;
    const send: Send = async (...sent) =>
      (this.#hasSockets ? await singleSocketAnswer(...sent) : null) ??
      (await this.#transport.send(...sent));
    return await throwIfError(await this.#answer(request, send), node);
  }

  /** @returns null if no WebSocket can be opened. */
  async socket(request: Request): Promise<Stream | null> {
    if (!this.#hasSockets) return null;
    const send: Send = async (...sent) =>
      (await socketAnswer(...sent)) ?? Promise.reject(brokenOff("no WebSocket"));
    // If a proxy ignores WebSockets, that is no reason to fail over to another node.
    return await this.#answer(request, send, this.#prompt, false).catch(() => null);
  }

  /** The timeouts for requests that a node answers immediately. */
  get #prompt(): Patience {
    return { stallMs: this.#stallMs, limitMs: this.#stallMs, probe: null };
  }

  #patienceOf({ node = this.node, limitMs = Infinity, body = "" }: Request): Patience {
    const uploadMs = Math.min(body.length / upload.slowest, upload.longestMs);
    const probe = (): Promise<unknown> =>
      this.#hasSockets && this.#awaited >= crowd ? this.#probeBySocket(node) : this.probe(node);
    return { stallMs: this.#stallMs, limitMs: limitMs + uploadMs + this.#stallMs, probe };
  }

  /** Probes the node with a WebSocket. Even a refusal shows that the node is not hung. */
  #probeBySocket(node: URL): Promise<unknown> {
    const ask = async (): Promise<null> => {
      const stop = new AbortController();
      const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(Math.ceil(this.#stallMs))]);
      await socketAnswer(urlOf(node, "/v1/streams"), {
        method: "GET",
        headers: this.#headersOf({}),
        signal,
      });
      stop.abort();
      return null;
    };
    return (this.#socketProbe ??= ask().finally(() => (this.#socketProbe = null)));
  }

  #headersOf({ body, headers }: Pick<Request, "body" | "headers">): Record<string, string> {
    const token: unknown = typeof this.#token === "function" ? this.#token() : this.#token;
    if (token instanceof Promise)
      throw new PatinaError("bad_parameter", "token must return the token, not a promise", 0);
    return {
      ...this.#headers?.(),
      ...(token === undefined ? {} : { authorization: `Bearer ${token as string}` }),
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...headers,
    };
  }

  /** Sends a request, and watches every wait for its response. @param leaves whether a stall causes a failover. */
  async #answer(
    request: Request,
    send: Send,
    first = this.#patienceOf(request),
    leaves = true,
  ): Promise<Stream> {
    const { node = this.node, method, path, body, signal } = request;
    const stop = new AbortController();
    let patience = first;
    const stalled = (): PatinaError => {
      const error = new PatinaError("unreachable", `${nameOf(node)} has stopped answering`, 0, {
        hint: "the node or the network is stalled, or a proxy is buffering the response",
        mayHaveRun: true,
      });
      if (leaves) this.leave(node);
      stop.abort(error);
      return error;
    };
    const wait = async <T>(waiting: Promise<T>): Promise<T> => {
      this.#awaited++;
      try {
        return await watched(waiting, patience, stalled);
      } catch (error) {
        this.#heardMs.delete(node);
        throw error;
      } finally {
        this.#awaited--;
      }
    };
    const sendWith = (headers: Record<string, string>): Promise<SocketAnswer> =>
      wait(
        send(urlOf(node, path), {
          method,
          headers,
          ...(body === undefined ? {} : { body }),
          signal: signal === undefined ? stop.signal : AbortSignal.any([signal, stop.signal]),
        }),
      );
    const sent = this.#headersOf(request);
    let answer = await sendWith(sent);
    // The token may have been rotated while the request was under way. A request that gets 401 has had no effect.
    const renewed = answer.status === 401 && this.canRenewToken ? this.#headersOf(request) : sent;
    if (renewed["authorization"] !== sent["authorization"]) {
      await wait(textOf(answer));
      answer = await sendWith(renewed);
    }
    if (isGatewayError(answer.status)) this.#heardMs.delete(node);
    else this.#heardMs.set(node, performance.now());
    return {
      ...answer,
      hasMarks: answer.header("x-patina-marks") !== null,
      expectHeartbeats: (areSent) => {
        patience = areSent
          ? { ...patience, limitMs: this.silenceMs, probe: null }
          : { ...patience, limitMs: Infinity };
        leaves = true;
      },
      async *parts() {
        const parts = answer.parts();
        try {
          for (
            let part = await wait(parts.next());
            part.done !== true;
            part = await wait(parts.next())
          )
            yield part.value;
        } finally {
          // After a stall, a read may still be pending.
          if (!stop.signal.aborted) await parts.return();
        }
      },
    };
  }

  /** @param stop called when this connection is closed. @returns a function that unregisters `stop`. */
  whenClosed(stop: () => void): () => void {
    this.#closing.add(stop);
    return () => void this.#closing.delete(stop);
  }

  close(): void {
    this.#closed = true;
    this.#transport.close();
    for (const stop of this.#closing) stop();
  }
}

async function throwIfError(answer: Stream, node: URL): Promise<Stream> {
  if (answer.status >= 300) throw errorOf(answer.status, await textOf(answer), nameOf(node));
  if (/^text\/html\b/i.test(answer.header("content-type") ?? "")) {
    // Frees the connection.
    await textOf(answer);
    throw notOfNode(answer.status, "the response is a web page", nameOf(node));
  }
  return answer;
}
