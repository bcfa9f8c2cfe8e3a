/** The message loop of an authenticated PostgreSQL client: answers simple queries and the messages of the extended protocol. */
import { randomInt } from "node:crypto";
import { assert } from "../../../../core/base/assert.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { PgConfig } from "../../../engine/config/node-config.ts";
import { withinAllowance } from "../../common/allowance.ts";
import { gatherInput, TimeSlice, turn } from "../../../base/process/time-slice.ts";
import { afterwards, type Caller } from "../../../engine/service/permissions.ts";
import { notSupported, PgError } from "../errors.ts";
import { bytesIn } from "../offload/jobs.ts";
import type { Shared } from "../server/shared.ts";
import type { Translated } from "../sql/statement.ts";
import { decodeRow } from "../types/rows.ts";
import { plainType, types } from "../types/types.ts";
import type { Connection } from "../wire/connection.ts";
import { frontendTypes, type Message, violation } from "../wire/inbox.ts";
import { type Field, plain } from "../wire/outbox.ts";
import { bindingOf, checkBinding, checkUnchanged, resolved } from "./binding.ts";
import { caughtInsertOf, runCaughtInsert } from "./caught-insert.ts";
import { type Dialect, dialects } from "./dialects.ts";
import { execute } from "./execute.ts";
import { lacksMigrationLock, planUnderLock } from "./migrating.ts";
import { Portal, type Prepared, type Source, unbound } from "./portal.ts";
import { shownColumns } from "./settings.ts";
import { SessionState } from "./state.ts";

const statuses = { none: "I", implicit: "I", block: "T", failed: "E" } as const;
const missingTable = /^relation "(.{1,255})" does not exist$/;

export class Session {
  readonly #state: SessionState;
  readonly #dialect: Dialect;
  readonly #secret = randomInt(2 ** 31);
  /** After an error in the extended protocol, messages are skipped up to the next Sync. */
  #isSkipping = false;
  #isWaiting = false;
  #isShuttingDown = false;
  #slice = new TimeSlice();

  /** @param parameters those of the startup packet. @throws PgError */
  constructor(
    connection: Connection,
    caller: Caller,
    parameters: ReadonlyMap<string, string>,
    listener: PgConfig,
    shared: Shared,
  ) {
    this.#state = new SessionState(connection, caller, parameters, listener, shared);
    this.#dialect = dialects[listener.dialect];
    for (const { code, message } of this.#state.settings.start(parameters))
      this.#state.warn(code, message);
  }

  /** Serves the client until the connection closes. Never rejects. */
  async run(): Promise<void> {
    const state = this.#state;
    const { connection, shared, processId } = state;
    const right = shared.service.hold(state.caller, "token");
    right.signal.addEventListener("abort", () =>
      connection.close(shared.errorOf(right.signal.reason)),
    );
    connection.closed = () => {
      // As in PostgreSQL, a client need not wait for its commit.
      if (!state.pipeline.isCommitting) state.interrupt.raise("a lost connection");
    };
    shared.sessions.set(processId, this);
    shared.counts.pg_sessions_total++;
    try {
      shared.service.permissions.access(state.caller, "token");
      connection.out.backendKey(processId, this.#secret);
      this.#ready();
      await turn();
      for (;;) {
        const message = connection.take(frontendTypes, shared.maxBytes) ?? (await this.#wait());
        if (message === null || message.type === "X") break;
        const answering = this.#answer(message);
        if (answering !== undefined) await answering;
        if (connection.isFull || this.#slice.isOver) await this.#yield();
      }
      connection.close();
    } catch (error) {
      connection.close(shared.errorOf(error));
    } finally {
      shared.sessions.delete(processId);
      right.release();
      state.pipeline.clear();
      state.transaction.rollback();
      state.transaction.advisory.unlockAll();
      state.transaction.advisory.migrationLock.closed();
      state.closePortals();
      state.statements.clear();
      state.listening.stop(null);
    }
  }

  get isInBlock(): boolean {
    return this.#state.transaction.isBlock;
  }

  cancel(secret: number): void {
    if (secret === this.#secret) this.#state.interrupt.raise("user request");
  }

  /** Closes the connection as soon as the client has its answers. */
  shutDown(): void {
    this.#isShuttingDown = true;
    const why = new PgError("57P01", "terminating connection because the node is shutting down");
    if (this.#isWaiting) this.#state.connection.close(why);
  }

  async #wait(): Promise<Message | null> {
    const { connection, transaction, settings, shared } = this.#state;
    const [name, code] =
      transaction.state === "none"
        ? ["idle_session_timeout", "57P05"]
        : ["idle_in_transaction_session_timeout", "25P03"];
    const idleMs = settings.milliseconds(name);
    const expire = (): void =>
      connection.close(new PgError(code, `terminating connection due to ${name}`));
    const timer = idleMs === null ? undefined : setTimeout(expire, idleMs).unref();
    this.#isWaiting = true;
    if (this.#isShuttingDown) this.shutDown();
    try {
      return await connection.next(frontendTypes, shared.maxBytes);
    } finally {
      clearTimeout(timer);
      this.#isWaiting = false;
      await gatherInput();
      await turn();
      this.#slice = new TimeSlice();
    }
  }

  /** Lets the client read, and other clients run. */
  async #yield(): Promise<void> {
    const { connection } = this.#state;
    if (connection.isFull) await connection.drain();
    // A session that is about to wait for its client yields anyway.
    if (this.#slice.isOver && connection.unread > 0) await this.#slice.next();
  }

  /** Synchronous where it can be: a small query takes four messages, and promises would be a third of their cost. */
  #answer(message: Message): void | Promise<void> {
    const { type } = message;
    // The data of a COPY that has failed is still on its way.
    if ((this.#isSkipping && type !== "S") || "dcf".includes(type)) return;
    this.#state.listening.isIdle = false;
    message.encoding = this.#state.settings.encoding;
    const done = (): void => {
      this.#state.interrupt.clear();
      if (type === "S" || type === "Q" || type === "F") this.#ready();
    };
    const failed = (thrown: unknown): Promise<void> => this.#fail(thrown).then(done);
    try {
      this.#state.pipeline.count(message.length);
      const running = this.#handle(message);
      return running === undefined ? done() : running.then(done, failed);
    } catch (thrown) {
      return failed(thrown);
    }
  }

  /** Runs the waiting statements, and commits an implicit transaction. Called at a Sync and at the end of a Query. */
  #finish(): void | Promise<void> {
    const { transaction, pipeline } = this.#state;
    if (transaction.isBlock) return pipeline.settle(false);
    return pipeline.isEmpty && !transaction.hasStatements
      ? transaction.commit()
      : this.#state.commit();
  }

  async #fail(thrown: unknown): Promise<void> {
    const { pipeline, transaction, connection, shared, reading, interrupt } = this.#state;
    const cause = interrupt.causeOf(thrown);
    this.#isSkipping = true;
    // Earlier statements are answered first. If one of them fails, the client never got as far as this error.
    const first = await pipeline.settle(false).then(
      () => cause,
      (earlier: unknown) => earlier,
    );
    for (const portal of reading) if (portal.controller.signal.aborted) portal.close();
    const error = shared.errorOf(first, this.#state.schema);
    const missing = missingTable.exec(error.message)?.[1];
    if (missing !== undefined) transaction.advisory.migrationLock.missed(foldCase(missing));
    transaction.fail();
    shared.counts.pg_errors_total++;
    if (error.code === "40001") shared.counts.pg_serialization_failures_total++;
    if (error.fields.severity === "FATAL") connection.close(error);
    else connection.out.report("ERROR", error);
  }

  #ready(): void {
    const { connection, settings, transaction, listening, pipeline } = this.#state;
    // A Query stops between two statements if its client is gone.
    if (connection.isClosed) return;
    assert(pipeline.isEmpty, "every message is answered before ReadyForQuery");
    assert(transaction.state !== "implicit", "an implicit transaction ends before ReadyForQuery");
    this.#isSkipping = false;
    settings.report((name, value) => connection.out.parameterStatus(name, value));
    listening.isIdle = transaction.state === "none";
    connection.out.ready(statuses[transaction.state]);
  }

  #handle(message: Message): void | Promise<void> {
    switch (message.type) {
      case "Q":
        return this.#query(message);
      case "P":
        return this.#parse(message);
      case "B":
        return this.#bind(message);
      case "D":
        return this.#describe(message);
      case "E":
        return this.#execute(message);
      case "C":
        return this.#close(message);
      case "H":
        return this.#state.pipeline.settle(false).then(() => this.#state.connection.flush());
      case "F":
        throw notSupported("function calls are not supported", "Use SELECT.");
      default:
        message.end();
        return this.#finish();
    }
  }

  async #query(message: Message): Promise<void> {
    const state = this.#state;
    const { connection, pipeline } = state;
    const text = message.string();
    message.end();
    state.statements.set("", null);
    const unnamed = state.portals.get("");
    if (unnamed !== undefined) pipeline.reply(() => unnamed.close(), state.portals.set("", null));
    const insert = state.transaction.state === "block" ? caughtInsertOf(text) : null;
    if (insert !== null) return runCaughtInsert(state, insert);
    const sources = await this.#dialect(state, text);
    for (const source of sources.length === 0 ? [null] : sources) {
      const plan = await this.#plan(source, []);
      const prepared = await this.#prepare(source, [], plan);
      if (prepared.parameterOids.length > 0) throw new PgError("42P02", "there is no parameter $1");
      if (prepared.fields !== null)
        pipeline.reply(() => connection.out.rowDescription(prepared.fields, []));
      await execute(state, new Portal(prepared, plan, unbound, []), 0);
      state.interrupt.clear();
      if (connection.isClosed) return;
      if (connection.isFull) await connection.drain();
      if (sources.length > 1 && this.#slice.isOver) await this.#slice.next();
    }
    await this.#finish();
  }

  /** Translates a statement by the current schema. */
  #plan(source: Source | null, oids: readonly number[]): Translated | null | Promise<Translated> {
    const { transaction } = this.#state;
    this.#state.statementMs = transaction.state === "none" ? undefined : Date.now();
    transaction.enter();
    if (source === null) return null;
    if (transaction.state === "failed") return planAfterFailure(source, oids);
    return lacksMigrationLock(this.#state)
      ? planUnderLock(this.#state, source, oids)
      : source(oids);
  }

  async #prepare(
    source: Source | null,
    declaredOids: readonly number[],
    plan: Translated | null,
  ): Promise<Prepared> {
    if (plan?.kind !== "catalog") {
      const parameterOids =
        plan?.kind === "query" ? plan.parameters.map(({ oid }) => oid) : declaredOids;
      return { source, declaredOids, parameterOids, fields: fieldsOf(plan, this.#state) };
    }
    const { shared, who } = this.#state;
    const { parameters, fields } = await shared.catalog.describe(plan.text, declaredOids, who);
    const described = fields.map((field) => ({ name: field.name, type: field }));
    return { source, declaredOids, parameterOids: parameters, fields: described };
  }

  async #parse(message: Message): Promise<void> {
    const { statements, pipeline, connection } = this.#state;
    const [name, text] = [message.string(), message.string()];
    const oids = message.list(() => message.int32());
    message.end();
    if (name !== "" && statements.get(name) !== undefined)
      throw new PgError("42P05", `prepared statement "${name}" already exists`);
    // A client that goes on after a failed Parse must not run the statement before it.
    const restore = statements.set(name, null);
    const [source = null, second] = await this.#dialect(this.#state, text);
    if (second !== undefined)
      throw new PgError("42601", "cannot insert multiple commands into a prepared statement");
    const prepared = await this.#prepare(source, oids, await this.#plan(source, oids));
    statements.set(name, prepared, message.length);
    pipeline.reply(() => connection.out.plain(plain.parseComplete), restore);
  }

  #bind(message: Message): void | Promise<void> {
    const { portals, pipeline, connection } = this.#state;
    const [name, statement] = [message.string(), message.string()];
    const given = bindingOf(message);
    let prepared = this.#statement(statement);
    const replaced = portals.get(name);
    if (name !== "" && replaced !== undefined)
      throw new PgError("42P03", `portal "${name}" already exists`);
    return afterwards(this.#plan(prepared.source, prepared.declaredOids), (plan) => {
      // Another cursor may have the name by now.
      if (plan?.kind === "fetch") prepared = { ...prepared, fields: fieldsOf(plan, this.#state) };
      checkBinding(given, prepared, statement);
      const binding = resolved(given, prepared, this.#state);
      if (plan?.kind === "query") checkUnchanged(prepared, plan);
      const parameters = plan?.kind === "query" ? plan.parameters : [];
      const { values: sent, valueFormats } = binding;
      const decoded = withinAllowance(
        (allowance) => decodeRow(parameters, sent, valueFormats, allowance),
        () => this.#state.offload("decode", parameters.map(plainType), sent, valueFormats),
      );
      return afterwards(decoded, (values) => {
        // Only jsonb's numbers grow by more than this.
        const growth = Math.max(0, bytesIn(values) - 4 * message.length);
        pipeline.count(growth);
        const undo = portals.set(
          name,
          new Portal(prepared, plan, binding, values),
          message.length + growth,
        );
        pipeline.reply(() => {
          replaced?.close();
          connection.out.plain(plain.bindComplete);
        }, undo);
      });
    });
  }

  #describe(message: Message): void {
    const { pipeline, connection } = this.#state;
    const { out } = connection;
    const { isPortal, name } = targetOf(message);
    const portal = isPortal ? this.#portal(name) : null;
    const { parameterOids, fields } = portal?.prepared ?? this.#statement(name);
    if (fields !== null && this.#state.transaction.state === "failed") throw aborted();
    if (portal !== null)
      return pipeline.reply(() => out.rowDescription(fields, portal.binding.resultFormats));
    pipeline.reply(() => {
      out.parameterDescription(parameterOids);
      out.rowDescription(fields, []);
    });
  }

  #execute(message: Message): Promise<void> {
    const { transaction } = this.#state;
    const [name, maxRows] = [message.string(), message.int32()];
    message.end();
    const portal = this.#portal(name);
    if (transaction.state === "failed" && portal.plan !== null && !endsFailure(portal.plan))
      throw aborted();
    return execute(this.#state, portal, maxRows);
  }

  #close(message: Message): void {
    const { portals, statements, pipeline, connection } = this.#state;
    const { isPortal, name } = targetOf(message);
    const portal = isPortal ? portals.get(name) : undefined;
    const undo = (isPortal ? portals : statements).set(name, null);
    pipeline.reply(() => {
      portal?.close();
      connection.out.plain(plain.closeComplete);
    }, undo);
  }

  #statement(name: string): Prepared {
    const prepared = this.#state.statements.get(name);
    if (prepared === undefined)
      throw new PgError("26000", `prepared statement "${name}" does not exist`);
    return prepared;
  }

  #portal(name: string): Portal {
    const portal = this.#state.portals.get(name);
    if (portal === undefined) throw new PgError("34000", `portal "${name}" does not exist`);
    return portal;
  }
}

async function planAfterFailure(source: Source, oids: readonly number[]): Promise<Translated> {
  try {
    const plan = await source(oids);
    if (endsFailure(plan)) return plan;
  } catch {
    // Whatever is wrong with it, it is not a statement that ends the transaction.
  }
  throw aborted();
}

function endsFailure({ kind }: Translated): boolean {
  return kind === "commit" || kind === "rollback" || kind === "rollbackTo";
}

function aborted(): PgError {
  const why = "current transaction is aborted, commands ignored until end of transaction block";
  return new PgError("25P02", why);
}

function fieldsOf(plan: Translated | null, { portals }: SessionState): readonly Field[] | null {
  if (plan?.kind === "fetch" && plan.verb === "FETCH")
    return portals.get(plan.name)?.prepared.fields ?? null;
  if (plan?.kind === "show")
    return shownColumns(plan.name).map((name) => ({ name, type: types.text }));
  return plan?.kind === "query" && plan.use?.kind !== "cursor" ? plan.columns : null;
}

/** The statement or portal that a Describe or Close names. */
function targetOf(message: Message): { isPortal: boolean; name: string } {
  const [kind, name] = [message.letter(), message.string()];
  message.end();
  if (kind !== "P" && kind !== "S")
    throw violation(`invalid message subtype ${kind.charCodeAt(0)}`);
  return { isPortal: kind === "P", name };
}
