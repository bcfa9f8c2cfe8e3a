/** Recognizes HTTP requests that open live streams, and queues them for admission. */
import type { IncomingMessage, RequestListener } from "node:http";
import type { Socket } from "node:net";
import type { StreamAdmission } from "../../common/stream-admission.ts";

const streamPath = /^\/v1\/(?:subscriptions|updates)\b/;
/** Waiting requests are grouped by this many of their first bytes, so that similar requests share one queue. */
const comparedBytes = 1024;

export class StreamRequests {
  readonly #admission: StreamAdmission;
  /** The connections whose first request has already waited. */
  readonly #waited = new WeakSet<Socket>();

  constructor(admission: StreamAdmission) {
    this.#admission = admission;
  }

  /** Queues a new HTTP/1.1 connection before it is parsed, while it still costs little. @param head its first bytes. */
  connection(socket: Socket, head: Buffer, serve: () => void): void {
    const text = head.toString("latin1", 0, comparedBytes);
    if (!streamPath.test(text.slice(text.indexOf(" ") + 1))) {
      serve();
      return;
    }
    this.#waited.add(socket);
    this.#admission.wait(withoutConstants(text), () => {
      if (!socket.destroyed) serve();
    });
  }

  /** Wraps a handler so that stream requests are queued first, on connections of any kind. */
  before(handler: RequestListener): RequestListener {
    return (request, response) => {
      if (!streamPath.test(request.url ?? "")) return handler(request, response);
      let isClosed = false;
      // A response also emits "close" when it becomes a stream.
      response.once("close", () => {
        isClosed = true;
        this.#admission.leave(response);
      });
      const serve = (): void => {
        if (isClosed) return;
        this.#admission.enter(response, Number(request.headers["content-length"] ?? 0));
        handler(request, response);
      };
      if (this.#waited.delete(request.socket)) serve();
      else this.#admission.wait(groupOf(request), serve);
    };
  }
}

/** The body has not been read yet, so all requests of one HTTP/2 connection form one group. */
function groupOf({ url = "", headers, httpVersionMajor, socket }: IncomingMessage): string {
  const what = httpVersionMajor >= 2 ? socket.remotePort : withoutConstants(url);
  return `${socket.remoteAddress} ${headers.authorization} ${what}`;
}

/** Removes numbers, ids and quoted strings, so that requests which differ only in those fall into one group. */
function withoutConstants(text: string): string {
  return text.slice(0, comparedBytes).replace(/'[^']*'|[\da-f-]{36}|\d+/g, "");
}
