/** Executes a portal: a query, a query of the system catalogs, COPY, or a command that the session carries out itself. */
import type { Value } from "../../../../core/crdt/value.ts";
import { notSupported, PgError } from "../errors.ts";
import { refuseToDenyDatabase } from "../sql/catalog-queries.ts";
import type { CatalogQuery, Command, Query } from "../sql/statement.ts";
import { plain } from "../wire/outbox.ts";
import { copyIn, copyOut } from "./copy.ts";
import { declareCursor, fetchRows } from "./cursors.ts";
import { explain } from "./explain.ts";
import { lockTables } from "./lock-tables.ts";
import { Portal } from "./portal.ts";
import { runQuery } from "./queries.ts";
import { setConstraints } from "./set-constraints.ts";
import type { SessionState } from "./state.ts";
import { truncate } from "./truncate.ts";
import { runDdl, runGuardedDdl } from "./ddl.ts";

/** Answers now, or adds a step to the pipeline. @param maxRows 0 for all @throws PgError, ServiceError */
export async function execute(
  session: SessionState,
  portal: Portal,
  maxRows: number,
): Promise<void> {
  const { connection, pipeline, transaction } = session;
  const { plan, isStarted } = portal;
  if (plan === null) return pipeline.reply(() => connection.out.plain(plain.emptyQuery));
  const send = (): Promise<void> => portal.send(session, maxRows);
  portal.isStarted = true;
  if (!isStarted) session.shared.counts.pg_statements_total++;
  if (plan.kind === "query" && !isStarted) {
    const { use } = checked(session, plan);
    if (use?.kind === "cursor") return declareCursor(session, portal, plan, use);
    if (use?.kind === "explain") return explain(session, portal, plan, use, send);
    return await runQuery(session, portal, plan, send);
  }
  if (plan.kind === "truncate" && !isStarted) return truncate(session, plan);
  if (plan.kind === "commit" && transaction.state !== "failed") return commit(session, plan.chain);
  await pipeline.settle(false);
  if (isStarted) {
    if (portal.prepared.fields === null) throw new PgError("55000", "portal cannot be run again");
    session.interrupt.arm(session.timeoutMs, portal.controller);
    return send();
  }
  if (plan.kind === "fetch") return fetchRows(session, portal, plan, maxRows);
  if (plan.kind === "copyIn") return copyIn(session, plan);
  if (plan.kind === "copyOut") {
    await runQuery(session, portal, checked(session, plan.query), () =>
      copyOut(session, portal, plan),
    );
    return;
  }
  if (plan.kind === "catalog") await askCatalog(session, portal, plan);
  else if (plan.kind === "show")
    portal.open({ rows: session.settings.show(plan.name), columns: null, tag: () => "SHOW" });
  else return connection.out.commandComplete(await carryOut(session, plan as Other));
  return send();
}

function checked(session: SessionState, query: Query): Query {
  if (query.verb !== "SELECT") session.checkWritable(query.verb);
  else if (query.locks.length > 0) session.checkWritable("SELECT FOR UPDATE");
  else if (query.changesSequence) session.checkWritable(query.changesSequence);
  return query;
}

async function askCatalog(
  session: SessionState,
  portal: Portal,
  query: CatalogQuery,
): Promise<void> {
  const { catalog } = session.shared;
  const { values, valueFormats: parameterFormats, resultFormats } = portal.binding;
  const { parameterOids } = portal.prepared;
  const request = { sql: query.text, parameterOids, parameterFormats, values, resultFormats };
  const signal = session.interrupt.arm(session.timeoutMs);
  session.transaction.advisory.migrationLock.reads({ sql: request.sql, parameters: values }, null);
  const { rows } = await catalog.execute(request, session.who, signal);
  if (rows.length === 0) refuseToDenyDatabase(query, session.database);
  portal.open({ rows: rows as Value[][], columns: null, tag: (count) => `SELECT ${count}` });
}

/** Statements that still wait go to the writer with the commit, so a block sent at once cannot conflict. */
async function commit(session: SessionState, chain: boolean): Promise<void> {
  const { transaction } = session;
  const { isBlock, modes } = transaction;
  if (chain) needBlock(session, "COMMIT AND CHAIN");
  // If a statement fails, the client takes this COMMIT to be skipped, and its block to be failed but open.
  let isReached = true;
  if (!session.pipeline.isEmpty)
    session.pipeline.add({ reply() {}, undo: () => (isReached = false) });
  try {
    await session.commit();
  } catch (error) {
    if (isBlock && !isReached) transaction.begin(modes);
    throw error;
  }
  if (!isBlock) session.warn("25P01", "there is no transaction in progress");
  if (chain) transaction.begin(modes);
  session.connection.out.commandComplete("COMMIT");
}

function needBlock({ transaction }: SessionState, command: string): void {
  if (!transaction.isBlock)
    throw new PgError("25P01", `${command} can only be used in transaction blocks`);
}

type Other = Exclude<Command, { kind: "show" | "fetch" | "truncate" }>;

/** @returns the command tag */
async function carryOut(session: SessionState, command: Other): Promise<string> {
  const { transaction, settings, listening, statements } = session;
  switch (command.kind) {
    case "ddl":
      if (command.directive !== undefined)
        throw notSupported(
          `the comment "${command.directive}" is not supported over a PostgreSQL connection`,
          "Declare it in a schema file and run patina schema apply, or remove the comment.",
        );
      return (command.isGuarded ? runGuardedDdl : runDdl)(session, command.tree);
    case "begin":
      if (transaction.isBlock) session.warn("25001", "there is already a transaction in progress");
      transaction.begin(command.modes);
      return command.tag;
    // Only the COMMIT of a failed block gets here.
    case "commit":
    case "rollback": {
      const { isBlock, modes } = transaction;
      if (command.chain) needBlock(session, "ROLLBACK AND CHAIN");
      if (!isBlock) session.warn("25P01", "there is no transaction in progress");
      transaction.rollback();
      if (command.chain) transaction.begin(modes);
      return "ROLLBACK";
    }
    case "savepoint":
      needBlock(session, "SAVEPOINT");
      transaction.savepoint(command.name, Portal.made);
      return "SAVEPOINT";
    case "release":
      needBlock(session, "RELEASE SAVEPOINT");
      transaction.release(command.name);
      return "RELEASE";
    case "rollbackTo":
      needBlock(session, "ROLLBACK TO SAVEPOINT");
      session.closePortalsAfter(transaction.rollbackTo(command.name));
      return "ROLLBACK";
    case "lock":
      needBlock(session, "LOCK TABLE");
      await lockTables(session, command);
      return "LOCK TABLE";
    case "setTransaction":
      transaction.setModes(command.modes, command.session ? "default_" : "");
      return "SET";
    case "set":
      session.set(command.name, command.value, command.local);
      return "SET";
    case "setConstraints":
      await setConstraints(session, command.names, command.defers);
      return "SET CONSTRAINTS";
    case "reset":
      if (command.name === null) settings.resetAll();
      else session.set(command.name, null, false);
      return "RESET";
    case "deallocate":
      if (command.name === null) statements.clear();
      else if (statements.get(command.name) !== undefined) statements.set(command.name, null);
      else throw new PgError("26000", `prepared statement "${command.name}" does not exist`);
      return command.name === null ? "DEALLOCATE ALL" : "DEALLOCATE";
    case "close": {
      const portal = command.name === null ? null : session.portals.get(command.name);
      if (portal === undefined)
        throw new PgError("34000", `cursor "${command.name}" does not exist`);
      portal?.close();
      if (command.name === null) session.closePortals();
      else session.portals.set(command.name, null);
      return command.name === null ? "CLOSE CURSOR ALL" : "CLOSE CURSOR";
    }
    case "listen":
      transaction.atCommit(await listening.prepare(command.name));
      return "LISTEN";
    case "unlisten":
      transaction.atCommit(() => listening.stop(command.name));
      return "UNLISTEN";
    case "notify":
      session.notify(command.name, command.payload);
      return "NOTIFY";
    case "discard":
      if (command.tag === "DISCARD SEQUENCES") session.currentValues.clear();
      if (!command.all) return command.tag;
      if (transaction.isBlock)
        throw new PgError("25001", "DISCARD ALL cannot run inside a transaction block");
      session.closePortals();
      statements.clear();
      transaction.advisory.unlockAll();
      listening.stop(null);
      session.currentValues.clear();
      settings.resetAll();
      return command.tag;
  }
}
