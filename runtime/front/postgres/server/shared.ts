/** What the PostgreSQL listeners of one node share, so that NOTIFY, cancel requests and limits span them. */
import { LastLook } from "../session/last-look.ts";
import { randomInt } from "node:crypto";
import { Backlogs, InputBudget } from "../../common/client-memory.ts";
import type { FrontContext } from "../../common/front-end.ts";
import type { ClientService } from "../../../engine/service/client-service.ts";
import { LockTable } from "../../../../core/locks/lock-table.ts";
import type { LockOwner } from "../../../engine/service/locks/lock-owner.ts";
import { PgCatalog } from "../system-catalogs/catalog.ts";
import { PgError, toPgError } from "../errors.ts";
import { Offload } from "../offload/offload.ts";
import { Channels } from "../session/channels.ts";
import { Translator } from "../sql/translator.ts";
import { LoginLimit } from "./passwords.ts";

export type PostgresContext = Pick<FrontContext, "service" | "config" | "log" | "metrics">;

/** The input that a client may hold without drawing on the shared memory budget: twice what a connection reads ahead. */
const freeBytes = 128 * 1024;
/** Limits the log lines about failed logins, with which anyone could otherwise fill the disk. */
const maxLoggedPerMinute = 60;

const ofNode = new WeakMap<ClientService, Shared>();

export class Shared {
  readonly service: ClientService;
  readonly translator: Translator;
  readonly catalog: PgCatalog;
  readonly budget: InputBudget;
  readonly backlogs: Backlogs;
  readonly counts = {
    pg_sessions_total: 0,
    pg_failed_logins_total: 0,
    pg_statements_total: 0,
    pg_errors_total: 0,
    pg_serialization_failures_total: 0,
    pg_offloads_total: 0,
  };
  /** The limit on a message, a pipeline and the data of a COPY. */
  readonly maxBytes: number;
  /** The limit on the same data after translation and conversion, when a parameter is copied for each use. */
  readonly maxExpandedBytes: number;
  readonly offload: Offload;
  readonly logins = new LoginLimit();
  readonly channels = new Channels();
  readonly lastLook = new LastLook();
  readonly advisoryLocks = new LockTable<LockOwner>();
  /** By process ID. */
  readonly sessions = new Map<
    number,
    { readonly isInBlock: boolean; cancel(secret: number): void }
  >();
  readonly #log: PostgresContext["log"];
  #listeners = 0;
  #logged = { minute: 0, lines: 0 };

  private constructor({ service, config, log, metrics }: PostgresContext, translator: Translator) {
    this.service = service;
    this.translator = translator;
    const folder = `${config.db.path}-pg-catalog`;
    this.catalog = new PgCatalog({ schema: () => service.node.schema(), folder });
    this.maxBytes = config.api.bodyLimitBytes;
    this.maxExpandedBytes = Math.max(config.api.heldBytes, 2 * this.maxBytes);
    this.budget = new InputBudget(config.api.heldBytes, freeBytes, () => {
      const hint = "Try again in a moment, or raise limits.memory.";
      return new PgError("53200", "the node has no memory left for more input from clients", {
        hint,
      });
    });
    this.backlogs = new Backlogs(this.maxExpandedBytes);
    this.offload = new Offload(this.maxExpandedBytes);
    this.#log = log;
    metrics.watchCounts(() => ({
      ...this.counts,
      pg_sessions: this.sessions.size,
      pg_sessions_in_transaction: [...this.sessions.values()].filter((one) => one.isInBlock).length,
    }));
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

  loginFailed(address: string, user: string, { code, message }: PgError): void {
    this.counts.pg_failed_logins_total++;
    const minute = Math.floor(performance.now() / 60_000);
    if (minute !== this.#logged.minute) this.#logged = { minute, lines: 0 };
    if (++this.#logged.lines > maxLoggedPerMinute) return;
    const fields = { address, user: user.slice(0, 63), code, why: message.slice(0, 200) };
    this.#log.warn(fields, "a PostgreSQL client failed to log in");
  }

  /** The error for the client. An error that indicates a bug in Patina is also logged. */
  errorOf(
    error: unknown,
    { statements }: { readonly statements: readonly string[] } = this.service.node.schema(),
  ): PgError {
    const reported = toPgError(error, statements);
    if (reported.code === "XX000")
      this.#log.error({ err: error }, "a PostgreSQL client's request failed");
    return reported;
  }
}
