/** Kysely on a Patina client: SQLite's dialect with a driver that sends each statement to a node. */
import {
  type Compilable,
  type CompiledQuery,
  type DatabaseConnection,
  type Dialect,
  Kysely,
  type KyselyConfig,
  type QueryResult,
  SqliteAdapter,
  SqliteIntrospector,
  SqliteQueryCompiler,
} from "kysely";
import { type Answer, refuseTransaction, runStatement, statementOf } from "./builder-statements.ts";
import type { PatinaClient, SubscribeOptions, TransactOptions } from "../client.ts";
import { objectsOf, type ValueOptions } from "../values.ts";

type Values = Pick<ValueOptions, "integers">;

/** Kysely's configuration without `dialect`, and how integers are returned. */
export interface PatinaKyselyConfig extends Omit<KyselyConfig, "dialect">, Values {}

type Results<Queries> = {
  -readonly [I in keyof Queries]: Queries[I] extends Compilable<infer Row>
    ? QueryResult<Row>
    : never;
};

/** A query that has run already. Executing it only passes its answer through the database's plugins and log. */
interface Answered<Row> extends CompiledQuery<Row> {
  readonly answer?: Answer;
}

/**
 * A Kysely database on a client. `transaction` and `startTransaction` reject without running anything; use `batch`.
 * `destroy` leaves the client open.
 * @example
 * ```ts
 * import { PatinaClient } from "patina/client";
 * import { PatinaKysely } from "patina/kysely";
 *
 * const client = new PatinaClient({ address: "127.0.0.1:8080" });
 * const db = new PatinaKysely<{ services: { name: string; port: number } }>(client);
 * await db.insertInto("services").values({ name: "web", port: 80 }).execute();
 * console.log(await db.selectFrom("services").select("port").execute()); // => [ { port: 80 } ]
 * client.close();
 * ```
 */
export class PatinaKysely<Tables> extends Kysely<Tables> {
  readonly #client: PatinaClient;
  readonly #values: Values;

  constructor(client: PatinaClient, { integers = "number", ...config }: PatinaKyselyConfig = {}) {
    super({ ...config, dialect: dialectOf(client, { integers }) });
    this.#client = client;
    this.#values = { integers };
  }

  /** Runs the queries in one transaction: all or nothing. */
  async batch<const Queries extends readonly Compilable[]>(
    queries: Queries,
    options: Omit<TransactOptions, keyof ValueOptions> = {},
  ): Promise<Results<Queries>> {
    if (queries.length === 0) return [] as Results<Queries>;
    const compiled = queries.map((query) => query.compile());
    const statements = compiled.map(({ sql, parameters }) => statementOf(sql, parameters));
    const { results } = await this.#client.transaction(statements, { ...options, ...this.#values });
    const read = compiled.map((query, i) => this.#read({ ...query, answer: results[i] as Answer }));
    return (await Promise.all(read)) as Results<Queries>;
  }

  /** Yields the query's rows, and again whenever they change. */
  async *live<Row>(
    query: Compilable<Row>,
    options: Omit<SubscribeOptions, keyof ValueOptions> = {},
  ): AsyncGenerator<Row[], void> {
    const compiled = query.compile();
    const statement = statementOf(compiled.sql, compiled.parameters);
    for await (const answer of this.#client.subscribe(statement, { ...options, ...this.#values }))
      yield (await this.#read<Row>({ ...compiled, answer })).rows;
  }

  #read<Row>(query: Answered<Row>): Promise<QueryResult<Row>> {
    return this.executeQuery<Row>(query);
  }
}

/** Kysely would run the statements of a SQLite database one at a time. */
class ConcurrentAdapter extends SqliteAdapter {
  override get supportsMultipleConnections(): boolean {
    return true;
  }
}

function dialectOf(client: PatinaClient, values: Values): Dialect {
  const connection: DatabaseConnection = {
    async executeQuery<Row>(query: Answered<unknown>, { signal }: { signal?: AbortSignal } = {}) {
      const statement = statementOf(query.sql, query.parameters);
      const answer = query.answer ?? (await runStatement(client, statement, { ...values, signal }));
      const rows = objectsOf<Row>(answer);
      const { rows_affected: count } = answer;
      return count === undefined ? { rows } : { rows, numAffectedRows: BigInt(count) };
    },
    async *streamQuery<Row>({ sql, parameters }: CompiledQuery) {
      for await (const row of client.query(statementOf(sql, parameters), values).objects<Row>())
        yield { rows: [row] };
    },
  };
  const nothing = (): Promise<void> => Promise.resolve();
  return {
    createAdapter: () => new ConcurrentAdapter(),
    createIntrospector: (db) => new SqliteIntrospector(db),
    createQueryCompiler: () => new SqliteQueryCompiler(),
    createDriver: () => ({
      init: nothing,
      acquireConnection: () => Promise.resolve(connection),
      releaseConnection: nothing,
      beginTransaction: refuseTransaction,
      commitTransaction: refuseTransaction,
      rollbackTransaction: refuseTransaction,
      destroy: nothing,
    }),
  };
}
