/**
 * Answers queries of PostgreSQL's system catalogs with a real PostgreSQL (PGlite) that has the node's schema and no rows.
 * Its process is large, so it runs only while it is needed.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { callChild, type CalledChild } from "../../process/child.ts";
import type { SchemaInfo } from "../../service/node-service.ts";
import { PgError } from "../errors.ts";
import type {
  CatalogAnswer,
  CatalogCalls,
  CatalogQuestion,
  CatalogRequest,
  Who,
} from "./messages.ts";

export type { CatalogAnswer, CatalogField, CatalogRequest, Who } from "./messages.ts";

/** PGlite's `server_version`. Clients choose their catalog queries by it. */
export const catalogVersion = "19.0";
/** Changes with the version of PGlite, and with what `create` puts into the database. */
export const imageName = "empty-0.6.4-1.tar.gz";
/** The package comes with the empty database (packaging/build.mjs), which a small node lacks the memory to create. */
const packagedImage = join(import.meta.dirname, "../../pg-catalog", imageName);

export interface CatalogOptions {
  readonly schema: () => Pick<SchemaInfo, "statements" | "version">;
  /** Where the empty database is kept between runs, unless the package has it. */
  readonly folder: string;
  /** The longest time that one query may take. */
  readonly queryMs?: number;
  readonly idleMs?: number;
}

const maxWaiting = 256;
const startMs = 120_000;

export class PgCatalog {
  readonly #options: CatalogOptions;
  #process: CalledChild<CatalogCalls> | null = null;
  /** The version of the schema that the process has. */
  #version: number | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: CatalogOptions) {
    this.#options = options;
  }

  /** Null while no process runs. */
  get pid(): number | null {
    return this.#process?.child.pid ?? null;
  }

  describe(sql: string, parameterOids: readonly number[], who: Who): Promise<CatalogAnswer> {
    return this.#enqueue({ sql, parameterOids }, who);
  }

  execute(request: CatalogRequest, who: Who, signal?: AbortSignal): Promise<CatalogAnswer> {
    return this.#enqueue(request, who, signal);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stop(shuttingDown());
    await this.#queue;
  }

  #enqueue(question: CatalogQuestion, who: Who, signal?: AbortSignal): Promise<CatalogAnswer> {
    if (this.#waiting >= maxWaiting) {
      const hint = "try again in a moment";
      return Promise.reject(new PgError("53000", "too many catalog queries are waiting", { hint }));
    }
    this.#waiting++;
    const answer = this.#queue.then(() => this.#ask(question, who, signal));
    this.#queue = answer
      .catch(() => {})
      .then(() => {
        this.#waiting--;
        this.#stopAfter(this.#options.idleMs ?? 60_000, "the catalog is idle");
      });
    // A client that cancels does not wait for the queries before its own.
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(cancelled(signal));
      signal?.addEventListener("abort", abort);
      void answer.then(resolve, reject).then(() => signal?.removeEventListener("abort", abort));
    });
  }

  async #ask(question: CatalogQuestion, who: Who, signal?: AbortSignal): Promise<CatalogAnswer> {
    const check = (): void => {
      if (this.#isClosed) throw shuttingDown();
      if (signal?.aborted === true) throw cancelled(signal);
    };
    check();
    const { calls } = await this.#open();
    check();
    // PGlite cannot be interrupted, so its process is ended.
    const abort = (): void => this.#stop(cancelled(signal));
    signal?.addEventListener("abort", abort);
    const { queryMs = 10_000 } = this.#options;
    this.#stopAfter(queryMs, `canceling a catalog query that took more than ${queryMs} ms`);
    try {
      const answer = await calls.call("ask", question, { user: who.user, database: who.database });
      if (!("code" in answer)) return answer;
      const error = new PgError(answer.code, answer.message, answer.fields);
      // After these, its memory may be exhausted or damaged.
      if (/^(?:53|54|XX)/.test(error.code)) this.#stop(error);
      throw error;
    } finally {
      signal?.removeEventListener("abort", abort);
    }
  }

  /** A process with the current schema. */
  async #open(): Promise<CalledChild<CatalogCalls>> {
    const { statements, version } = this.#options.schema();
    if (this.#process !== null && this.#version === version) return this.#process;
    const own = join(this.#options.folder, imageName);
    const image = existsSync(packagedImage) ? packagedImage : own;
    // Creating the database takes three times the memory, which only the end of the process gives back.
    let why = existsSync(image) ? null : await this.#start().calls.call("create", image);
    if (why === null) {
      const started = this.#start();
      why = await started.calls.call("open", image, statements);
      this.#version = version;
      if (why === null) return started;
      rmSync(own, { force: true });
    }
    const hint = `try again; the node must be able to write to ${this.#options.folder}`;
    const error = new PgError("58030", `could not start the catalog: ${why}`, { hint });
    this.#stop(error);
    throw error;
  }

  #start(): CalledChild<CatalogCalls> {
    this.#stop(shuttingDown());
    if (this.#isClosed) throw shuttingDown();
    const started = callChild<CatalogCalls>(new URL("../catalog-main.ts", import.meta.url), () => {
      if (this.#process !== started) return;
      const hint = "it may have run out of memory: try again, or raise limits.memory";
      this.#stop(new PgError("53200", "the catalog's process ended", { hint }));
    });
    this.#process = started;
    this.#stopAfter(startMs, "the catalog took too long to start");
    return started;
  }

  #stopAfter(ms: number, why: string): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#stop(new PgError("57014", why)), ms).unref();
  }

  #stop(why: Error): void {
    clearTimeout(this.#timer);
    this.#process?.child.kill();
    this.#process?.calls.failAll(why);
    this.#process = null;
  }
}

const shuttingDown = (): PgError => new PgError("57P01", "the node is shutting down");

function cancelled(signal: AbortSignal | undefined): Error {
  const reason: unknown = signal?.reason;
  const isOurs = reason instanceof Error && !(reason instanceof DOMException);
  return isOurs ? reason : new PgError("57014", "canceling statement due to user request");
}
