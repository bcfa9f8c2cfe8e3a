/**
 * Answers queries of PostgreSQL's system catalogs with a real PostgreSQL (PGlite) that has the node's schema and no rows.
 * Its process is large, so it runs only while it is needed.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { programFolder } from "../../../base/program-folder.ts";
import type { Calls } from "../../../base/process/rpc.ts";
import { operator } from "../../../engine/rights/authenticator.ts";
import type { SchemaInfo } from "../../../engine/service/node-service.ts";
import { PgError } from "../errors.ts";
import { JobProcess } from "../job-process.ts";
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
export const imageName = "empty-0.6.4-2.tar.gz";
/** The package comes with the empty database (packaging/build.mjs), which a small node lacks the memory to create. */
const packagedImage = join(programFolder, "pg-catalog", imageName);

export interface CatalogOptions {
  readonly schema: () => Pick<SchemaInfo, "statements">;
  /** Where the empty database is kept between runs, unless the package has it. */
  readonly folder: string;
  /** The longest time that one query may take. */
  readonly queryMs?: number;
  readonly idleMs?: number;
}

/** The identity used for catalog queries that come from no client. */
export const noClient: Who = {
  user: "patina",
  database: "patina",
  principal: operator,
  session: { processId: 0, now: new Date(0), settings: {} },
};

const startMs = 120_000;

export class PgCatalog {
  readonly #options: CatalogOptions;
  readonly #process: JobProcess<CatalogCalls>;
  /** The schema that the process has. */
  #statements: readonly string[] = [];

  constructor(options: CatalogOptions) {
    this.#options = options;
    this.#process = new JobProcess({
      script: new URL("../catalog-main.ts", import.meta.url),
      name: "the catalog's process",
      jobs: "catalog queries",
      idleMs: options.idleMs ?? 60_000,
    });
  }

  /** Null while no process runs. */
  get pid(): number | null {
    return this.#process.pid;
  }

  describe(sql: string, parameterOids: readonly number[], who: Who): Promise<CatalogAnswer> {
    return this.#process.enqueue(() => this.#ask({ sql, parameterOids }, who));
  }

  execute(request: CatalogRequest, who: Who, signal?: AbortSignal): Promise<CatalogAnswer> {
    return this.#process.enqueue(() => this.#ask(request, who, signal), signal);
  }

  close(): Promise<void> {
    return this.#process.close();
  }

  async #ask(
    question: CatalogQuestion,
    { schema, ...who }: Who,
    signal?: AbortSignal,
  ): Promise<CatalogAnswer> {
    await this.#open(schema ?? this.#options.schema().statements);
    const answer = await this.#process.call(
      "a catalog query",
      this.#options.queryMs ?? 10_000,
      (calls) => calls.call("ask", question, who),
      signal,
    );
    if (!("code" in answer)) return answer;
    // After these, its memory may be exhausted or damaged.
    if (/^(?:53|54|XX)/.test(answer.code)) this.#process.stop();
    throw new PgError(answer.code, answer.message, answer.fields);
  }

  /** Makes sure that a process with this schema runs. */
  async #open(statements: readonly string[]): Promise<void> {
    if (this.pid !== null && isDeepStrictEqual(this.#statements, statements)) return;
    const own = join(this.#options.folder, imageName);
    const image = existsSync(packagedImage) ? packagedImage : own;
    const start = (step: (calls: Calls<CatalogCalls>) => Promise<string | null>) =>
      this.#process.call("a start of the catalog", startMs, step);
    let why: string | null = null;
    if (!existsSync(image)) {
      why = await start((calls) => calls.call("create", image));
      // Creating the database takes three times the memory, which only the end of the process gives back.
      this.#process.stop();
    }
    if (why === null) {
      why = await start((calls) => calls.call("open", image, statements));
      this.#statements = statements;
      if (why === null) return;
      rmSync(own, { force: true });
    }
    this.#process.stop();
    const hint = `try again; the node must be able to write to ${this.#options.folder}`;
    throw new PgError("58030", `could not start the catalog: ${why}`, { hint });
  }
}
