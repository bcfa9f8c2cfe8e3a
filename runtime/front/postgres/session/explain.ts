/** EXPLAIN, which shows SQLite's plan (sqlite.org/eqp.html) in the shape of PostgreSQL's. */
import type { Explanation, Query } from "../sql/statement.ts";
import { Portal, unbound } from "./portal.ts";
import { runQuery } from "./queries.ts";
import type { SessionState } from "./state.ts";

/** @param send is called once the portal has its result. @throws PgError, ServiceError */
export function explain(
  session: SessionState,
  portal: Portal,
  query: Query,
  { tables }: Explanation,
  send: () => Promise<void>,
): Promise<void> {
  const steps = new Portal(portal.prepared, query, unbound, portal.values);
  return runQuery(session, steps, query, async () => {
    const depths = new Map<unknown, number>();
    const rows: string[][] = [];
    await steps.each(session.connection, 0, ([id, parent, , detail]) => {
      const depth = depths.get(parent) ?? 0;
      depths.set(id, depth + 1);
      const arrow = depth === 0 ? "" : "->  ".padStart(6 * depth);
      rows.push([
        arrow + (detail as string).replace(/#\d+/g, (alias) => tables.get(`"${alias}"`) ?? alias),
      ]);
    });
    // SQLite lists no step for INSERT ... VALUES.
    portal.open({
      rows: rows.length > 0 ? rows : [["Result"]],
      columns: null,
      tag: () => "EXPLAIN",
    });
    await send();
  });
}
