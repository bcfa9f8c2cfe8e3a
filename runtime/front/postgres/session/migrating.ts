/** Decides which statements of a session need the cluster's migration lock, and which make their transaction a migration (TU13). */
import { idOf } from "../../../../core/crdt/schema.ts";
import { foldCase, parseSchema } from "../../../../core/schema/parse-schema.ts";
import { isHistoryTable } from "../../../engine/service/migration-lock/history-tables.ts";
import { partsOf } from "../constraints.ts";
import type { Query, Translated } from "../sql/statement.ts";
import { schemaLock } from "./advisory-locks.ts";
import type { Source } from "./portal.ts";
import type { SessionState } from "./state.ts";
import { draftSchema } from "./transaction.ts";

type Write = Pick<Query, "verb" | "table">;

/** Takes the migration lock for the rest of the transaction. The node's other sessions may share it. @throws ServiceError */
function takeMigrationLock(session: SessionState): Promise<void> {
  const { transaction, interrupt, settings, connection } = session;
  const { migrationLock } = transaction.advisory;
  const timeoutMs = settings.milliseconds("lock_timeout") ?? Infinity;
  return migrationLock.take(timeoutMs, interrupt.arm(session.timeoutMs), (message) => {
    session.notice("00000", message);
    connection.flush();
  });
}

/** Takes the migration lock, and also keeps this node's other sessions from migrating. @throws PgError, ServiceError */
export async function takeMigrationLockAlone(session: SessionState): Promise<void> {
  const { transaction, interrupt, settings } = session;
  const timeoutMs = settings.milliseconds("lock_timeout");
  await transaction.advisory.call(schemaLock, timeoutMs, interrupt.arm(session.timeoutMs));
  await takeMigrationLock(session);
}

/** Whether the session migrates, and its transaction has not taken the migration lock yet. */
export function lacksMigrationLock({ transaction }: SessionState): boolean {
  const { migrationLock } = transaction.advisory;
  return !migrationLock.isTaken && migrationLock.isMigrating;
}

/** Translates a statement of a session that `lacksMigrationLock`. If it uses a table, takes the lock and translates it again. */
export async function planUnderLock(
  session: SessionState,
  source: Source,
  oids: readonly number[],
): Promise<Translated> {
  try {
    const plan = await source(oids);
    if (!usesTables(plan)) return plan;
  } catch {
    // Its table may come with a migration that the node does not have yet.
  }
  await takeMigrationLock(session);
  return await source(oids);
}

/** DDL is left out: it is translated when it runs, and takes the migration lock then. */
function usesTables(plan: Translated): boolean {
  if (plan.kind === "query") return plan.verb !== "SELECT" || plan.reads?.length !== 0;
  return ["catalog", "copyIn", "copyOut", "truncate", "lock"].includes(plan.kind);
}

/** Whether `joinMigration` must come before this statement. */
export function belongsToMigration(session: SessionState, statement: Write): boolean {
  const { transaction, pipeline, shared, caller } = session;
  const { migrationLock, holdsExclusive } = transaction.advisory;
  if (migrationLock.isMigrating) return true;
  if (statement.verb === "SELECT" || !isHistoryTable(statement.table ?? "")) return false;
  // A lone write to a tool's table of applied migrations records one that has already committed, so it must not be refused.
  const isAlone = !transaction.isBlock && pipeline.isEmpty && !holdsExclusive;
  return !isAlone && shared.service.permissions.principalOf(caller).admin;
}

/** A write turns the transaction so far into a migration; a read only fences its tables. @throws PgError, ServiceError */
export async function joinMigration(
  session: SessionState,
  { verb, table, reads = [] }: Write & Pick<Query, "reads">,
): Promise<void> {
  if (verb === "SELECT") return await fenceForRead(session, reads);
  const { transaction, pipeline } = session;
  const { migrationLock } = transaction.advisory;
  if (transaction.draft === null) {
    await pipeline.settle(false);
    await takeMigrationLockAlone(session);
  }
  const name = foldCase(table ?? "");
  migrationLock.ran(isHistoryTable(name) ? "record" : "write");
  await checkCurrent(session, verb === "INSERT" ? name : null);
  if (transaction.draft !== null) return;
  const { statements } = session.schema;
  const { objects } = partsOf(statements);
  transaction.setDraft({ ...draftSchema(statements), objects, unsent: null });
}

/**
 * Fails if another node's migration has outdated what the session read. See `SessionMigrationLock.checkCurrent`. @throws
 * ServiceError
 */
export function checkCurrent(
  session: SessionState,
  inserted: string | null,
  failsIfRepeated = false,
): Promise<void> {
  const { transaction, interrupt } = session;
  const { migrationLock } = transaction.advisory;
  return migrationLock.checkCurrent(inserted, failsIfRepeated, async () => {
    const mergedMs = await migrationLock.fences.mergedMs(interrupt.signal(session.timeoutMs));
    const views = partsOf(session.schema.statements).objects.filter(({ kind }) => kind === "view");
    // A view may stand for any table.
    for (const { name } of views) mergedMs.set(foldCase(name), Infinity);
    return (table, sinceMs) => (mergedMs.get(table) ?? -Infinity) >= sinceMs;
  });
}

/**
 * Fences the tables that a transaction block reads (makes other clients' writes wait), since it may write what it computes from
 * them. It becomes a migration only then, because some tools keep a block open on their table of applied migrations while another
 * connection migrates.
 */
async function fenceForRead(session: SessionState, tables: readonly string[]): Promise<void> {
  const { transaction } = session;
  if (transaction.draft !== null || !transaction.isBlock || transaction.isReadOnly) return;
  const { claim } = transaction.advisory.migrationLock;
  const { size } = claim.tables;
  for (const { kind, name, local, sql } of partsOf(session.schema.statements).objects) {
    // Reading the service catalog must not block every host from storing the results of its health checks.
    if (kind !== "table" || local || name.startsWith("catalog_")) continue;
    const parsed = tables.includes(foldCase(name)) ? parseSchema([sql]) : null;
    for (const table of parsed?.ok ? parsed.tables : []) claim.tables.add(idOf(table));
  }
  if (claim.tables.size > size) await takeMigrationLock(session);
}
