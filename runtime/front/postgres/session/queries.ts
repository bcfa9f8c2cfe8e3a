/** Runs a portal's query: a plain read goes to a reader at once, and anything else to the writer, by the pipeline. */
import { afterwards } from "../../../engine/service/permissions.ts";
import { sizeOfStatements } from "../../../engine/service/query-rules.ts";
import { checkSize } from "../offload/jobs.ts";
import type { Query } from "../sql/statement.ts";
import type { Portal } from "./portal.ts";
import type { SessionState } from "./state.ts";
import { bindQuery } from "./translation.ts";

const selected = (rows: number): string => `SELECT ${rows}`;

/** @param send is called once the portal has its result. @throws PgError, ServiceError */
export async function runQuery(
  session: SessionState,
  portal: Portal,
  query: Query,
  send: () => Promise<void>,
): Promise<void> {
  const { pipeline, transaction, interrupt, connection } = session;
  const { verb, locks, columns } = query;
  if (verb !== "SELECT" || locks.length > 0 || !pipeline.isEmpty || transaction.isLogging) {
    pipeline.add({
      locks,
      statements: () => afterwards(bindQuery(session, query, portal.values), (one) => [one]),
      reply: ([result]) => {
        const tag = `${verb === "INSERT" ? "INSERT 0" : verb} ${result?.rowsAffected}`;
        const rows = columns === null ? [] : (result?.answer?.rows ?? []);
        portal.open({ rows, columns, tag: verb === "SELECT" ? selected : () => tag });
        return send();
      },
    });
    return query.setsStyle ? pipeline.settle(false) : undefined;
  }
  const bound = bindQuery(session, query, portal.values);
  const statement = bound instanceof Promise ? await bound : bound;
  checkSize(sizeOfStatements([statement]), session.shared.maxExpandedBytes);
  transaction.hasQueried = true;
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
