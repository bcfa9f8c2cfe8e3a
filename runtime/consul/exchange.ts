/** One request and its response: the token, the body, and the metrics. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { FrontContext } from "../front/front-end.ts";
import type { Principal } from "../rights/authenticator.ts";
import { ServiceError } from "../service/node-service.ts";
import { errorReply, Refusal, type Reply, textReply } from "./reply.ts";

export type Shared = Pick<FrontContext, "service" | "metrics" | "log">;

const refusals = new Map([
  ["unauthorized", "unauthorized"],
  ["forbidden", "right"],
  ["overloaded", "overloaded"],
]);

export class Exchange {
  readonly #shared: Shared;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly path: string;
  readonly parameters: URLSearchParams;
  /** For the metrics; never a text that the client chose. */
  endpoint = "consul";
  #sinceMs = performance.now();

  constructor(shared: Shared, request: IncomingMessage, response: ServerResponse) {
    this.#shared = shared;
    this.#request = request;
    this.#response = response;
    const { url = "" } = request;
    const mark = url.indexOf("?");
    this.path = mark < 0 ? url : url.slice(0, mark);
    this.parameters = new URLSearchParams(mark < 0 ? "" : url.slice(mark));
  }

  /** Who the caller is, by the tokens that are valid now. @throws ServiceError */
  principal(): Principal {
    const { authorization = "", "x-consul-token": header } = this.#request.headers;
    const token =
      this.parameters.get("token") ||
      (header as string | undefined) ||
      /^bearer +(\S+)/i.exec(authorization)?.[1];
    const principal = this.#shared.service.tokens.authenticate(token ?? null);
    if (principal !== null) return principal;
    // Consul's clients recognise these beginnings.
    const why = token
      ? "ACL not found: the token is unknown or was revoked"
      : "Permission denied: a token is needed";
    throw new ServiceError("unauthorized", why, {
      hint: "send one from patina token create as X-Consul-Token",
    });
  }

  /** @param tooLarge is thrown if it has more bytes. The rest is then read and dropped. */
  body(maxBytes: number, tooLarge: () => Error): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      const take = (chunk: Buffer): void => {
        bytes += chunk.length;
        if (bytes <= maxBytes) return void chunks.push(chunk);
        this.#request.off("data", take);
        reject(tooLarge());
      };
      this.#request
        .on("data", take)
        .once("end", () => resolve(Buffer.concat(chunks)))
        .once("error", () => reject(new Refusal(400, "the body is incomplete")));
    });
  }

  /** Also called after the response was sent. */
  onAbandoned(listener: () => void): void {
    // A pipelined request has no socket for its response yet, and so only the request is closed.
    this.#request.once("close", listener);
    this.#response.once("close", listener);
  }

  /** The time that a request was held does not count as its duration. */
  restartClock(): void {
    this.#sinceMs = performance.now();
  }

  send({ status, headers, body }: Reply): void {
    this.#response.writeHead(status, headers).end(body);
    const seconds = (performance.now() - this.#sinceMs) / 1000;
    this.#shared.metrics.answered(this.endpoint, status, seconds);
  }

  fail(error: unknown): void {
    const { metrics, log } = this.#shared;
    const why = error instanceof ServiceError ? refusals.get(error.code) : undefined;
    if (why !== undefined) metrics.refused(why);
    const reply = errorReply(error);
    if (reply === null) log.error({ err: error, endpoint: this.endpoint }, "a request failed");
    this.send(reply ?? textReply("unexpected error; see the node's log", 500));
  }
}
