/** Implements DECLARE, FETCH and MOVE. As in PostgreSQL, a cursor is a portal, with a portal's name, limits and lifetime. */
import { notSupported, PgError } from "../errors.ts";
import { bytesIn } from "../offload/jobs.ts";
import type { Declaration, Fetch, Query } from "../sql/statement.ts";
import { Portal, unbound } from "./portal.ts";
import { runQuery } from "./queries.ts";
import type { SessionState } from "./state.ts";

/** @param portal the portal of the DECLARE statement itself @throws PgError, ServiceError */
export async function declareCursor(
  session: SessionState,
  portal: Portal,
  query: Query,
  { name, withHold }: Declaration,
): Promise<void> {
  const { pipeline, portals, transaction, connection } = session;
  await pipeline.settle(false);
  if (!withHold && !transaction.isBlock)
    throw new PgError("25P01", "DECLARE CURSOR can only be used in transaction blocks");
  if (portals.get(name) !== undefined)
    throw new PgError("42P03", `cursor "${name}" already exists`);
  const prepared = { ...portal.prepared, source: null, fields: query.columns };
  const cursor = new Portal(prepared, query, unbound, portal.values);
  portals.set(name, cursor, bytesIn([query.origin?.text, portal.values]));
  await start(session, cursor, query);
  if (withHold) cursor.lifetime = "unless rolled back";
  connection.out.commandComplete("DECLARE CURSOR");
}

/** Runs the query up to its first rows, which fixes what the cursor sees. */
async function start(session: SessionState, cursor: Portal, query: Query): Promise<void> {
  cursor.isStarted = true;
  await runQuery(session, cursor, query, () => cursor.suspend(session));
  await session.pipeline.settle(false);
}

/** @param maxRows the row limit of the Execute message @throws PgError, ServiceError */
export async function fetchRows(
  session: SessionState,
  portal: Portal,
  fetch: Fetch,
  maxRows: number,
): Promise<void> {
  const { connection, interrupt } = session;
  const { name, verb, direction, count } = fetch;
  const cursor = session.portals.get(name);
  if (cursor === undefined) throw new PgError("34000", `cursor "${name}" does not exist`);
  const distance = direction === "absolute" ? count - cursor.position : count;
  const wanted = direction === "forward" ? distance : 1;
  if (direction === "backward" || distance <= 0)
    throw notSupported("a cursor can only move forward", "Declare the cursor again.");
  if (verb === "FETCH" && portal.prepared.fields !== cursor.prepared.fields)
    throw new PgError("55000", `cursor "${name}" was declared after this FETCH was bound`);
  if (verb === "FETCH" && maxRows > 0 && maxRows < wanted)
    throw notSupported("reading a part of a FETCH is not supported", "Fetch fewer rows.");
  if (!cursor.isStarted) {
    // asyncpg moves in portals that it has only bound.
    const { plan } = cursor;
    if (plan?.kind !== "query" || plan.verb !== "SELECT" || plan.locks.length > 0 || plan.use)
      throw notSupported(`${verb} in portal "${name}" is not supported`, "Execute it first.");
    await start(session, cursor, plan);
  }
  interrupt.arm(session.timeoutMs, cursor.controller);
  const skip = (rows: number): Promise<number> => cursor.each(connection, rows, () => {});
  try {
    if (distance > wanted) await skip(distance - wanted);
    const rows = await (verb === "MOVE"
      ? skip(wanted)
      : cursor.sendRows(session, wanted, portal.binding.resultFormats));
    await cursor.suspend(session);
    connection.out.commandComplete(`${verb} ${rows}`);
  } catch (error) {
    // A cursor can outlive the error, and must not then seem to have reached its end.
    cursor.controller.abort(error);
    throw error;
  }
}
