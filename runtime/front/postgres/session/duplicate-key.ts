/** Adds the key's values to a unique violation's error, as PostgreSQL does. SQLite omits them, so they come from the statement. */
import type { Value } from "../../../../core/crdt/value.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { elementsOf } from "../../../base/sqlite/pg-values/arrays.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { usualMs } from "../../../engine/service/client-service.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import { withinAllowance } from "../../common/allowance.ts";
import { partsOf } from "../constraints.ts";
import { PgError, toPgError } from "../errors.ts";
import type { GivenColumn, Query } from "../sql/statement.ts";
import { encodeRow } from "../types/rows.ts";
import type { SessionState } from "./state.ts";
import { sourcesOf } from "./translation.ts";

/**
 * @param failed the statement, if it can be run again on the same rows
 * @returns the error as it is, unless it is a unique violation whose key can be found
 */
export async function withDuplicateKey(
  error: unknown,
  session: SessionState,
  query: Query,
  values: readonly Value[],
  failed: Statement | undefined,
): Promise<unknown> {
  const { permissions } = session.shared.service;
  const { statements } = session.schema;
  const { code, message, fields } = toPgError(error, statements);
  if (code !== "23505" || fields.table !== query.table) return error;
  const { constraints, triggers } = partsOf(statements);
  const { admin, read } = permissions.principalOf(session.caller);
  // A trigger may have written another key.
  if (!(admin || holds(read, fields.table)) || triggers.has(foldCase(fields.table))) return error;
  const key = constraints.find(
    ({ table, name }) => table === fields.table && name === fields.constraint,
  );
  if (!key?.columns.every((name) => name !== null)) return error;
  let given = key.columns.map((name) => query.given?.get(foldCase(name)));
  if (given.includes(undefined) && failed !== undefined && query.verb === "INSERT")
    given =
      (await rehearsedKey(session, key.table, key.columns, failed).catch(() => null)) ?? given;
  const columns = given;
  if (!columns.every((column) => column !== undefined)) return error;
  return withinAllowance(
    (allowance) => {
      const row = columns.map(({ compute }) => compute(values, session, allowance));
      const texts = encodeRow(columns, row, [], allowance).join(", ");
      allowance.spend(texts.length);
      const names = columns.map(({ name }) =>
        /^[a-z_][a-z\d_]*$/.test(name) ? name : `"${name}"`,
      );
      return new PgError(code, message, {
        ...fields,
        detail: `Key (${names.join(", ")})=(${texts}) already exists.`,
      });
    },
    () => error,
  );
}

/** Runs the INSERT again, with a clause that reports the conflicting key. Nothing of it is kept. */
async function rehearsedKey(
  session: SessionState,
  table: string,
  key: readonly string[],
  failed: Statement,
): Promise<GivenColumn[] | null> {
  const [{ sql }, names] = [failed, key.map((name) => quoteName(name))];
  const [source] = await sourcesOf(session, `SELECT ${names.join()} FROM ${quoteName(table)}`);
  const columns = ((await source?.([])) as Query | undefined)?.columns ?? null;
  const returning = sql.lastIndexOf(" RETURNING ");
  const at = returning < 0 ? sql.length : returning;
  // The word is within a string.
  if (sql.slice(at).split("'").length % 2 === 0) return null;
  const report = `pg_fail('P0001', json_array(excluded.${names.join(", excluded.")}))`;
  const clause = ` ON CONFLICT (${names.join()}) DO UPDATE SET ${names[0]} = ${report}`;
  const statement = { ...failed, sql: sql.slice(0, at) + clause + sql.slice(at) };
  const options = {
    timeoutMs: session.timeoutMs ?? usualMs.transaction,
    lockTimeoutMs: 1,
    signal: session.interrupt.arm(null),
  };
  const { code, message } = toPgError((await session.transaction.tryOut(statement, options)).error);
  if (code !== "P0001" || columns === null) return null;
  const row = elementsOf(message, "text");
  return columns.map((column, i) => ({ ...column, compute: () => fromSqlExact(row[i]) }));
}
