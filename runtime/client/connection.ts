/** Sends requests to the API of one node, or of several with failover between them. */
import { type Answer, openTransport, type Transport } from "./transport.ts";
import { errorOf, PatinaError, withOutcome } from "./patina-error.ts";

export { PatinaError } from "./patina-error.ts";

export interface ConnectionOptions {
  /**
   * "host:port", optionally with http:// or https://. A port alone means this machine. Given several nodes, the client
   * uses the first, and fails over to the next if it does not answer.
   */
  readonly address: string | readonly string[];
  readonly token?: string;
  /**
   * PEM certificates of the authorities to trust for the node's certificate. Default: the runtime's own. Not supported
   * in browsers.
   */
  readonly ca?: string | readonly string[];
  /** A `fetch` to use instead of the built-in transport. */
  readonly fetch?: typeof fetch;
}

export interface Request {
  readonly method: "GET" | "POST";
  /** Includes the query string. */
  readonly path: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** Default: the current node. */
  readonly node?: URL;
}

export class Connection {
  readonly #nodes: readonly [URL, ...URL[]];
  readonly #token: string | undefined;
  readonly #transport: Transport;
  /** Nodes that answered their last request. */
  readonly #answering = new Set<URL>();
  readonly #closing = new Set<() => void>();
  #current = 0;
  #closed = false;

  constructor({ address, token, ca, fetch }: ConnectionOptions) {
    const [first, ...others] = (typeof address === "string" ? [address] : address).map(baseUrlOf);
    if (first === undefined) throw new PatinaError("bad_parameter", "no address is given", 0);
    this.#nodes = [first, ...others];
    this.#token = token;
    this.#transport = openTransport({ ca, fetch });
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

  /**
   * Probes a node that may be down, before a request that must not run twice: a failed request often does not reveal
   * whether it reached the node.
   * @throws PatinaError if the node does not answer.
   */
  async greet(node: URL): Promise<void> {
    if (this.count === 1 || this.#answering.has(node)) return;
    try {
      await textOf(await this.send({ method: "GET", path: "/livez", node }));
    } catch (error) {
      throw error instanceof PatinaError ? withOutcome(error, false) : error;
    }
  }

  /** Returns the response, whatever its status. @throws PatinaError if there is no response. */
  async send(request: Request): Promise<Answer> {
    return await this.#answer(request, (url, sent) => this.#transport.send(url, sent));
  }

  async #answer(
    { node = this.node, method, path, body, headers, signal }: Request,
    send: Transport["send"],
  ): Promise<Answer> {
    this.#answering.delete(node);
    const answer = await send(new URL(path, node), {
      method,
      headers: {
        ...(this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }),
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...headers,
      },
      ...(body === undefined ? {} : { body }),
      ...(signal === undefined ? {} : { signal }),
    });
    this.#answering.add(node);
    return answer;
  }

  /** Returns the whole response body as text. @throws PatinaError on an error response. */
  async text(request: Request): Promise<string> {
    const answer = await this.send(request);
    const text = await textOf(answer);
    if (answer.status >= 400) throw errorOf(answer.status, text);
    return text;
  }

  /** Opens a response that streams until the caller stops reading. @throws PatinaError on an error response. */
  async follow(request: Request): Promise<Answer> {
    return await throwIfError(
      await this.#answer(request, (url, sent) => this.#transport.follow(url, sent)),
    );
  }

  /** Yields the lines of a response as they arrive. @throws PatinaError */
  async *lines(request: Request): AsyncGenerator<string> {
    for await (const { lines } of linesOf(await throwIfError(await this.send(request))))
      yield* lines;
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

async function throwIfError(answer: Answer): Promise<Answer> {
  if (answer.status >= 400) throw errorOf(answer.status, await textOf(answer));
  return answer;
}

async function textOf(answer: Answer): Promise<string> {
  let text = "";
  for await (const part of answer.parts()) text += part;
  return text;
}

export interface Arrived {
  readonly lines: readonly string[];
  /** Whether an incomplete line follows these lines. */
  readonly isAmid: boolean;
}

/** Yields the lines of a response in the batches they arrive in. @throws PatinaError if the stream breaks. */
export async function* linesOf(answer: Answer): AsyncGenerator<Arrived> {
  let held = "";
  for await (const part of answer.parts()) {
    const lines = (held + part).split("\n");
    held = lines.pop() ?? "";
    if (lines.length > 0) yield { lines, isAmid: held !== "" };
  }
  if (held !== "") yield { lines: [held], isAmid: false };
}

function baseUrlOf(address: string): URL {
  const place = /^:?\d{1,5}$/.test(address) ? `127.0.0.1:${address.replace(":", "")}` : address;
  const url = URL.parse(/^https?:\/\//i.test(place) ? place : `http://${place}`);
  // URL parses the host 8081 as 0.0.31.145, which nobody means.
  const isNumber = /^\d+(?:\.\d+){3}$/.test(url?.hostname ?? "");
  if (url === null || url.host === "" || (isNumber && !place.includes(url.hostname))) {
    throw new PatinaError("bad_parameter", `${address} is no address such as 127.0.0.1:8080`, 0);
  }
  return url;
}
