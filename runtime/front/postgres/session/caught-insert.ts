/**
 * Emulates the one PL/pgSQL function that is supported: Sequelize's findOrCreate() sends a single message that creates, calls and
 * drops it. The function inserts a row, and returns either that row or the detail of a unique violation.
 */
import { ownPortal, runQuery } from "./queries.ts";
import type { SessionState } from "./state.ts";

const start =
  /^CREATE OR REPLACE FUNCTION pg_temp\.testfunc\(OUT response [^,]+, OUT sequelize_caught_exception text\) RETURNS RECORD AS (\$\w{1,64}\$) BEGIN (?=INSERT )/;
const handler =
  " RETURNING * INTO response; EXCEPTION WHEN unique_violation THEN GET STACKED DIAGNOSTICS sequelize_caught_exception = PG_EXCEPTION_DETAIL; END ";
const call =
  /^ LANGUAGE plpgsql; SELECT ((?:\(testfunc\.response\)\.(?:"[^"(]+"|\w+|\*), ){1,1600})testfunc\.sequelize_caught_exception FROM pg_temp\.testfunc\(\); DROP FUNCTION IF EXISTS pg_temp\.testfunc\(\);?$/;

/** The INSERT of such a message, returning the columns of its call. Null for any other text. */
export function caughtInsertOf(text: string): string | null {
  const [head, quote = ""] = start.exec(text) ?? [];
  if (head === undefined) return null;
  const end = text.indexOf(quote, head.length);
  const columns = call
    .exec(text.slice(end + quote.length))?.[1]
    ?.replaceAll("(testfunc.response).", "");
  if (columns === undefined || !text.endsWith(handler, end)) return null;
  return `${text.slice(head.length, end - handler.length)} RETURNING ${columns}NULL::text AS sequelize_caught_exception`;
}

/** Answers all three statements. A failed statement leaves the transaction's earlier ones as they are. */
export async function runCaughtInsert(session: SessionState, insert: string): Promise<void> {
  const { pipeline, connection, shared } = session;
  const { out } = connection;
  await pipeline.settle(false);
  session.checkWritable("INSERT");
  shared.counts.pg_statements_total++;
  const { portal, query } = await ownPortal(session, insert);
  const columns = query.columns ?? [];
  out.commandComplete("CREATE FUNCTION");
  out.rowDescription(columns, []);
  let detail: string | null = null;
  try {
    await runQuery(
      session,
      portal,
      query,
      async () => void (await portal.sendRows(session, 1, [])),
    );
    await pipeline.settle(false);
  } catch (thrown) {
    const error = shared.errorOf(thrown);
    if (error.code !== "23505") throw error;
    detail = error.fields.detail ?? "";
  }
  if (portal.position === 0) out.dataRow([...columns.slice(1).map(() => null), detail]);
  out.commandComplete("SELECT 1");
  out.commandComplete("DROP FUNCTION");
}
