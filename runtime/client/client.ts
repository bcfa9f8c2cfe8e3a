/**
 * The client for a node's HTTP API, for Node.js, browsers, Deno and Bun. It reads values without loss, streams results,
 * and retries when that is safe: a transaction carries an idempotency key, so it runs once however often it is sent.
 */
import { nameOf } from "./address.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import type { Request } from "./exchange.ts";
import { linesWithHeartbeat } from "./heartbeat.ts";
import { type HistoryOptions, historyQuery } from "./history.ts";
import { LiveQuery, type SubscribeOptions } from "./live-query.ts";
import { HeldLocks, type Lock, type LockOptions } from "./lock.ts";
import type {
  AgreementStatus,
  Followed,
  AbsentMember,
  Member,
  PurgeReport,
  SchemaFile,
  SchemaPlan,
  Status,
  TableList,
  ValueOrigin,
} from "./wire/node-status.ts";
import type { HistoryAnswer } from "./wire/history.ts";
import type { Integer } from "./wire/json-types.ts";
import { type Parameter, parameterText } from "./parameter-text.ts";
import { errorFrom, ofRead, parseResponse } from "./patina-error.ts";
import { type AskedRows, type Asking, askedRows, QueryRows } from "./query-rows.ts";
import { isTransient, repeat } from "./repeat.ts";
import { OnceSender } from "./send-once.ts";
import {
  type Parameters,
  requestOf,
  type Sql,
  statementsText,
  statementText,
} from "./statement-text.ts";
import { type TableUpdate, tableUpdates, type UpdatesOptions } from "./table-updates.ts";
import { readTransaction } from "./transaction-answer.ts";
import { type Value, type ValueOptions, valueReader } from "./values.ts";

export type { HistoryOptions } from "./history.ts";
export type {
  HistoryAnswer,
  HistoryChange,
  HistoryMember,
  HistoryStatement,
  HistoryTable,
  HistoryTransaction,
} from "./wire/history.ts";
export type { LiveConnection } from "./live-follower.ts";
export { LiveQuery, type SubscribeOptions } from "./live-query.ts";
export type { LiveResult, RowChange } from "./live-rows.ts";
export type { Lock, LockOptions } from "./lock.ts";
export type {
  AgreementStatus,
  Followed,
  AbsentMember,
  Member,
  Problem,
  PurgeReport,
  SchemaFile,
  SchemaPlan,
  Status,
  TableList,
  ValueOrigin,
} from "./wire/node-status.ts";
import { parseExactJson } from "./wire/exact-json.ts";
import type { RevertAnswer } from "./wire/revert.ts";
import type { RevertOptions } from "./revert-options.ts";
export type { RevertAnswer, RevertOptions };
import type { RevokeAnswer, RevokeRequest } from "./wire/revocation.ts";
import type { DecreesAnswer, SignedDecree } from "./wire/decrees.ts";
import type { TokenUseList } from "./wire/token-uses.ts";
import type { RowDiagnosis, ServiceDiagnosis } from "./wire/why.ts";
export type { RowDiagnosis, ServiceDiagnosis } from "./wire/why.ts";
export type { Parameter } from "./parameter-text.ts";
export { type ErrorCode, PatinaError } from "./patina-error.ts";
export { type AskedRows, QueryRows } from "./query-rows.ts";
export type { Parameters, Sql } from "./statement-text.ts";
export type { TableUpdate, UpdatesOptions } from "./table-updates.ts";
export { objectsOf, type RowObject, type Value } from "./values.ts";

/** Which nodes a `PatinaClient` talks to, and how. */
export interface ClientOptions extends ConnectionOptions {
  /** How many times to retry a request when the node is unreachable or overloaded. Default: 3. */
  readonly retries?: number;
  /**
   * For operators: queries, `tables` and `schema` show whatever the node has, even if that is not a complete copy of the
   * cluster's data. Default: such a node refuses, and the client turns to the next.
   */
  readonly allowIncomplete?: boolean;
}

/** The options of `PatinaClient.execute` and `PatinaClient.transaction`. */
export interface TransactOptions extends ValueOptions {
  /** False reads an infinite REAL as `null` instead of `Infinity`. */
  readonly infinity?: boolean;
  /** Timeout in seconds; 0 means no limit. */
  readonly timeout?: number;
  /**
   * How many peers must apply the transaction before the node answers. `all` waits for all members. `decided` also
   * waits for members that are down, and until this node has the writes they made before they applied it.
   */
  readonly wait?: number | "all" | "decided";
  /** The longest time to wait for the peers in `wait`, in seconds. */
  readonly waitTimeout?: number;
  /** If any statement changes no row, the transaction is rolled back and fails with `nothing_changed`. */
  readonly mustChange?: boolean;
  /** Makes the node roll the transaction back if the connection closes while it runs, as it does on `close()`. */
  readonly cancelOnClose?: boolean;
  /** Keeps a resent transaction from running twice. Default: a random key, or none if `retries` is 0 outside browsers. */
  readonly idempotencyKey?: string;
}

/** The result of one statement of a transaction. `time` is in seconds. */
export interface StatementAnswer {
  readonly rows_affected: Integer;
  /** Column names of a RETURNING clause or a SELECT. Absent, like `rows`, if the statement gives no rows. */
  readonly columns?: readonly string[];
  readonly rows?: readonly (readonly Value[])[];
  readonly time: number;
}

/** Identifies a write. Pass it as `minVersion` to read that write. */
interface Written {
  /** The committed version; null if no replicated table changed. */
  readonly version: Integer | null;
  readonly actor_id: string;
  readonly peers?: { readonly wanted: Integer; readonly applied: Integer };
}

/** A committed transaction, with the result of each statement. */
export interface Transacted extends Written {
  readonly results: readonly StatementAnswer[];
  readonly time: number;
}

/** The result of `PatinaClient.execute`. */
export interface Executed extends StatementAnswer, Written {}

/** The options of `PatinaClient.query`. */
export interface QueryOptions extends ValueOptions {
  /** False reads an infinite REAL as `null` instead of `Infinity`. */
  readonly infinity?: boolean;
  /** Timeout in seconds; 0 means no limit. */
  readonly timeout?: number;
  /** Waits until the node has applied this version of this actor. Pass a transaction's result to read its writes. */
  readonly minVersion?: { readonly actor_id: string; readonly version: number | null };
  readonly signal?: AbortSignal;
}

const defaultRetries = 3;
/** The node's own defaults for `timeout` and for waits, in seconds. */
const usualSeconds = { query: 60, transaction: 300, wait: 5 };

/**
 * A client for the HTTP API of one or more nodes. It retries a request when that is safe.
 * @example
 * ```ts
 * import { PatinaClient } from "patina/client";
 *
 * const client = new PatinaClient({ address: "127.0.0.1:8080" });
 * await client.execute("INSERT INTO services (name, port) VALUES (?, ?)", ["web", 80]);
 * const rows = await client.query("SELECT name, port FROM services").objects().all();
 * console.log(rows); // => [ { name: 'web', port: 80 } ]
 * client.close();
 * ```
 */
export class PatinaClient {
  readonly #connection: Connection;
  readonly #once: OnceSender;
  readonly #retries: number;
  readonly #locks = new HeldLocks();
  /** The parameter that `allowIncomplete` adds to reads. */
  readonly #inspection: { readonly allow_incomplete?: true };

  /** @throws PatinaError if an address is invalid. */
  constructor(options: ClientOptions) {
    this.#connection = new Connection(options);
    this.#once = new OnceSender(this.#connection);
    this.#retries = options.retries ?? defaultRetries;
    this.#inspection = options.allowIncomplete === true ? { allow_incomplete: true } : {};
  }

  /** The URL of the node that requests currently go to. */
  get url(): string {
    return nameOf(this.#connection.node);
  }

  /** Runs one statement in a transaction of its own. @throws PatinaError */
  execute(statement: Sql, options?: TransactOptions): Promise<Executed>;
  execute(sql: string, parameters?: Parameters, options?: TransactOptions): Promise<Executed>;
  async execute(
    sql: Sql,
    second?: Parameters | TransactOptions,
    third?: TransactOptions,
  ): Promise<Executed> {
    const { statement, options } = requestOf<TransactOptions>(sql, second, third);
    const { results, ...written } = await this.transaction([statement], options);
    return { ...written, ...(results[0] as StatementAnswer) };
  }

  /** Runs statements in one transaction: all or nothing. @throws PatinaError */
  async transaction(
    statements: readonly Sql[],
    options: TransactOptions = {},
  ): Promise<Transacted> {
    const path = withQuery("/v1/transactions", {
      timeout: options.timeout,
      wait: options.wait,
      wait_timeout: options.waitTimeout,
      must_change: options.mustChange,
      cancel_on_close: options.cancelOnClose,
      infinity: options.infinity ?? true,
    });
    const body = statementsText(statements);
    // A request that is never retried needs no key, but a browser retries by itself if a reused connection is reset.
    const needsKey = this.#retries > 0 || this.#connection.isPage;
    const key = options.idempotencyKey ?? (needsKey ? randomKey() : null);
    const { timeout = usualSeconds.transaction, waitTimeout = usualSeconds.wait } = options;
    const limitMs = msOf(timeout) + (options.wait === undefined ? 0 : msOf(waitTimeout));
    const read = (text: string) => readTransaction(text, valueReader(options)) as Transacted;
    const transacted = await this.#once.send({
      retries: this.#retries,
      hasKey: key !== null,
      attempt: (node, more) => {
        const headers = key === null ? more : { ...more, "idempotency-key": key };
        const request = { method: "POST", path, body, headers, node, limitMs } as const;
        return this.#locks.at(node, () => this.#connection.json(request, read));
      },
    });
    if (transacted.version !== null) this.#locks.wrote(transacted.actor_id, transacted.version);
    return transacted;
  }

  /** The same as `transaction`. @throws PatinaError */
  async transact(statements: readonly Sql[], options: TransactOptions = {}): Promise<Transacted> {
    return await this.transaction(statements, options);
  }

  /** Runs one read-only statement. @throws PatinaError if it fails before the first row. */
  query(statement: Sql, options?: QueryOptions): AskedRows;
  query(sql: string, parameters?: Parameters, options?: QueryOptions): AskedRows;
  query(sql: Sql, second?: Parameters | QueryOptions, third?: QueryOptions): AskedRows {
    const { statement, options } = requestOf<QueryOptions>(sql, second, third);
    const ask: Asking<readonly Value[]> = (use) => this.#query(statement, options, use);
    return askedRows(
      ask((rows) => Promise.resolve(rows)),
      (error) => {
        if (this.#retries === 0 || !isTransient(error) || error.code !== "unreachable") throw error;
        return ask;
      },
    );
  }

  async #query<T>(
    statement: Sql,
    options: QueryOptions,
    use: (rows: QueryRows) => Promise<T>,
  ): Promise<T> {
    const { minVersion, signal, timeout, infinity = true } = options;
    const { actor_id: actor, version = null } = minVersion ?? {};
    const request: Request = {
      method: "POST",
      path: withQuery("/v1/queries", { timeout, infinity, ...this.#inspection }),
      body: statementText(statement),
      limitMs:
        msOf(timeout ?? usualSeconds.query) +
        (version === null ? 0 : msOf(timeout ?? usualSeconds.wait)),
      headers: {
        "x-patina-errors": "full",
        ...(version === null ? {} : { "x-patina-min-version": `${actor}:${version}` }),
      },
      ...(signal === undefined ? {} : { signal }),
    };
    const read = valueReader(options);
    return await this.#withRetries(async (node) => {
      const open = () => QueryRows.open(this.#connection.lines({ ...request, node }), read);
      return await use(await this.#locks.at(node, open));
    }, signal);
  }

  /**
   * Subscribes to a query: yields its rows, and again whenever they change. Survives lost connections and restarts, and
   * fails over to other nodes. Throws a PatinaError if the node rejects the query.
   */
  subscribe(statement: Sql, options?: SubscribeOptions): LiveQuery;
  subscribe(sql: string, parameters?: Parameters, options?: SubscribeOptions): LiveQuery;
  subscribe(sql: Sql, second?: Parameters | SubscribeOptions, third?: SubscribeOptions): LiveQuery {
    const { statement, options } = requestOf<SubscribeOptions>(sql, second, third);
    const body = statementText(statement);
    return new LiveQuery(this.#connection, { body, retries: this.#retries, options });
  }

  /** Yields the primary keys of a table's rows as they are written, until the loop ends. @throws PatinaError */
  updates(table: string, options: UpdatesOptions = {}): AsyncGenerator<TableUpdate> {
    return tableUpdates(this.#connection, table, this.#retries, options);
  }

  /** Waits for the lock of this name, which has one holder in the whole cluster. @throws PatinaError */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.#locks.acquire(this.#connection, name, options);
  }

  /**
   * Returns the status of the node that answers.
   * @param options `allHeads`: whether `heads` lists all former actors, and not just a few.
   * `askMembers`: whether to ask each member what it has written, for `asked`
   */
  async status(options?: {
    readonly allHeads?: boolean;
    readonly askMembers?: boolean;
  }): Promise<Status> {
    const query = {
      ...(options?.allHeads === true && { all_heads: "true" }),
      ...(options?.askMembers === true && { ask_members: "true" }),
    };
    return (await this.#get(withQuery("/v1/status", query))) as Status;
  }

  /** Lists the members of the cluster that the node knows. */
  async members(): Promise<readonly Member[]> {
    return (await this.#get("/v1/members")) as readonly Member[];
  }

  /** Lists the members that are not running, and until when the cluster waits for each. */
  async absentMembers(): Promise<readonly AbsentMember[]> {
    return (await this.#get("/v1/members/absent")) as readonly AbsentMember[];
  }

  /** Lists the node's subscriptions. Needs a token with `admin = true`. */
  async subscriptions(): Promise<readonly Followed[]> {
    return (await this.#get("/v1/subscriptions?errors=full")) as readonly Followed[];
  }

  /** Yields all members, then `"ready"`, then each member that changes. @throws PatinaError if the stream breaks. */
  async *watchMembers(): AsyncGenerator<Member | "ready"> {
    const path = `/v1/members?watch=true&${this.#connection.heartbeat}`;
    const stream = await this.#withRetries((node) =>
      this.#connection.open({ method: "GET", path, node, limitMs: msOf(usualSeconds.wait) }),
    );
    try {
      for await (const { lines } of linesWithHeartbeat(stream)) {
        for (const line of lines) {
          const parsed = parseResponse(
            () => JSON.parse(line) as { member?: Member; ready?: true; error?: string },
          );
          if (parsed.error !== undefined) throw errorFrom(200, parsed);
          if (parsed.member !== undefined || parsed.ready === true) yield parsed.member ?? "ready";
        }
      }
    } catch (error) {
      throw ofRead(error);
    }
  }

  /** Lists the tables and views that the token may read, with their columns. */
  async tables(): Promise<TableList> {
    return (await this.#get(withQuery("/v1/tables", this.#inspection))) as TableList;
  }

  /** Returns which node wrote each value of a row, and when. @param key the values of its primary key. */
  async origins(table: string, key: readonly Parameter[]): Promise<readonly ValueOrigin[]> {
    const answer = await this.#askAboutRow("/v1/origins", table, key);
    return (answer as { readonly origins: readonly ValueOrigin[] }).origins;
  }

  /** Asks all members what they have of a row, and why they lack it or differ. @param key the values of its primary key. */
  async whyRow(table: string, key: readonly Parameter[]): Promise<RowDiagnosis> {
    return (await this.#askAboutRow("/v1/why", table, key)) as RowDiagnosis;
  }

  /** Asks all members which instances of a service they offer, and why they omit others. @param options `node`: only its instances. */
  async whyService(
    service: string,
    options: { readonly node?: string } = {},
  ): Promise<ServiceDiagnosis> {
    const path = withQuery("/v1/why", { service, node: options.node });
    return (await this.#ask(path, [])) as ServiceDiagnosis;
  }

  /**
   * Returns recent transactions of all members with their old and new values, the newest first. The answer says how far
   * back it reaches, and which members did not answer.
   */
  async history(options: HistoryOptions = {}): Promise<HistoryAnswer> {
    const path = withQuery("/v1/history", historyQuery(options));
    const read = (text: string) => parseExactJson(text, valueReader(options)) as HistoryAnswer;
    return await this.#withRetries((node) =>
      this.#connection.json({ method: "GET", path, node }, read),
    );
  }

  /** Returns the total row count of these tables, and the names of any that do not exist. */
  async tableStats(
    tables: readonly string[],
  ): Promise<{ readonly total_row_count: number; readonly invalid_tables: readonly string[] }> {
    return (await this.#ask("/v1/table_stats", { tables })) as Awaited<
      ReturnType<PatinaClient["tableStats"]>
    >;
  }

  /** Returns the 1-based positions of the parameters that are stored in TEXT columns or compared with them. */
  async textParameters(sql: string): Promise<readonly number[]> {
    const { text } = (await this.#ask(withQuery("/v1/parameters", this.#inspection), sql)) as {
      readonly text: readonly number[];
    };
    return text;
  }

  /** Writes a backup of the node's database. @param path an absolute path on the node's machine. */
  async backup(path: string): Promise<void> {
    await this.#post("/v1/backup", { path });
  }

  /** Returns the node's schema, as the statements of a schema file. */
  async schema(): Promise<readonly string[]> {
    const path = withQuery("/v1/schema", this.#inspection);
    return ((await this.#get(path)) as { statements: string[] }).statements;
  }

  /** Shows what `applySchema` would do, without doing it. The files must hold the complete schema. */
  async planSchema(files: readonly SchemaFile[]): Promise<SchemaPlan> {
    return (await this.#ask("/v1/schema/plan", { files })) as SchemaPlan;
  }

  /** Plans CREATE, ALTER and DROP statements as one change. Pass the result's `files` and `plan` to `applySchema`. */
  async draftSchema(sql: string): Promise<SchemaPlan & { readonly files: readonly SchemaFile[] }> {
    return (await this.#ask("/v1/schema/draft", { sql })) as SchemaPlan & { files: SchemaFile[] };
  }

  /**
   * Applies this schema to the whole cluster.
   * @param plan a result of `planSchema`: apply only if neither the schema nor the files have changed since.
   * @param allowDestructive allows what the plan lists in `loses` and `rewrites`.
   * @param allowAbsent allows converting or copying rows while members are absent.
   * @returns the changes, one line each.
   */
  async applySchema(
    files: readonly SchemaFile[],
    {
      plan = null,
      allowDestructive = false,
      allowAbsent = false,
    }: {
      readonly plan?: string | null;
      readonly allowDestructive?: boolean;
      readonly allowAbsent?: boolean;
    } = {},
  ): Promise<readonly string[]> {
    const { changes } = (await this.#order("/v1/schema/apply", {
      files,
      plan,
      allow_destructive: allowDestructive,
      allow_absent: allowAbsent,
    })) as {
      changes: string[];
    };
    return changes;
  }

  /**
   * Reverts the last schema change, whoever made it, and restores what it dropped.
   * @param change revert only if this is the last change still in effect; a refused undo names it. Every undo that
   *   follows another needs it.
   * @param allowAbsent allows converting or copying rows while members are absent.
   * @param allowIncomplete revert even if the node may lack some of the dropped rows.
   * @returns the changes.
   */
  async undoSchema({
    allowDestructive = false,
    allowIncomplete = false,
    allowAbsent = false,
    change = null,
  }: {
    readonly allowDestructive?: boolean;
    readonly allowIncomplete?: boolean;
    readonly allowAbsent?: boolean;
    readonly change?: string | null;
  } = {}): Promise<readonly string[]> {
    const body = {
      allow_destructive: allowDestructive,
      allow_incomplete: allowIncomplete,
      allow_absent: allowAbsent,
      change,
    };
    const { changes } = (await this.#order("/v1/schema/undo", body)) as { changes: string[] };
    return changes;
  }

  /** Adopts rows that are waiting for a lost node that changed their table's primary key. @returns what was done. */
  async adoptRows(): Promise<readonly string[]> {
    const { changes } = (await this.#post("/v1/schema/adopt", {})) as { changes: string[] };
    return changes;
  }

  /** Ends the PostgreSQL session that the problem `migration_blocking` names, on whichever node. @returns what was done. */
  async terminateSession(session: number): Promise<readonly string[]> {
    return ((await this.#order("/v1/schema/terminate", { session })) as { changes: string[] })
      .changes;
  }

  /**
   * Tells the cluster that the absent member with this name or gossip address is gone for good. A node that does not
   * reach a majority of the members refuses, unless `force` is set. @returns its addresses.
   */
  async forgetMember(
    name: string,
    options: { readonly force?: boolean } = {},
  ): Promise<readonly string[]> {
    return (
      (await this.#order("/v1/members/forget", { name, ...options })) as { forgotten: string[] }
    ).forgotten;
  }

  /**
   * Has the cluster erase all values that were deleted or overwritten so far, and waits for that.
   * @param timeout the longest wait in seconds; default 60. The purge goes on after it.
   */
  async purge({ timeout }: { readonly timeout?: number | undefined } = {}): Promise<PurgeReport> {
    return (await this.#order("/v1/purge", { timeout })) as PurgeReport;
  }

  /**
   * Undoes transactions, or what a token or a node wrote in a period, and leaves later writes as they are. Without `apply`
   * it only returns the plan. Repeating it does no harm.
   */
  async revert(options: RevertOptions): Promise<RevertAnswer> {
    const { transactions, token, node: name, since, until, apply, limit } = options;
    const period = { token, node: name, since, until };
    const allowed = { allow_incomplete: options.allowIncomplete };
    const body = JSON.stringify({ transactions, ...period, apply, ...allowed, limit });
    const read = (text: string) => parseExactJson(text, valueReader(options)) as RevertAnswer;
    const attempt = (node: URL) =>
      this.#connection.json({ method: "POST", path: "/v1/revert", body, node }, read);
    return await this.#once.send({ retries: 0, hasKey: false, attempt });
  }

  /** Takes one step of `patina members revoke`, which also makes the signatures. */
  async revokeMember(request: RevokeRequest): Promise<RevokeAnswer> {
    return (await this.#order("/v1/members/revoke", request)) as RevokeAnswer;
  }

  /** Asks all members when each API token was last used. Needs a token with `admin = true`. */
  async tokenUses(): Promise<TokenUseList> {
    return (await this.#get("/v1/tokens/uses")) as TokenUseList;
  }

  /** Publishes the given decrees (statements that the cluster's CA has signed, as for `patina token --cluster`), and lists all. */
  async decrees(signed: readonly SignedDecree[] = []): Promise<DecreesAnswer> {
    return (await this.#order("/v1/decrees", { decrees: signed })) as DecreesAnswer;
  }

  /**
   * Takes the node out of the cluster for good, and stops it. With `force` it leaves even if it cannot hand over its
   * versions or its vote. @returns what was done.
   */
  async leave({ force = false }: { readonly force?: boolean } = {}): Promise<readonly string[]> {
    if (this.#connection.count > 1)
      throw new TypeError("leave needs a client with the URL of one node");
    return ((await this.#order("/v1/leave", { force })) as { changes: string[] }).changes;
  }

  /**
   * The voters that agree on locks and chosen keys.
   * @param order a body of `POST /v1/agreement`, to carry out first.
   */
  async agreement(order?: object): Promise<AgreementStatus> {
    const path = "/v1/agreement";
    return (await (order ? this.#order(path, order) : this.#get(path))) as AgreementStatus;
  }

  /**
   * Writes up to 1,000 entries of the node's `patina_left_out` again, unless another node has done so.
   * @param allowRecreated write even to a table or column that was dropped and created again.
   * @param allowOverwrite write even over a later write or a delete.
   * @param allowAbsent go on even if absent members may have applied the same writes.
   * @returns the entries that remain in the list.
   */
  async applyLeftOut(
    ids: readonly number[],
    {
      allowRecreated = false,
      allowOverwrite = false,
      allowAbsent = false,
    }: {
      readonly allowRecreated?: boolean;
      readonly allowOverwrite?: boolean;
      readonly allowAbsent?: boolean;
    } = {},
  ): Promise<readonly { readonly id: number; readonly error: string }[]> {
    const answer = await this.#order("/v1/left-out/apply", {
      ids,
      allow_recreated: allowRecreated,
      allow_overwrite: allowOverwrite,
      allow_absent: allowAbsent,
    });
    return (answer as { failed: { id: number; error: string }[] }).failed;
  }

  /** Merges again the versions whose merge failed on the node. @returns what was done. */
  async retryVersions(): Promise<readonly string[]> {
    const { changes } = (await this.#order("/v1/quarantine/retry", {})) as { changes: string[] };
    return changes;
  }

  /**
   * Controls canary tables.
   * - `start`: some nodes apply new writes to these tables, and all others hold them back.
   * - `release`: all nodes apply the writes so far.
   * - `stop`: all nodes apply the writes so far, and all later ones.
   * @param first names of the nodes that apply writes first; null for one per region.
   * @param after seconds until the other nodes apply a write too; null to wait for a release.
   * @returns the effects, one line each.
   */
  async canary(
    order: "start" | "release" | "stop",
    tables: readonly string[],
    {
      first = null,
      after = null,
    }: { readonly first?: readonly string[] | null; readonly after?: number | null } = {},
  ): Promise<readonly string[]> {
    const { changes } = (await this.#order("/v1/canary", { order, tables, first, after })) as {
      changes: string[];
    };
    return changes;
  }

  /**
   * Changes what is registered in the service catalog. `docs/reference/http.md` describes the body of each action.
   * @returns the changes, one line each.
   */
  async changeServices(
    action: "register" | "deregister" | "maintenance" | "heartbeat" | "confirm",
    body: object,
  ): Promise<readonly string[]> {
    const { changes } = (await this.#post(`/v1/services/${action}`, body)) as { changes: string[] };
    return changes;
  }

  /** Makes the node reload its configuration. @returns the changes, one line each. */
  async reload(): Promise<readonly string[]> {
    const { changes } = (await this.#post("/v1/reload", {})) as { changes: string[] };
    return changes;
  }

  /** Aborts all running requests and subscriptions. */
  close(): void {
    this.#connection.close();
  }

  #get(path: string): Promise<unknown> {
    const limitMs = msOf(usualSeconds.query);
    return this.#withRetries((node) =>
      this.#connection.json({ method: "GET", path, node, limitMs }),
    );
  }

  /** Posts a request that concerns one specific node, and so must not fail over. */
  #post(path: string, body: unknown, node = this.#connection.node): Promise<unknown> {
    return this.#connection.json({ method: "POST", path, body: JSON.stringify(body), node });
  }

  /** Posts a request that changes nothing. */
  #ask(path: string, body: unknown): Promise<unknown> {
    return this.#withRetries((node) => this.#post(path, body, node));
  }

  #askAboutRow(route: string, table: string, key: readonly Parameter[]): Promise<unknown> {
    const path = withQuery(route, { table });
    const body = `[${key.map((value) => parameterText(value, "the key")).join(",")}]`;
    return this.#withRetries((node) => this.#connection.json({ method: "POST", path, body, node }));
  }

  /** Posts a change of the whole cluster, which any node can make. */
  #order(path: string, body: unknown): Promise<unknown> {
    const attempt = (node: URL) => this.#post(path, body, node);
    return this.#once.send({ retries: 0, hasKey: false, attempt });
  }

  /** Runs a request with retries. Use it only for requests that change nothing. */
  async #withRetries<T>(attempt: (node: URL) => Promise<T>, signal?: AbortSignal): Promise<T> {
    try {
      return await repeat(this.#connection, { retries: this.#retries, attempt, signal });
    } catch (error) {
      throw ofRead(error);
    }
  }
}

/** @param seconds 0 means no limit. */
function msOf(seconds: number): number {
  return seconds > 0 ? seconds * 1000 : Infinity;
}

/** A random UUID. Pages served over plain HTTP have no `crypto.randomUUID`. */
function randomKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12})$/, "$1-$2-4$3-8$4-$5");
}

function withQuery(
  path: string,
  query: Readonly<Record<string, string | number | boolean | undefined>>,
): string {
  const entries = Object.entries(query).filter(([, value]) => value !== undefined);
  if (entries.length === 0) return path;
  return `${path}?${new URLSearchParams(entries.map(([name, value]) => [name, String(value)])).toString()}`;
}
