/** One request to the Consul API and its response: authenticates the token, reads the body, and records the metrics. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { type Backlogs, discard } from "../common/client-memory.ts";
import type { FrontContext } from "../common/front-end.ts";
import type { Principal } from "../../engine/rights/authenticator.ts";
import { ServiceError } from "../../engine/service/node-service.ts";
import { errorReply, Refusal, type Reply, textReply } from "./reply.ts";

export type Shared = Pick<FrontContext, "service" | "metrics" | "log">;

const refusals = new Map([
  ["unauthorized", "unauthorized"],
  ["forbidden", "right"],
  ["overloaded", "overloaded"],
]);

/** Ends a request that needs no answer. */
export const abandoned = new Error("the client has disconnected");

export class Exchange {
  readonly #shared: Shared;
  readonly #backlogs: Backlogs;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly path: string;
  readonly parameters: URLSearchParams;
  /** For the metrics; never a text that the client chose. */
  endpoint = "consul";
  #sinceMs = performance.now();

  constructor(
    shared: Shared,
    backlogs: Backlogs,
    request: IncomingMessage,
    response: ServerResponse,
  ) {
    this.#shared = shared;
    this.#backlogs = backlogs;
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
      ? "ACL not found: the token is unknown, has expired or was revoked"
      : "Permission denied: a token is needed";
    throw new ServiceError("unauthorized", why, {
      hint: "send one from patina token create as X-Consul-Token",
    });
  }

  /** @param admit throws if the body may not have this many bytes. The rest is then read and dropped. */
  body(admit: (bytes: number) => void): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      const take = (chunk: Buffer): void => {
        try {
          admit((bytes += chunk.length));
          chunks.push(chunk);
        } catch (error) {
          discard(this.#request.off("data", take));
          chunks.length = 0;
          reject(error as Error);
        }
      };
      this.#request
        .on("data", take)
        .once("end", () => resolve(Buffer.concat(chunks.splice(0))))
        .once("error", () => reject(new Refusal(400, "the body is incomplete")));
    });
  }

  /** Calls `listener` when the client disconnects, and also after the response has been sent. */
  onAbandoned(listener: () => void): void {
    if (this.#response.destroyed) listener();
    else this.#response.once("close", listener);
  }

  /** The time that a request was held does not count as its duration. */
  restartClock(): void {
    this.#sinceMs = performance.now();
  }

  send({ status, headers, body }: Reply): void {
    this.#backlogs.end(this.#response.writeHead(status, headers), body);
    const seconds = (performance.now() - this.#sinceMs) / 1000;
    this.#shared.metrics.answered(this.endpoint, status, seconds);
  }

  fail(error: unknown): void {
    if (error === abandoned) return;
    const { metrics, log } = this.#shared;
    const why = error instanceof ServiceError ? refusals.get(error.code) : undefined;
    if (why !== undefined) metrics.refused(why);
    const reply = errorReply(error);
    if (reply === null) log.error({ err: error, endpoint: this.endpoint }, "a request failed");
    this.send(reply ?? textReply("unexpected error; see the node's log", 500));
  }
}
