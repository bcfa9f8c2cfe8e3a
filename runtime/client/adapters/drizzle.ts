/** Drizzle ORM on a Patina client, through Drizzle's proxy driver for SQLite. */
import type { DrizzleConfig } from "drizzle-orm";
import type { BaseSQLiteDatabase } from "drizzle-orm/sqlite-core";
import { drizzle as proxy, type SqliteRemoteDatabase } from "drizzle-orm/sqlite-proxy";
import { type Answer, refuseTransaction, runStatement, statementOf } from "./builder-statements.ts";
import type { Executed, PatinaClient, SubscribeOptions } from "../client.ts";

type Schema = Record<string, unknown>;
type LiveOptions = Pick<SubscribeOptions, "signal" | "onConnection">;

/** A `select`, `findMany` or `findFirst` that has not been awaited. */
export interface DrizzleQuery<Result> {
  readonly _: { readonly result: Result };
  prepare(): {
    getQuery(): { readonly sql: string; readonly params: unknown[]; readonly method?: string };
    mapResult(response: unknown, isFromBatch?: boolean): unknown;
  };
}

/** A Drizzle database with batches and live queries. */
export interface PatinaDrizzle<Tables extends Schema = Record<string, never>>
  extends BaseSQLiteDatabase<"async", Executed, Tables> {
  /** Runs the queries in one transaction: all or nothing. */
  batch: SqliteRemoteDatabase<Tables>["batch"];
  /** Yields the query's result, and again whenever it changes. */
  live<Result>(query: DrizzleQuery<Result>, options?: LiveOptions): AsyncGenerator<Result, void>;
}

/**
 * Returns a Drizzle database on the client. Its `transaction` rejects without running anything; use `batch`.
 * @example
 * ```ts
 * import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
 * import { PatinaClient } from "patina/client";
 * import { drizzle } from "patina/drizzle";
 *
 * const services = sqliteTable("services", { name: text().primaryKey(), port: integer() });
 * const client = new PatinaClient({ address: "127.0.0.1:8080" });
 * const db = drizzle(client);
 * await db.insert(services).values({ name: "web", port: 80 });
 * console.log(await db.select().from(services)); // => [ { name: 'web', port: 80 } ]
 * client.close();
 * ```
 */
export function drizzle<Tables extends Schema = Record<string, never>>(
  client: PatinaClient,
  config: DrizzleConfig<Tables> = {},
): PatinaDrizzle<Tables> {
  const db = proxy<Tables>(
    async (sql, params, method) => {
      const isWrite = method === "run" || undefined;
      const answer = runStatement(client, statementOf(sql, params), {}, isWrite);
      return responseOf(await answer, method);
    },
    async (queries) => {
      if (queries.length === 0) return [];
      const statements = queries.map(({ sql, params }) => statementOf(sql, params));
      const { results, ...written } = await client.transaction(statements);
      return results.map((result, i) => responseOf({ ...written, ...result }, queries[i]?.method));
    },
    config,
  );

  async function* live(query: DrizzleQuery<unknown>, options: LiveOptions = {}) {
    const prepared = query.prepare();
    const { sql, params, method } = prepared.getQuery();
    for await (const { rows } of client.subscribe(statementOf(sql, params), options))
      yield prepared.mapResult(responseOf({ rows }, method), true);
  }

  // The proxy driver passes the result of a write through, but declares only its `rows`.
  return Object.assign(db, {
    live,
    transaction: refuseTransaction,
  }) as unknown as PatinaDrizzle<Tables>;
}

/** For the method `get`, Drizzle expects the first row, or undefined, in place of the rows. */
function responseOf(answer: Answer, method: string | undefined): { rows: unknown[] } {
  const { rows = [] } = answer;
  return { ...answer, rows: (method === "get" ? rows[0] : rows) as unknown[] };
}
