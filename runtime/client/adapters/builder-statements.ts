/** Runs statements for the Drizzle and Kysely adapters. These query builders pass SQL text without saying whether it writes. */
import { firstWord } from "../../../core/sql/sql-text.ts";
import type { Parameter, PatinaClient, QueryOptions, Value } from "../client.ts";
import { PatinaError } from "../patina-error.ts";

export type Statement = readonly [sql: string, parameters: readonly Parameter[]];

export interface Answer {
  readonly columns?: readonly string[];
  readonly rows?: readonly (readonly Value[])[];
  /** Absent if the statement only reads. */
  readonly rows_affected?: number;
}

/** The client checks each parameter before it sends it. */
export function statementOf(sql: string, parameters: readonly unknown[]): Statement {
  return [sql, parameters as readonly Parameter[]];
}

/** A node accepts SAVEPOINT, but it ends with its request, so the statements after it would each commit. */
const beginsTransaction = /^(BEGIN|SAVEPOINT)$/;

/** Runs a read as a query, so that it does not wait for writers, and a write as a transaction. */
export async function runStatement(
  client: PatinaClient,
  statement: Statement,
  options: QueryOptions = {},
  isWrite = /^\s*(insert|update|delete|replace)\b/i.test(statement[0]),
): Promise<Answer> {
  if (beginsTransaction.test(firstWord(statement[0]))) return await refuseTransaction();
  if (!isWrite) {
    try {
      const asked = client.query(statement, options);
      return { rows: await asked.all(), columns: (await asked).columns };
    } catch (error) {
      // A write may begin with WITH or a comment. The node has not run it.
      if (!(error instanceof PatinaError) || error.code !== "not_readonly") throw error;
    }
  }
  return await client.execute(statement, options);
}

/** A node runs a transaction within one request, so it cannot stay open while the program decides what to do next. */
export function refuseTransaction(): Promise<never> {
  const message =
    "interactive transactions are not supported; use db.batch([...]) to run several statements atomically";
  return Promise.reject(new PatinaError("refused", message, 0));
}
