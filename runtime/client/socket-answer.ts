/**
 * Streams a response over a WebSocket. Over HTTP/1.1, a browser opens at most six connections to a server, across all
 * pages: a seventh live query, and every write, would wait forever. WebSockets do not count toward that limit.
 */
import { JsonText } from "./wire/json-text.ts";
import { Mailbox } from "./mailbox.ts";
import { parseResponse } from "./patina-error.ts";
import type { Answer, SentRequest } from "./transport.ts";

/** Servers reject longer URLs. */
const longestUrl = 8000;

export interface SocketAnswer extends Answer {
  /** Sends a message to the node. Present only if the response comes over a WebSocket. */
  readonly send?: (message: string) => void;
}

/**
 * @param between what follows each message in the body.
 * @returns null if no WebSocket can be opened. Browsers do not say why, but a retry with `fetch` does.
 */
export async function socketAnswer(
  url: URL,
  { signal, headers }: SentRequest,
  between = "",
): Promise<SocketAnswer | null> {
  signal?.throwIfAborted();
  const token = headers["authorization"]?.replace(/^Bearer /, "");
  let socket: WebSocket;
  try {
    const protocols = ["patina", ...(token === undefined ? [] : [token])];
    socket = new WebSocket(url.href.replace(/^http/, "ws"), protocols);
  } catch {
    // The token has characters that a protocol name cannot have, or the page may not open WebSockets.
    return null;
  }
  const mailbox = new Mailbox();
  const isOpen = await new Promise<boolean>((resolve) => {
    const close = (): void => {
      signal?.removeEventListener("abort", close);
      mailbox.end(signal?.aborted === true ? signal.reason : null);
      resolve(false);
      socket.close();
    };
    socket.addEventListener("open", () => resolve(true));
    socket.addEventListener("message", ({ data }) => mailbox.add(`${data}${between}`));
    socket.addEventListener("close", close);
    signal?.addEventListener("abort", close);
  });
  signal?.throwIfAborted();
  if (!isOpen) return null;
  return {
    status: 200,
    header: () => null,
    parts: () => mailbox.parts(() => socket.close()),
    send: (message) => socket.send(message),
  };
}

/** For nodes without `/v1/streams`: a WebSocket for one stream. @returns null if none can be opened. */
export async function singleSocketAnswer(url: URL, request: SentRequest): Promise<Answer | null> {
  const address = withStatement(url, request.body);
  const answer =
    address.href.length > longestUrl ? null : await socketAnswer(address, request, "\n");
  if (answer === null) return null;
  const parts = answer.parts();
  const { done, value: text } = await parts.next();
  if (done === true) return null;
  const end = text.indexOf("\n");
  const { subscription = null } = parseResponse(
    () => JSON.parse(text.slice(0, end)) as { readonly subscription?: string },
  );
  return {
    status: 200,
    header: (name) => (name === "corro-query-id" ? subscription : null),
    async *parts() {
      yield text.slice(end + 1);
      yield* parts;
    },
  };
}

/** The statement goes in the query string, because a WebSocket has no body. */
function withStatement(url: URL, body: string | undefined): URL {
  const address = new URL(url);
  if (body !== undefined) {
    const json = new JsonText(body);
    const hasParameters = json.takes("[");
    address.searchParams.set("query", json.string());
    if (hasParameters) {
      json.expect(",");
      address.searchParams.set("params", json.skip());
    }
  }
  return address;
}
