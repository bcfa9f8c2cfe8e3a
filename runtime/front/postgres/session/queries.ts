/** Runs a portal's query: a plain read goes to a reader at once, and anything else to the writer process, through `pipeline.ts`. */
import { recordedPart } from "../../../engine/store/history/row-codec.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { afterwards } from "../../../engine/service/permissions.ts";
import { isHistoryTable } from "../../../engine/service/migration-lock/history-tables.ts";
import { sizeOfStatements } from "../../../engine/service/query-rules.ts";
import { notSupported } from "../errors.ts";
import { checkSize } from "../offload/jobs.ts";
import type { Query } from "../sql/statement.ts";
import { withDuplicateKey } from "./duplicate-key.ts";
import { belongsToMigration, joinMigration } from "./migrating.ts";
import { Portal, unbound } from "./portal.ts";
import { checksAfterWrite } from "./set-constraints.ts";
import type { SessionState } from "./state.ts";
import { bindQuery, sourcesOf } from "./translation.ts";
import { conflict } from "../../../engine/service/transaction-error.ts";

const selected = (rows: number): string => `SELECT ${rows}`;

/** A portal for a query that the session runs as part of a client's statement. @throws PgError */
export async function ownPortal(
  session: SessionState,
  text: string,
): Promise<{ portal: Portal; query: Query }> {
  const [source = null, second] = await sourcesOf(session, text);
  const query = await source?.([]);
  if (query?.kind !== "query" || query.parameters.length > 0 || second !== undefined)
    throw notSupported("only one query without parameters is supported in this place");
  const prepared = { source, declaredOids: [], parameterOids: [], fields: query.columns };
  return { portal: new Portal(prepared, query, unbound, []), query };
}

/** @param send is called once the portal has its result. @throws PgError, ServiceError */
export async function runQuery(
  session: SessionState,
  portal: Portal,
  query: Query,
  send: () => Promise<void>,
): Promise<void> {
  const { pipeline, transaction, interrupt, connection } = session;
  const { verb, locks, columns } = query;
  const { statements: schema } = session.schema;
  if (belongsToMigration(session, query)) await joinMigration(session, query);
  const values = query.advisory ? await withAdvisory(session, query, portal.values) : portal.values;
  if (query.readsSequence) await pipeline.settle(false);
  const writes = verb !== "SELECT" || query.changesSequence !== undefined;
  // A conflict here would hide from the client that it now holds the advisory lock.
  const isLogged = !query.onlyAdvisory && transaction.isLogging;
  if (writes || locks.length > 0 || !pipeline.isEmpty || isLogged) {
    const bind = (current: Query) =>
      afterwards(bindQuery(session, current, values), (one) => [
        noted(session, current, withClientText(one, current, portal)),
        ...checksAfterWrite(session, current.table),
      ]);
    const followsSchema = portal.plan === query;
    pipeline.add({
      locks,
      followsSchema,
      statements: () =>
        !followsSchema || session.schema.statements === schema
          ? bind(query)
          : translateAgain(portal, query).then(bind),
      reply: ([result]) => {
        const tag = `${verb === "INSERT" ? "INSERT 0" : verb} ${result?.rowsAffected}`;
        const rows = columns === null ? [] : (result?.answer?.rows ?? []);
        portal.open({ rows, columns, tag: verb === "SELECT" ? selected : () => tag });
        return send();
      },
      detailed: (error, failed) => withDuplicateKey(error, session, query, portal.values, failed),
    });
    return query.setsStyle ? pipeline.settle(false) : undefined;
  }
  const bound = bindQuery(session, query, values);
  const statement = bound instanceof Promise ? await bound : bound;
  checkSize(sizeOfStatements([statement]), session.shared.maxExpandedBytes);
  transaction.hasQueried = true;
  noted(session, query, statement);
  const answer = await session.shared.service.query(session.caller, {
    statement,
    // A portal may stay open over several Executes, so each has its own timer.
    timeoutMs: null,
    version: null,
    // The limit counts a blob as JSON, in which it is four times as long.
    maxRowBytes: 2 * session.shared.maxExpandedBytes,
    interrupted: () => interrupt.arm(session.timeoutMs, portal.controller),
    abandoned: () => {
      connection.flush();
      const signal = interrupt.arm(session.timeoutMs, portal.controller);
      if (connection.isClosed) interrupt.raise("a lost connection");
      return signal;
    },
  });
  if (answer.type === "whole") portal.open({ rows: answer.rows, columns, tag: selected });
  else {
    portal.open({ rows: [], more: answer, columns, tag: selected });
    session.keepOpen(portal);
  }
  await send();
}

/** Records a query of tables, since the client may decide from its result which migrations to run (`session-reads.ts`). */
function noted(session: SessionState, { verb, reads }: Query, statement: Statement): Statement {
  if (verb !== "SELECT" || reads?.length === 0) return statement;
  const { migrationLock } = session.transaction.advisory;
  migrationLock.reads(statement, reads ?? null);
  if (reads?.some(isHistoryTable) && session.mayMigrate) migrationLock.readsHistory();
  return statement;
}

/** Attaches the client's own SQL, so that the history of writes shows that text and not its translation. */
function withClientText(statement: Statement, { origin }: Query, { values }: Portal): Statement {
  if (origin === undefined) return statement;
  return { ...statement, asSent: recordedPart(origin.text.trim(), values) };
}

/** @throws TransactionError if the result no longer has the types that the client was told */
async function translateAgain({ prepared }: Portal, former: Query): Promise<Query> {
  const query = await prepared.source?.(prepared.parameterOids);
  const typesOf = ({ columns }: Query) => columns?.map(({ type }) => type.oid).join();
  if (query?.kind !== "query" || typesOf(query) !== typesOf(former))
    throw conflict("schema change");
  return query;
}

/** Makes the query's calls of advisory lock functions. @returns the parameters, followed by their results */
async function withAdvisory(
  session: SessionState,
  query: Query,
  parameters: readonly Value[],
): Promise<Value[]> {
  const { pipeline, transaction, interrupt, connection, settings } = session;
  await pipeline.settle(false);
  const signal = interrupt.arm(session.timeoutMs);
  if (connection.isClosed) interrupt.raise("a lost connection");
  const values = [...parameters];
  for (const call of query.advisory?.(parameters, session) ?? [])
    values.push(
      "result" in call
        ? call.result
        : await transaction.advisory.call(call, settings.milliseconds("lock_timeout"), signal),
    );
  return values;
}
