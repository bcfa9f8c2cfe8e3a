/** SET CONSTRAINTS ALL. SQLite checks a deferred foreign key only at the commit, so IMMEDIATE searches for violations. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { type Constraint, type ForeignKey, isDeferred, partsOf } from "../constraints.ts";
import { notSupported } from "../errors.ts";
import { constraintsMode } from "./settings.ts";
import type { SessionState } from "./state.ts";

/** @throws PgError, ServiceError */
export async function setConstraints(session: SessionState, defers: boolean): Promise<void> {
  const { transaction, pipeline, shared, caller } = session;
  const { constraints, foreignKeys } = partsOf(session.schema.statements);
  const { admin, write } = shared.service.permissions.principalOf(caller);
  const keys = foreignKeys.filter(
    ({ table, parent, actions }) =>
      /DEFERRABLE/i.test(actions) && (admin || holds(write, table) || holds(write, parent)),
  );
  if (!transaction.isBlock)
    session.warn("25P01", "SET CONSTRAINTS can only be used in transaction blocks");
  const deferred = keys.filter(isDeferred);
  if (defers && deferred.length < keys.length)
    throw notSupported(
      "deferring a foreign key that is INITIALLY IMMEDIATE is not supported",
      "Declare it INITIALLY DEFERRED.",
    );
  if (deferred.length === 0) return;
  session.set(constraintsMode, defers ? "deferred" : "immediate", true);
  if (defers || !transaction.isLogging) return;
  pipeline.add({ statements: () => deferred.map((key) => checkOf(key, constraints)), reply() {} });
  await pipeline.settle(false);
}

function checkOf(
  { table, name, columns, parent, to }: ForeignKey,
  all: readonly Constraint[],
): Statement {
  const primary = all.find(
    (one) => one.kind === "pkey" && foldCase(one.table) === foldCase(parent),
  );
  const own = columns.map((column) => `c.${quoteName(column ?? "")}`);
  const isSet = own.map((column) => `${column} IS NOT NULL`);
  const isSame = own.map(
    (column, i) => `p.${quoteName(to[i] ?? primary?.columns[i] ?? "")} = ${column}`,
  );
  const message = `insert or update on table "${table}" violates foreign key constraint "${name}"`;
  // The column keeps SQLite from evaluating the call before it has found a row.
  const sql = `SELECT pg_fail('23503', ${quoteText(message)}, ${own[0]}) FROM ${quoteName(table)} AS c
    WHERE ${isSet.join(" AND ")} AND NOT EXISTS (SELECT 1 FROM ${quoteName(parent)} AS p WHERE ${isSame.join(" AND ")})`;
  return { sql, parameters: [] };
}
