/**
 * Parses the statements in a request body. A body of megabytes takes seconds to parse, so long bodies go to a worker
 * thread, which returns the statements in batches.
 */
import type { Worker } from "node:worker_threads";
import { type Statement, ServiceError } from "../../../engine/service/node-service.ts";
import type { ApiRequest } from "../exchange.ts";
import { bodyOf, utf8Text } from "../routes/request-options.ts";
import type { ParserCalls } from "./statement-messages.ts";
import { parseStatement, parseStatements } from "./statement-text.ts";
import { Calls, type Reply } from "../../../base/process/rpc.ts";
import { HttpError, type ErrorBody, errorFromBody } from "../api-error.ts";
import { startThread } from "../../../base/process/clean-start.ts";

/** Bodies up to this size are parsed on this thread, within a few milliseconds. */
const maxNearBytes = 262_144;
const idleMs = 60_000;

export class StatementReader {
  #worker: Worker | null = null;
  readonly #calls = new Calls<ParserCalls, ErrorBody>(
    (call) => (this.#worker ??= this.#start()).postMessage(call),
    errorFromBody,
  );
  #idle: NodeJS.Timeout | null = null;

  /** @throws ApiError, JsonSyntaxError, JsonShapeError */
  async one(request: ApiRequest): Promise<Statement> {
    const body = bodyOf(request);
    if (body.length <= maxNearBytes) return parseStatement(utf8Text(body));
    const [statement] = await this.#parseInWorker(body, false);
    return statement as Statement;
  }

  /** @throws ApiError, JsonSyntaxError, JsonShapeError */
  async list(request: ApiRequest): Promise<readonly Statement[]> {
    const body = bodyOf(request);
    return body.length <= maxNearBytes
      ? await parseStatements(utf8Text(body))
      : await this.#parseInWorker(body, true);
  }

  /** Stops an idle worker to free memory. It is restarted when needed. */
  endIdle(): void {
    if (this.#calls.size === 0) this.close();
  }

  close(): void {
    if (this.#idle !== null) clearTimeout(this.#idle);
    const worker = this.#worker;
    this.#worker = null;
    void worker?.terminate();
    this.#calls.failAll(new ServiceError("shutting_down", "the node is being stopped"));
  }

  async #parseInWorker(body: Buffer, list: boolean): Promise<Statement[]> {
    try {
      const portions = await this.#calls.call("parse", body, list);
      return (await Promise.all(portions.map((id) => this.#calls.call("take", id)))).flat();
    } finally {
      if (this.#idle !== null) clearTimeout(this.#idle);
      this.#idle = setTimeout(() => this.endIdle(), idleMs).unref();
    }
  }

  #start(): Worker {
    const worker = startThread(new URL("./statement-worker.ts", import.meta.url));
    worker.unref();
    worker.on("message", (reply: Reply<ErrorBody>) => this.#calls.take(reply));
    worker.on("error", () => {
      if (this.#worker === worker) this.#worker = null;
      // A body of small values takes many times its own size in memory once parsed.
      const hint = "send smaller requests";
      this.#calls.failAll(
        new HttpError("body_too_large", "out of memory while parsing the request body", { hint }),
      );
    });
    return worker;
  }
}
