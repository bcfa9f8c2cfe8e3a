/** The state of one client's session. `session.ts` drives it by the client's messages. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { PgConfig } from "../../../engine/config/node-config.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import type { Caller } from "../../../engine/service/permissions.ts";
import { PgError } from "../errors.ts";
import type { Jobs } from "../offload/jobs.ts";
import type { Shared } from "../server/shared.ts";
import type { Origin, SessionFacts } from "../sql/statement.ts";
import type { Who } from "../system-catalogs/messages.ts";
import type { Connection } from "../wire/connection.ts";
import { AdvisoryLocks } from "./advisory-locks.ts";
import { checkNotification, Listening } from "./channels.ts";
import { Interrupt } from "./interrupt.ts";
import { Pipeline } from "./pipeline.ts";
import { Named, type Portal, type Prepared } from "./portal.ts";
import { Settings } from "./settings.ts";
import { Transaction } from "./transaction.ts";
import { assert } from "../../../../core/base/assert.ts";
import { SessionMigrationLock } from "./session-migration-lock.ts";
import type { ClaimSession } from "../../../engine/service/migration-lock/claim.ts";

/** Open portals are limited because each holds rows, and perhaps a reader's snapshot. */
const maxOpenPortals = 16;

export class SessionState implements SessionFacts {
  readonly connection: Connection;
  readonly caller: Caller;
  readonly shared: Shared;
  readonly user: string;
  /** The database name that the client gave. Any name is accepted, because a node has only one database. */
  readonly database: string;
  readonly processId: number;
  readonly settings: Settings;
  readonly transaction: Transaction;
  readonly pipeline: Pipeline;
  readonly listening: Listening;
  readonly statements: Named<Prepared>;
  readonly portals: Named<Portal>;
  /** The portals that may have unread rows. */
  readonly reading = new Set<Portal>();
  readonly interrupt = new Interrupt();
  readonly currentValues = new Map<string, number | string>();
  statementMs: number | undefined;
  readonly #isListenerReadOnly: boolean;
  readonly #hideCatalog: boolean;

  constructor(
    connection: Connection,
    caller: Caller,
    parameters: ReadonlyMap<string, string>,
    { readonly, hideCatalog = true }: PgConfig,
    shared: Shared,
  ) {
    this.connection = connection;
    this.caller = caller;
    this.shared = shared;
    this.user = parameters.get("user") ?? "";
    this.database = parameters.get("database") || this.user;
    this.processId = shared.newProcessId();
    this.#isListenerReadOnly = readonly;
    this.#hideCatalog = hideCatalog;
    this.settings = new Settings(this.user, readonly, () => this.mayMigrate);
    connection.out.encoding = () => this.settings.encoding;
    const { service, channels } = shared;
    assert(service.migrationLock !== undefined, "sessions run in the node's main process");
    this.transaction = new Transaction(
      service,
      caller,
      this.settings,
      (isCommitted) => this.#endPortals(isCommitted),
      this.holder("notifications and savepoints"),
      new AdvisoryLocks(
        shared.advisoryLocks,
        new SessionMigrationLock(
          service.migrationLock,
          this.#asClaimant(),
          () => this.#isDeclared,
          shared.lastLook,
        ),
        {
          cluster: () => (this.settings.locksCluster ? service.locks : undefined),
          warn: (message) => this.warn("01000", message),
          terminate: (why) => this.#terminate(`terminating connection because ${why}`),
        },
      ),
    );
    this.pipeline = new Pipeline(this);
    this.listening = new Listening(channels, connection, service, caller);
    this.statements = new Named(this.holder("prepared statements"));
    this.portals = new Named(this.holder("portals"));
  }

  /** Whether the client has declared that it migrates, and may. */
  get #isDeclared(): boolean {
    return this.settings.get("patina.migration") === "on";
  }

  get mayMigrate(): boolean {
    const { permissions } = this.shared.service;
    return !this.#isListenerReadOnly && permissions.principalOf(this.caller).admin;
  }

  #asClaimant(): ClaimSession {
    return {
      id: this.processId,
      describe: () => {
        const application = this.settings.get("application_name");
        const user = `user ${this.user.replace(/[^ -~]/g, "?").slice(0, 63)}`;
        return application ? `${user}, application ${application}` : user;
      },
      idleLimitMs: () => this.settings.milliseconds("patina.idle_in_migration_timeout"),
      suspend: () => this.transaction.advisory.suspend(),
      resume: (timeoutMs, signal) => this.transaction.advisory.resume(timeoutMs, signal),
      terminate: () => this.#terminate("terminating connection due to administrator command"),
    };
  }

  #terminate(message: string): void {
    this.connection.close(new PgError("57P01", message));
    this.interrupt.raise("administrator command");
  }

  get transactionMs(): number {
    return this.transaction.startedMs;
  }

  /** The session as the system catalogs must show it. */
  get who(): Who {
    const { user, database, processId } = this;
    const principal = this.shared.service.permissions.principalOf(this.caller);
    const session = { processId, now: new Date(this.transactionMs), settings: this.settings.all() };
    const { draft } = this.transaction;
    return {
      user,
      database,
      principal,
      session,
      hideCatalog: this.#hideCatalog,
      ...(draft && { schema: draft.statements }),
    };
  }

  /** The schema as the session sees it, including the uncommitted changes of its transaction. */
  get schema(): Origin["schema"] {
    return this.transaction.draft ?? this.shared.service.node.schema();
  }

  get timeoutMs(): number | null {
    return this.settings.milliseconds("statement_timeout");
  }

  setting(name: string): string | null {
    return this.settings.get(name.toLowerCase());
  }

  set(name: string, value: string | null, local: boolean): string {
    return this.transaction.set(name.toLowerCase(), value, local);
  }

  notify(channel: string, payload: string): void {
    const { service, channels } = this.shared;
    checkNotification({ channel, payload });
    if (this.#isListenerReadOnly) this.checkWritable("NOTIFY");
    // Those who listen to a table trust its channel as they trust its rows.
    const { admin, write } = service.permissions.principalOf(this.caller);
    const isTable = service.node
      .schema()
      .tables.some((name) => foldCase(name) === foldCase(channel));
    if (isTable && !admin && !holds(write, channel))
      throw new PgError("42501", `permission denied for table ${channel}`, { table: channel });
    // The action keeps only its key, so that the payload is held once.
    const key = [channel, payload].join("\0");
    const send = (): void =>
      channels.notify(this.processId, { channel, payload: key.slice(channel.length + 1) });
    this.transaction.atCommit(send, key);
  }

  /** Runs work of the current statement in the offload process. @throws PgError */
  offload<Name extends keyof Jobs>(
    name: Name,
    ...args: Parameters<Jobs[Name]>
  ): Promise<ReturnType<Jobs[Name]>> {
    const signal = this.interrupt.signal(this.timeoutMs);
    if (this.connection.isClosed) this.interrupt.raise("a lost connection");
    this.shared.counts.pg_offloads_total++;
    return this.shared.offload.run(name, args, signal);
  }

  /** @throws PgError */
  checkWritable(command: string): void {
    if (this.#isListenerReadOnly || this.transaction.isReadOnly) {
      const fields = this.#isListenerReadOnly ? { hint: "This listener has readonly = true." } : {};
      throw new PgError("25006", `cannot execute ${command} in a read-only transaction`, fields);
    }
    // As an ordinary write, a migration of rows could run once on each node.
    if (this.settings.isDeclaredInVain)
      throw new PgError("42501", `permission denied to execute ${command} in a migration`, {
        hint: "Connect with an admin token. If this session does not migrate, use another user name than migrate, or SET patina.migration = off.",
      });
  }

  warn(code: string, message: string): void {
    if (this.settings.get("client_min_messages") !== "error")
      this.connection.out.report("WARNING", new PgError(code, message));
  }

  notice(code: string, message: string): void {
    if (!/warning|error/.test(this.settings.get("client_min_messages") ?? ""))
      this.connection.out.report("NOTICE", new PgError(code, message));
  }

  /** Commits, with the statements that still wait. If that fails, the transaction is rolled back. */
  async commit(): Promise<void> {
    try {
      await this.pipeline.settle(true);
    } catch (error) {
      // Convert the error with the uncommitted schema (the draft), since only that has the names of the new constraints.
      const { draft } = this.transaction;
      this.transaction.rollback();
      throw draft === null ? error : this.shared.errorOf(error, draft);
    }
    await this.transaction.commit();
  }

  /** Counts a portal that has unread rows. @throws PgError, and closes it, if there are too many */
  keepOpen(portal: Portal): void {
    if (this.reading.add(portal).size <= maxOpenPortals) return;
    for (const other of this.reading) if (!other.isOpen) this.reading.delete(other);
    if (this.reading.size <= maxOpenPortals) return;
    const why = new PgError("54000", `too many open portals: the limit is ${maxOpenPortals}`);
    portal.controller.abort(why);
    portal.close();
    throw why;
  }

  closePortalsAfter(number: number): void {
    for (const portal of this.reading) if (portal.number > number) portal.close();
    this.portals.remove((portal) => portal.number > number);
  }

  /** At the end of a transaction, which only cursors WITH HOLD outlive. */
  #endPortals(isCommitted: boolean): void {
    this.portals.remove((portal) => {
      if (isCommitted && portal.lifetime === "unless rolled back") portal.lifetime = "session";
      return portal.lifetime !== "session";
    });
    for (const portal of this.reading) {
      if (portal.lifetime === "session") continue;
      portal.close();
      this.reading.delete(portal);
    }
  }

  closePortals(): void {
    for (const portal of this.reading) portal.close();
    if (this.reading.size > 0) this.reading.clear();
    this.portals.clear();
  }

  /** @returns a function that sets how many bytes `what` takes, and throws a PgError beyond the limits. */
  holder(what: string): (bytes: number) => void {
    const { budget, maxBytes } = this.shared;
    const hold = budget.share();
    return (bytes) => {
      if (bytes <= maxBytes) return hold(bytes);
      throw new PgError("54000", `size of ${what} exceeds the limit of ${maxBytes} bytes`, {
        hint: "Send less at a time, or raise api.body_limit_bytes.",
      });
    };
  }
}
