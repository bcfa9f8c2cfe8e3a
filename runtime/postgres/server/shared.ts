/** What the PostgreSQL listeners of one node share, so that NOTIFY, cancel requests and limits span them. */
import { randomInt } from "node:crypto";
import type { FrontContext } from "../../front/front-end.ts";
import type { ClientService } from "../../service/client-service.ts";
import { PgCatalog } from "../catalog/catalog.ts";
import { type PgError, toPgError } from "../errors.ts";
import { Offload } from "../offload/offload.ts";
import { Channels } from "../session/channels.ts";
import { Translator } from "../sql/translator.ts";
import { InputBudget } from "../wire/connection.ts";
import { LoginLimit } from "./passwords.ts";

export type PostgresContext = Pick<FrontContext, "service" | "config" | "log">;

const ofNode = new WeakMap<ClientService, Shared>();

export class Shared {
  readonly service: ClientService;
  readonly translator: Translator;
  readonly catalog: PgCatalog;
  readonly budget: InputBudget;
  /** The limit on a message, a pipeline and the data of a COPY. */
  readonly maxBytes: number;
  /** The limit on what they become: translated, converted, and with a copy of a parameter for each use. */
  readonly maxExpandedBytes: number;
  readonly offload: Offload;
  readonly logins = new LoginLimit();
  readonly channels = new Channels();
  /** By process ID. */
  readonly sessions = new Map<number, { cancel(secret: number): void }>();
  readonly #log: PostgresContext["log"];
  #listeners = 0;

  private constructor({ service, config, log }: PostgresContext, translator: Translator) {
    this.service = service;
    this.translator = translator;
    const folder = `${config.db.path}-pg-catalog`;
    this.catalog = new PgCatalog({ schema: () => service.node.schema(), folder });
    this.budget = new InputBudget(config.api.heldBytes);
    this.maxBytes = config.api.bodyLimitBytes;
    this.maxExpandedBytes = Math.max(config.api.heldBytes, 2 * this.maxBytes);
    this.offload = new Offload(this.maxExpandedBytes);
    this.#log = log;
  }

  /** Each call must be followed by one `leave`. A node starts its listeners one after the other. */
  static async join(context: PostgresContext): Promise<Shared> {
    const { service } = context;
    const shared =
      ofNode.get(service) ??
      new Shared(context, await Translator.load(() => service.node.schema()));
    ofNode.set(service, shared);
    shared.#listeners++;
    return shared;
  }

  leave(): void {
    if (--this.#listeners > 0) return;
    ofNode.delete(this.service);
    void this.catalog.close();
    void this.offload.process.close();
  }

  newProcessId(): number {
    const id = randomInt(1, 2 ** 31);
    return this.sessions.has(id) ? this.newProcessId() : id;
  }

  /** The error for the client. One that is a bug in Patina is logged too. */
  errorOf(error: unknown): PgError {
    const reported = toPgError(error, this.service.node.schema().statements);
    if (reported.code === "XX000")
      this.#log.error({ err: error }, "a PostgreSQL client's request failed");
    return reported;
  }
}
