/**
 * Streams a response over a WebSocket. Over HTTP/1.1, a browser opens at most six connections to a server, across all
 * pages: a seventh live query, and every write, would wait forever. WebSockets do not count toward that limit.
 */
import { JsonText } from "../http/json-text.ts";
import type { Answer, SentRequest } from "./transport.ts";

/** Servers reject longer URLs. */
const longestUrl = 8000;

/** Whether an HTTP stream from this URL would use up one of a browser's few connections. */
export function needsSocket(url: URL): boolean {
  return url.protocol === "http:" && "location" in globalThis && "WebSocket" in globalThis;
}

/** @returns null if no WebSocket can be opened. Browsers do not say why, but a retry with `fetch` does. */
export async function socketAnswer(url: URL, request: SentRequest): Promise<Answer | null> {
  const { signal, headers, body } = request;
  const address = addressOf(url, body);
  if (address.length > longestUrl) return null;
  signal?.throwIfAborted();
  const token = headers["authorization"]?.replace(/^Bearer /, "");
  const protocols = ["patina", ...(token === undefined ? [] : [token])];
  const messages = new Messages(new WebSocket(address, protocols), signal);
  const first = await messages.next();
  signal?.throwIfAborted();
  if (first === null) return null;
  const [head = "", ...more] = first;
  const { subscription } = JSON.parse(head) as { readonly subscription?: string };
  return {
    status: 200,
    header: (name) => (name === "corro-query-id" ? (subscription ?? null) : null),
    async *parts() {
      try {
        let part: readonly string[] | null = more;
        for (; part !== null; part = await messages.next()) {
          if (part.length > 0) yield `${part.join("\n")}\n`;
        }
        signal?.throwIfAborted();
      } finally {
        messages.close();
      }
    },
  };
}

class Messages {
  readonly #socket: WebSocket;
  readonly #signal: AbortSignal | undefined;
  readonly #close = (): void => this.close();
  #waiting: string[] = [];
  #isOver = false;
  #wake: () => void = () => {};

  constructor(socket: WebSocket, signal: AbortSignal | undefined) {
    this.#socket = socket;
    this.#signal = signal;
    socket.addEventListener("message", ({ data }) => {
      this.#waiting.push(data as string);
      this.#wake();
    });
    socket.addEventListener("close", this.#close);
    signal?.addEventListener("abort", this.#close);
  }

  /** Returns all messages received since the last call, or null once no more will come. */
  async next(): Promise<readonly string[] | null> {
    while (this.#waiting.length === 0) {
      if (this.#isOver) return null;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const messages = this.#waiting;
    this.#waiting = [];
    return messages;
  }

  close(): void {
    this.#isOver = true;
    this.#signal?.removeEventListener("abort", this.#close);
    this.#socket.close();
    this.#wake();
  }
}

/** The WebSocket URL for a request. The statement goes in the query string, because a WebSocket has no body. */
function addressOf(url: URL, body: string | undefined): string {
  const address = new URL(url);
  address.protocol = "ws:";
  if (body !== undefined) {
    const json = new JsonText(body);
    const hasParameters = json.takes("[");
    address.searchParams.set("query", json.string());
    if (hasParameters) {
      json.expect(",");
      address.searchParams.set("params", json.skip());
    }
  }
  return address.href;
}
