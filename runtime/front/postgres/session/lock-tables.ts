/** Implements LOCK TABLE with the locks of the writer process. Plain reads take no locks, so no lock mode blocks them. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { LockTables } from "../sql/statement.ts";
import { ownPortal } from "./queries.ts";
import type { SessionState } from "./state.ts";

/**
 * PostgreSQL's modes from ACCESS SHARE (no lock) upwards, each as the weakest in `core/locks/lock-table.ts` that excludes as much.
 */
const modes = [null, "k", "k", "n", "t", "x", "x", "x"];

/** @throws PgError, ServiceError */
export async function lockTables(session: SessionState, command: LockTables): Promise<void> {
  const mode = modes[command.mode - 1];
  if (mode) session.checkWritable("LOCK TABLE");
  const locks = [...new Set(command.tables.map(foldCase))];
  // Translating these checks that the table exists, and the right to it.
  for (const table of locks)
    await ownPortal(session, `${mode ? "DELETE" : "SELECT"} FROM ${quoteName(table)}`);
  if (!mode) return;
  const how = command.nowait ? `${mode}!` : mode;
  const calls = locks.map((table) => ({
    sql: "SELECT pg_lock_table(?, ?)",
    parameters: [how, table],
  }));
  session.pipeline.add({ locks, statements: () => calls, reply() {} });
  await session.pipeline.settle(false);
}
