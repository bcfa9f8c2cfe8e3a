/**
 * Parses the statements in a request body. A body of megabytes takes seconds to parse, so long bodies go to a worker
 * thread, which returns the statements in batches.
 */
import { Worker } from "node:worker_threads";
import { type Statement, ServiceError } from "../../service/node-service.ts";
import type { ApiRequest } from "../exchange.ts";
import { bodyOf, utf8Text } from "../routes/request-options.ts";
import type { BodyRead, BodyToRead } from "./statement-messages.ts";
import { parseStatement, parseStatements } from "./statement-text.ts";

/** Bodies up to this size are parsed on this thread, within a few milliseconds. */
const maxNearBytes = 262_144;
const idleMs = 60_000;

interface Pending {
  readonly statements: Statement[];
  readonly done: (statements: Statement[]) => void;
  readonly fail: (error: ServiceError) => void;
}

export class StatementReader {
  #worker: Worker | null = null;
  #lastId = 0;
  readonly #pending = new Map<number, Pending>();
  #idle: NodeJS.Timeout | null = null;

  /** @throws ServiceError, JsonSyntaxError, JsonShapeError */
  async one(request: ApiRequest): Promise<Statement> {
    const body = bodyOf(request);
    if (body.length <= maxNearBytes) return parseStatement(utf8Text(body));
    const [statement] = await this.#parseInWorker(body, false);
    return statement as Statement;
  }

  /** @throws ServiceError, JsonSyntaxError, JsonShapeError */
  async list(request: ApiRequest): Promise<readonly Statement[]> {
    const body = bodyOf(request);
    return body.length <= maxNearBytes
      ? await parseStatements(utf8Text(body))
      : await this.#parseInWorker(body, true);
  }

  /** Stops an idle worker to free memory. It is restarted when needed. */
  endIdle(): void {
    if (this.#pending.size === 0) this.close();
  }

  close(): void {
    if (this.#idle !== null) clearTimeout(this.#idle);
    const worker = this.#worker;
    this.#worker = null;
    void worker?.terminate();
    this.#failAll(new ServiceError("shutting_down", "the node is being stopped"));
  }

  #parseInWorker(body: Buffer, list: boolean): Promise<Statement[]> {
    const id = ++this.#lastId;
    const worker = (this.#worker ??= this.#start());
    if (this.#idle !== null) clearTimeout(this.#idle);
    return new Promise((done, fail) => {
      this.#pending.set(id, { statements: [], done, fail });
      worker.postMessage({ id, body, list } satisfies BodyToRead);
    });
  }

  #start(): Worker {
    const worker = new Worker(new URL("./statement-worker.ts", import.meta.url));
    worker.unref();
    worker.on("message", (answer: BodyRead) => this.#onMessage(answer));
    worker.on("error", () => {
      if (this.#worker === worker) this.#worker = null;
      // A body of small values takes many times its own size in memory once parsed.
      const hint = "send less at once";
      this.#failAll(new ServiceError("body_too_large", "the body takes too much memory", { hint }));
    });
    return worker;
  }

  #onMessage(answer: BodyRead): void {
    const pending = this.#pending.get(answer.id);
    if (pending === undefined) return;
    if (answer.type === "some") {
      for (const statement of answer.statements) pending.statements.push(statement);
      return;
    }
    this.#pending.delete(answer.id);
    if (answer.type === "done") pending.done(pending.statements);
    else pending.fail(new ServiceError(answer.error.code, answer.error.message, answer.error));
    if (this.#pending.size > 0) return;
    this.#idle = setTimeout(() => this.close(), idleMs);
    this.#idle.unref();
  }

  #failAll(error: ServiceError): void {
    for (const { fail } of this.#pending.values()) fail(error);
    this.#pending.clear();
  }
}
