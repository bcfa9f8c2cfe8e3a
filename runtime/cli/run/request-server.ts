/** The HTTP interface of a node that runs a module's protocol. `http-link.ts` is its client. */
import { hash, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { exactJson, parseExact, readableJson } from "../../../sim/scenario/json-values.ts";
import { createServer, type ServerResponse } from "../../base/process/node-http.ts";
import type { HostPort } from "../../engine/transport/address.ts";
import type { Order, Report } from "../../lab/real/reports.ts";

const maxBodyBytes = 1024 * 1024;
const maxRequests = 256;
const timeoutMs = 30_000;

interface ServerOptions {
  readonly n: number;
  readonly token: string | null;
  /** Whether requests must look like a workload's. A handler that throws on another would stop the node. */
  readonly needsOp: boolean;
}

export class RequestServer {
  readonly #options: ServerOptions;
  readonly #order: (order: Order) => void;
  readonly #server = createServer((request, response) => this.#handle(request, response));
  readonly #waiting = new Map<number, ServerResponse>();
  #requests = 0;
  #state: unknown = null;

  constructor(options: ServerOptions, order: (order: Order) => void) {
    this.#options = options;
    this.#order = order;
    this.#server.maxConnections = 4 * maxRequests;
  }

  async listen({ host, port }: HostPort): Promise<void> {
    await once(this.#server.listen(port, host), "listening");
  }

  take(report: Report): void {
    if (report.type === "state") this.#state = report.state;
    if (report.type !== "reply") return;
    const [response, { reply }] = [this.#waiting.get(report.id), report];
    if (response === undefined) return;
    if (typeof reply === "string") answer(response, 200, reply);
    else answer(response, reply.code === "refused" ? 503 : 500, JSON.stringify(reply));
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  #handle(request: IncomingMessage, response: ServerResponse): void {
    const { n, token, needsOp } = this.#options;
    const { method, url, headers } = request;
    const fail = (status: number, error: string, code = "refused"): void =>
      answer(response, status, JSON.stringify({ ok: false, code, error }));
    const digest = (value = ""): Buffer => hash("sha256", value, "buffer");
    if (
      token !== null &&
      !timingSafeEqual(digest(headers.authorization), digest(`Bearer ${token}`))
    )
      return fail(401, "send the node's PATINA_TOKEN as a bearer token");
    if (headers.origin !== undefined) return fail(403, "requests from web pages are refused");
    if (method === "GET" && url === "/state")
      return answer(response, 200, readableJson({ n, state: this.#state }));
    if (method !== "POST" || url !== "/request")
      return fail(404, "use POST /request or GET /state");
    if (!(Number(headers["content-length"]) <= maxBodyBytes))
      return fail(413, `a request needs a Content-Length of at most ${maxBodyBytes}`);
    if (this.#waiting.size >= maxRequests) return fail(503, "too many requests are waiting");
    const id = ++this.#requests;
    const timer = setTimeout(() => {
      this.#waiting.delete(id);
      fail(504, `no reply in ${timeoutMs} ms`, "timeout");
    }, timeoutMs).unref();
    this.#waiting.set(id, response);
    response.on("close", () => {
      clearTimeout(timer);
      this.#waiting.delete(id);
    });
    text(request)
      .then((body) => {
        const value = parseExact(body);
        if (needsOp && typeof value?.op !== "string")
          throw new Error('it must be an object with an "op"');
        const client = decodeURIComponent(String(headers["patina-client"] ?? "")) || undefined;
        this.#order({ type: "request", id, client, data: exactJson(value, ""), readOnly: false });
      })
      .catch((error: unknown) => fail(400, `invalid request: ${(error as Error).message}`));
  }
}

/** Only the first answer counts: a protocol may reply twice. */
function answer(response: ServerResponse, status: number, json: string): void {
  if (!response.headersSent)
    response.writeHead(status, { "content-type": "application/json" }).end(`${json}\n`);
}
