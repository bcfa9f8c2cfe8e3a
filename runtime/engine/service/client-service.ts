/**
 * Carries out client requests, whatever the front end (HTTP, PostgreSQL and so on): binds parameters, checks permissions, and
 * applies limits and waits. A front end parses a request, calls this service and writes the answer.
 */
import { withSqliteNumbers } from "../../../core/sql/sql-text.ts";
import {
  pragmaInTransaction,
  transactionPragma,
} from "../../base/sqlite/text/refused-statements.ts";
import { rm } from "node:fs/promises";
import type { ApiConfig, TokenConfig } from "../config/node-config.ts";
import { Authenticator } from "../rights/authenticator.ts";
import { Inspections } from "../rights/inspections.ts";
import { isForQueries } from "../rights/own-tables.ts";
import type { ResultColumn } from "../rights/sql-inspector.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import type { RevertAnswer } from "../../client/wire/revert.ts";
import { revertAnswerOf, type RevertRequest, revertMs } from "./revert/questions.ts";
import type { OperatorCommand } from "./operator-command.ts";
import {
  reportOf,
  type SchemaReport,
  type ScriptReport,
  scriptReportOf,
} from "./schema-service.ts";
import { type CanaryRequest, canaryOrderOf } from "./canary-service.ts";
import { answerKey } from "./request-fingerprint.ts";
import { type CatalogCommand, catalogOff } from "./catalog-service.ts";
import { ConcurrencyLimit } from "./limits/concurrency-limit.ts";
import { type HeldRight, HeldRights, whileHeld, withCurrentSchema } from "./held-rights.ts";
import { withoutHiddenValues } from "./hidden-values.ts";
import { hints } from "./hints.ts";
import { TokenExpiry } from "./token-expiry.ts";
import type { TokenUses } from "../rights/token-uses.ts";
import { LiveService } from "./live-service.ts";
import {
  type LineForm,
  type NodeService,
  type PeersWanted,
  type QueryResult,
  ServiceError,
  type Statement,
  type TransactRequest,
  type TransactResult,
  type WholeResult,
  Withdrawal,
} from "./node-service.ts";
import {
  type BeginOptions,
  type Committed,
  OpenTransaction,
  type TransactionHost,
  type UsedTables,
} from "./open-transaction.ts";
import { waitForNumbers } from "../store/sequences/number-wait.ts";
import { ParameterBinder } from "./parameter-binder.ts";
import {
  type Access,
  afterwards,
  type Caller,
  type Permitted,
  Permissions,
} from "./permissions.ts";
import { type ListedTable, listTables } from "./table-list.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { CellOrigin } from "../store/merge/row-origins.ts";
import { LockHolders } from "./locks/lock-holders.ts";
import { type TransactionLimits, transactionLimits } from "./transaction-log.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import type { PurgeReport } from "../../client/wire/node-status.ts";
import type { RevokeAnswer, RevokeRequest } from "../../client/wire/revocation.ts";
import type { ClusterLocks } from "./locks/cluster-locks.ts";
import type { NodeMigrationLock } from "./migration-lock/node-migration-lock.ts";
import type { DecreesAnswer, SignedDecree } from "../../client/wire/decrees.ts";
import { sizeOfStatements } from "./query-rules.ts";
import { isReadable, whenReadable } from "./readable.ts";
import { RequestSlots, type Slot } from "./limits/request-slots.ts";

/** Default timeouts, in ms. */
export const usualMs = {
  /** A write blocks every other writer, so it always has a limit. */
  transaction: 300_000,
  query: 60_000,
  /** Waiting for peers, or for a version to be applied here. */
  wait: 5_000,
};

/** How long the span of a write waits for the last member to apply it. */
const spreadMs = 60_000;
const longestMs = 2 ** 31 - 1;

export interface ClientServiceOptions {
  readonly node: NodeService;
  /** The API's tokens and limits, which apply to every front end. */
  readonly config: Pick<ApiConfig, "tokens" | "maxConcurrent" | "maxStreams"> &
    Partial<Pick<ApiConfig, "heldBytes">>;
  /** While there are no tokens, true admits every client and false admits none. See `FrontEnds.mayBeOpen`. */
  readonly mayBeOpen: boolean;
  /** Called when a statement is refused for lack of permission. */
  readonly denied: () => void;
  /** Only the node's main process has one, and only there can a transaction change the schema. */
  readonly migrationLock?: NodeMigrationLock;
  /** Only the main process has cluster-wide locks. Without them, locks hold only among the sessions of this service. */
  readonly locks?: ClusterLocks;
  /** Overrides the limits of transactions over several round trips. */
  readonly limits?: Partial<TransactionLimits>;
}

export interface WriteRequest {
  readonly statements: readonly Statement[];
  /** The timeout in ms; null for no limit. */
  readonly timeoutMs: number | null;
  readonly idempotencyKey: string | null;
  /** If a statement changes no row, the transaction is rolled back. */
  readonly mustChange: boolean;
  /** Registers a function that cancels the transaction, even while it runs. */
  readonly onAbandoned?: ((cancel: () => void) => void) | undefined;
  /** The peers to wait for after the commit, and for how long (null: no limit). */
  readonly wait: { readonly peers: PeersWanted; readonly timeoutMs: number | null } | null;
  /** Receives the write's progress; null if the write is not traced. */
  readonly observer: WriteObserver | null;
}

/** Follows a write until every member has applied it, for traces. */
export interface WriteObserver {
  /** The transaction is durable here. `version`: null when nothing replicated changed. */
  committed(version: number | null, statements: number): void;
  /** The last call, with how many of the wanted members have applied the write. */
  spread(applied: number, wanted: number): void;
  failed(why: string): void;
}

export interface PeersReached {
  readonly wanted: number;
  readonly applied: number;
}

export type WriteAnswer = TransactResult & { readonly peers: PeersReached | null };

export interface ReadRequest {
  readonly statement: Statement;
  /** The timeout in ms; null for no limit. */
  readonly timeoutMs: number | null;
  /** Read-your-writes: nothing is read before this version is applied here. */
  readonly version: {
    readonly actorId: string;
    readonly version: number;
    /** How long to wait for the version, in ms; null for no limit. */
    readonly waitMs: number | null;
  } | null;
  /** See `QueryRequest`. */
  readonly maxRowBytes?: number;
  /** See `QueryRequest`. */
  readonly allowIncomplete?: boolean;
  /** See `QueryRequest`. */
  readonly lines?: LineForm;
  /** Called only if the answer is not immediate. The signal aborts when the client stops waiting. */
  readonly abandoned: () => AbortSignal;
  /** Called if the statement waits to be inspected. The signal ends that wait with its reason. */
  readonly interrupted?: () => AbortSignal;
}

/** Rows that come in batches. The caller must always close it, even after an error. */
export interface OpenAnswer extends QueryResult {
  readonly type: "open";
  /** The caller's permission to read these rows. Losing it ends the answer. */
  readonly right: HeldRight;
  close(): void;
}

export type ReadAnswer = (WholeResult & { readonly type: "whole" }) | OpenAnswer;

export class ClientService {
  readonly node: NodeService;
  readonly migrationLock: NodeMigrationLock | undefined;
  readonly locks: ClusterLocks | undefined;
  readonly tokens: Authenticator;
  readonly slots: RequestSlots;
  /** The limit on requests that wait for nothing but a reader. */
  readonly running: ConcurrencyLimit;
  /** The limit on live streams and long-polling requests, which may stay open indefinitely. */
  readonly streams: ConcurrencyLimit;
  readonly mayBeOpen: boolean;
  readonly permissions: Permissions;
  readonly live: LiveService;
  readonly #inspections: Inspections;
  readonly #binder = new ParameterBinder(() => this.node.schema().statements);
  readonly #held = new HeldRights();
  readonly #expiry = new TokenExpiry(() => void this.#held.review());
  readonly #host: TransactionHost;
  readonly #discardSchema: () => void;

  constructor({
    node,
    config,
    mayBeOpen,
    denied,
    limits,
    migrationLock,
    locks,
  }: ClientServiceOptions) {
    this.migrationLock = migrationLock;
    this.locks = locks;
    this.node = node;
    this.mayBeOpen = mayBeOpen;
    this.tokens = new Authenticator(config.tokens, mayBeOpen);
    this.#expiry.watch(this.tokens.expiriesMs);
    this.slots = new RequestSlots(config.maxConcurrent, config.heldBytes);
    this.running = this.slots.of.running;
    this.streams = new ConcurrencyLimit(config.maxStreams, "live streams in progress");
    this.#inspections = new Inspections(() => node.schema().statements);
    this.permissions = new Permissions(this.tokens, this.#inspections, denied);
    const { permissions } = this;
    this.live = new LiveService({ node, permissions, binder: this.#binder, held: this.#held });
    const room = { limits: { ...transactionLimits, ...limits }, bytes: 0, keptBytes: 0 };
    this.#host = {
      node,
      migrationLock,
      locks,
      permissions,
      binder: this.#binder,
      held: this.#held,
      slots: this.slots,
      holders: new LockHolders(),
      room,
      permit: (...args) => this.#permitWrite(...args),
    };
    this.#discardSchema = node.onSchema(() => {
      this.#inspections.discard();
      void this.#held.review();
    });
  }

  /** Replaces the tokens. Callers without a valid one are refused from now on, and their running requests end. */
  reloadTokens(tokens: readonly TokenConfig[]): void {
    this.tokens.reload(tokens);
    this.#expiry.watch(this.tokens.expiriesMs);
    void this.#held.review();
  }

  /** When this process last accepted each token. A token with an open session, stream or request is in use now. */
  async tokenUses(): Promise<TokenUses> {
    await this.#held.review();
    return this.tokens.uses;
  }

  close(): void {
    this.#expiry.close();
    this.#discardSchema();
    this.#inspections.close();
  }

  /** For long-running requests: the returned signal aborts when the caller loses this access. */
  hold(caller: Caller, access: Access): HeldRight {
    return this.#held.hold(() => this.permissions.access(caller, access));
  }

  /** Begins a transaction over several round trips. The caller must end it. */
  begin(caller: Caller, options: BeginOptions): OpenTransaction {
    return new OpenTransaction(this.#host, caller, options);
  }

  /** Runs the statements in one transaction. @throws ServiceError if no transaction was begun */
  async transact(caller: Caller, request: WriteRequest): Promise<WriteAnswer> {
    const { observer, wait } = request;
    const slot = this.slots.take("writer");
    const writes = new Set<string>();
    try {
      if (request.statements.length === 0) {
        throw new ServiceError("no_statements", "at least 1 statement is required");
      }
      const result = await this.#run(caller, request, writes, slot);
      if (result.type === "failed") {
        observer?.failed(result.error.message);
        return { ...result, error: asRefusal(result.error), peers: null };
      }
      observer?.committed(result.version, request.statements.length);
      if (observer !== null && result.version !== null) {
        void this.node.waitPeers(result.version, "all", spreadMs, result.author).then(
          ({ applied, wanted }) => observer.spread(applied, wanted),
          () => observer.failed("the node stopped before every member had applied the write"),
        );
      }
      const peers = wait === null ? null : await this.#wait(result, wait, writes, slot);
      return { peers, ...result };
    } catch (error) {
      observer?.failed((error as Error).message);
      throw error instanceof ServiceError ? asRefusal(error) : error;
    } finally {
      slot.release();
    }
  }

  /**
   * The caller may lose permission while the transaction is queued. It is then withdrawn.
   * @param writes receives the tables that the statements write
   */
  async #run(
    caller: Caller,
    request: WriteRequest,
    writes: Set<string>,
    slot: Slot,
  ): Promise<TransactResult> {
    const { timeoutMs, mustChange, idempotencyKey: key } = request;
    const { name } = this.permissions.principalOf(caller);
    const idempotencyKey = key === null ? null : answerKey(name, key);
    const statements: Statement[] = [];
    const withdrawal = new Withdrawal();
    request.onAbandoned?.(() =>
      withdrawal.withdraw(new ServiceError("refused", "the request was cancelled"), true),
    );
    const permitAgain = async (): Promise<void> => {
      for (const statement of statements) await this.#permitWrite(caller, statement, writes);
    };
    const held = this.#held.watch(permitAgain, (why) => withdrawal.withdraw(why));
    let refused: number | null = null;
    const permitAll = async (): Promise<void> => {
      const slice = new TimeSlice();
      for (let i = 0; i < request.statements.length; i++) {
        if (i > 0 && slice.isOver) await slice.next();
        refused = i;
        const bound = (statements[i] ??= this.#binder.bind(request.statements[i] as Statement));
        const permitted = this.#permitWrite(caller, bound, writes);
        if (permitted instanceof Promise) await permitted;
        refused = null;
      }
      if (withdrawal.why !== null) throw withdrawal.why;
    };
    // A node that is still joining may lack the statements' tables, which is no fault of the client's (RD04).
    const permitOnceReady = (): Promise<void> =>
      permitAll().catch(async (error: unknown) => {
        const isInvalid = error instanceof ServiceError && error.code === "sql";
        if (!isInvalid || this.node.unready === null) throw error;
        refused = null;
        // Waits for readiness by way of an empty transaction, which is delayed or refused like any other.
        await this.node.transact({ statements: [], timeoutMs, idempotencyKey: null, withdrawal });
        await permitAll();
      });
    try {
      return await withCurrentSchema(this.node, permitOnceReady, async (_, schemaVersion) => {
        const asked: TransactRequest = {
          statements,
          timeoutMs,
          idempotencyKey,
          mustChange,
          withdrawal,
          limit: this.permissions.principalOf(caller).limit,
          token: name,
          schemaVersion,
          atFence: "fail",
          tables: [...writes],
        };
        const fromMs = performance.now();
        let result = await this.node.transact(asked);
        if (result.type === "failed") result = await this.#retry(asked, result, fromMs, slot);
        if (result.type === "committed") return result;
        const { code } = result.error;
        if (withdrawal.why !== null && code === "refused") throw withdrawal.why;
        if (code === "schema_changed") throw result.error;
        const principal = this.permissions.principalOf(caller);
        const schema = this.node.schema().statements;
        return { ...result, error: withoutHiddenValues(result.error, principal, writes, schema) };
      });
    } catch (error) {
      if (refused === null || !(error instanceof ServiceError)) throw error;
      return { type: "failed", statement: refused, error, seconds: 0 };
    } finally {
      this.#held.discard(held);
    }
  }

  /** Runs a failed transaction again while only a migration or a lack of sequence numbers stops it. @param fromMs when it first began */
  async #retry(
    request: TransactRequest,
    failed: TransactResult,
    fromMs: number,
    slot: Slot,
  ): Promise<TransactResult> {
    const leftMs = (): number | null =>
      request.timeoutMs && request.timeoutMs - (performance.now() - fromMs);
    let result = failed;
    for (let tries = 0; result.type === "failed"; tries++) {
      const { fence, error } = result;
      const numbers = waitForNumbers(result, tries, leftMs());
      if (numbers === null && fence === undefined) break;
      slot.moveTo(numbers === null ? "migration" : "numbers", sizeOfStatements(request.statements));
      await numbers;
      result = await this.node.transact({
        ...request,
        timeoutMs: leftMs(),
        atFence: fence ?? "fail",
      });
      if (fence === undefined || result.type === "committed" || result.fence === undefined)
        continue;
      // The wait for the migration has timed out. The first error's message is kept, since only it names the table.
      const { code, hint } = result.error;
      return { ...result, error: new ServiceError(code, error.message, { hint }) };
    }
    return result;
  }

  /** @param writes receives the tables that the statement writes. @returns whether it only reads */
  #permitWrite(
    caller: Caller,
    statement: Statement,
    writes: Set<string>,
    inspected?: (tables: UsedTables) => void,
  ): boolean | Promise<boolean> {
    const pragma = transactionPragma(statement.sql);
    // Triggers may enforce rules, or keep an audit log.
    if (pragma === "fire_triggers") this.permissions.access(caller, "admin");
    if (pragma !== null) return false;
    return afterwards(this.permissions.statement(caller, statement), ({ inspection }) => {
      if (inspection.type !== "statement") return inspection.readonly;
      inspected?.(inspection);
      for (const table of inspection.writes) writes.add(table);
      if (inspection.reads[0] === "sqlite_schema") refusePragma(statement);
      if (inspection.reads.some(isForQueries)) {
        throw new ServiceError("refused", "replication state cannot be read in a transaction", {
          hint: hints.useQuery,
        });
      }
      return inspection.readonly && !inspection.savepoint;
    });
  }

  async #wait(
    { version, author: actor }: Omit<Committed, "tables">,
    { peers, timeoutMs }: NonNullable<WriteRequest["wait"]>,
    writes: ReadonlySet<string>,
    slot: Slot,
  ): Promise<PeersReached> {
    const hasRoom = slot.tryMoveTo(typeof peers === "number" ? "peers" : "members");
    // The write is committed, so it cannot be refused any more. Without a free slot, it is answered as if its wait had timed out.
    return await this.node.waitPeers(
      version ?? 0,
      peers,
      hasRoom ? (timeoutMs ?? longestMs) : 0,
      actor,
      [...writes],
    );
  }

  /** Waits until the node has a complete copy of the cluster's data, but not for long. @throws ServiceError */
  whenReadable(timeoutMs: number | null = null): Promise<void> {
    return whenReadable(this.node, this.slots, timeoutMs);
  }

  /** Waits as `wait=1` does, for a transaction of `begin`. @param timeoutMs may be Infinity @returns whether a peer has it */
  async awaitPeer(committed: Committed, timeoutMs: number): Promise<boolean> {
    const slot = this.slots.take("running");
    const wait = { peers: 1, timeoutMs: timeoutMs < Infinity ? timeoutMs : null };
    const { applied, wanted } = await this.#wait(committed, wait, committed.tables, slot).finally(
      () => slot.release(),
    );
    return applied >= wanted;
  }

  /** Runs one read-only statement. @throws ServiceError */
  async query(caller: Caller, request: ReadRequest): Promise<ReadAnswer> {
    const { timeoutMs, version, maxRowBytes = Infinity, allowIncomplete = false } = request;
    if (!allowIncomplete && !isReadable(this.node)) await this.whenReadable(timeoutMs);
    const statement = this.#binder.bind(request.statement);
    const check = (): Permitted | Promise<Permitted> => this.permissions.read(caller, statement);
    let held: HeldRight | null = null;
    let inspecting: Promise<Permitted> | null = null;
    const slot = this.slots.take("running");
    const close = (): void => {
      held?.release();
      slot.release();
    };
    try {
      if (version !== null) {
        await check();
        held = this.#held.hold(check);
        await this.#waitForVersion(version, held, slot);
        slot.moveTo("running");
      }
      // A short query finishes without yielding, so the queries of one batch do not count against the limit together.
      const knownVersion = this.node.schema().version;
      const permitted = check();
      if (permitted instanceof Promise && request.interrupted !== undefined)
        await whileHeld({ signal: request.interrupted() }, (inspecting = permitted));
      const { prompt } = permitted instanceof Promise ? await permitted : permitted;
      const whole = prompt ? this.node.queryNow(statement, knownVersion) : null;
      if (whole !== null) {
        close();
        return { type: "whole", columns: whole.columns, rows: whole.rows };
      }
      let signal: AbortSignal | null = null;
      return await withCurrentSchema(this.node, check, async (_, schemaVersion) => {
        const right = (held ??= this.#held.hold(check));
        signal ??= AbortSignal.any([right.signal, request.abandoned()]);
        const asked = this.node.query({
          ...statement,
          timeoutMs,
          signal,
          schemaVersion,
          maxRowBytes,
          allowIncomplete,
          lines: request.lines,
        });
        const { columns, batches } = await whileHeld(right, asked);
        return { type: "open", columns, batches, right, close } as const;
      });
    } catch (error) {
      // An interrupted statement stays in the inspector's queue, so it keeps its slot until it has been inspected.
      if (inspecting === null) close();
      else void inspecting.then(close, close);
      throw error;
    }
  }

  async #waitForVersion(
    { actorId, version, waitMs }: NonNullable<ReadRequest["version"]>,
    held: HeldRight,
    slot: Slot,
  ): Promise<void> {
    // Requests that wait for one node's versions must not keep out those whose version is here.
    if (this.slots.of.version.isFull && (await this.node.waitApplied(actorId, version, 0))) return;
    slot.moveTo("version");
    const timeoutMs = waitMs ?? longestMs;
    if (await whileHeld(held, this.node.waitApplied(actorId, version, timeoutMs))) return;
    throw new ServiceError(
      "version_timeout",
      `version ${version} of ${actorId} has not been applied here within ${timeoutMs / 1000} s`,
      { hint: hints.waitLonger },
    );
  }

  /**
   * The first value of each query. Together they count as one request, with one permission check.
   * @throws ServiceError
   */
  async firstValues(
    caller: Caller,
    statements: readonly Statement[],
  ): Promise<WholeResult["rows"][number]> {
    const check = async (): Promise<void> => {
      for (const statement of statements) await this.permissions.read(caller, statement);
    };
    this.running.enter();
    const held = this.#held.hold(check);
    const { signal } = held;
    try {
      return await withCurrentSchema(this.node, check, (_, schemaVersion) =>
        whileHeld(held, this.#firstValues(statements, signal, schemaVersion)),
      );
    } finally {
      held.release();
      this.running.leave();
    }
  }

  async #firstValues(
    statements: readonly Statement[],
    signal: AbortSignal,
    schemaVersion: number,
  ): Promise<WholeResult["rows"][number]> {
    const values = [];
    for (const statement of statements) {
      const asked = { ...statement, signal, schemaVersion, timeoutMs: usualMs.query };
      const { batches } = await this.node.query(asked);
      let first: WholeResult["rows"][number] | undefined;
      for await (const rows of batches) first ??= rows[0];
      values.push(first?.[0] ?? null);
    }
    return values;
  }

  /** The numbers of the statement's parameters that are used as TEXT. @throws ServiceError */
  async textParameters(caller: Caller, statement: Statement): Promise<readonly number[]> {
    this.running.enter();
    try {
      await this.permissions.statement(caller, statement);
      const { name } = this.permissions.principalOf(caller);
      const { texts } = await this.#inspections.inspect(
        withSqliteNumbers(statement.sql),
        name,
        true,
      );
      return texts ?? [];
    } finally {
      this.running.leave();
    }
  }

  /** The tables and views that the caller may read. @throws ServiceError */
  async tables(caller: Caller, allowIncomplete = false): Promise<readonly ListedTable[]> {
    if (!allowIncomplete) await this.whenReadable();
    this.running.enter();
    try {
      return await listTables(this.node, this.#inspections, this.permissions.principalOf(caller));
    } finally {
      this.running.leave();
    }
  }

  /** Which versions wrote the values of the row with this primary key. @throws ServiceError */
  async origins(
    caller: Caller,
    table: string,
    key: readonly Value[],
  ): Promise<readonly CellOrigin[]> {
    const folded = foldCase(table);
    this.permissions.tables(caller, [folded]);
    await this.whenReadable();
    const name = this.node.schema().tables.find((known) => foldCase(known) === folded);
    if (name === undefined)
      throw new ServiceError("not_found", `no such replicated table: ${table}`);
    const slot = this.slots.take("writer");
    try {
      const origins = await this.node.origins(name, key);
      if (origins) return origins;
      throw new ServiceError("not_found", `no row with this key in ${name}`, {
        hint: "send one value per key column, in the order of the PRIMARY KEY clause",
      });
    } finally {
      slot.release();
    }
  }

  /** Whether a statement only reads, and the columns of its result. @throws ServiceError */
  async describe(
    caller: Caller,
    statement: Statement,
  ): Promise<{ readonly readonly: boolean; readonly columns: readonly ResultColumn[] }> {
    const { readonly } = (await this.permissions.statement(caller, statement)).inspection;
    const { name } = this.permissions.principalOf(caller);
    const { columns } = await this.#inspections.inspect(statement.sql, name, true);
    if (columns !== undefined || !readonly) return { readonly, columns: columns ?? [] };
    // Only a reader knows the columns of pragmas and of internal tables.
    const over = new AbortController();
    const request = {
      statement,
      timeoutMs: usualMs.wait,
      version: null,
      abandoned: () => over.signal,
    };
    const answer = await this.query(caller, request);
    over.abort();
    if (answer.type === "open") answer.close();
    return {
      readonly,
      columns: answer.columns.map((column) => ({ name: column, declared: null })),
    };
  }

  /** Copies the database. The copy is deleted if the caller loses access meanwhile. @throws ServiceError */
  async backup(caller: Caller, path: string): Promise<void> {
    this.permissions.access(caller, "admin");
    const held = this.hold(caller, "admin");
    const copied = this.node.backup(path);
    try {
      await whileHeld(held, copied);
    } catch (error) {
      if (held.signal.aborted) void copied.then(() => rm(path, { force: true })).catch(() => {});
      if (!(error instanceof ServiceError) || error.code !== "sql") throw error;
      throw new ServiceError("bad_parameter", error.message);
    } finally {
      held.release();
    }
  }

  /** Reports what changing the whole cluster to this schema would do. @throws ServiceError */
  async planSchema(caller: Caller, schema: readonly SchemaSource[]): Promise<SchemaReport> {
    this.permissions.access(caller, "admin");
    await this.whenReadable();
    return await reportOf(this.node, schema);
  }

  /** Like `planSchema`, for CREATE, ALTER and DROP. @throws ServiceError */
  async planScript(caller: Caller, script: string): Promise<ScriptReport> {
    this.permissions.access(caller, "admin");
    await this.whenReadable();
    return await scriptReportOf(this.node, this.#inspections, script);
  }

  /** @returns one line per change made @throws ServiceError */
  async operate(
    caller: Caller,
    command: OperatorCommand | { readonly type: "orderCanary"; readonly order: CanaryRequest },
  ): Promise<readonly string[]> {
    this.permissions.access(caller, "admin");
    if (command.type !== "orderCanary") return await this.node.operate(command);
    return await this.node.operate({ ...command, order: canaryOrderOf(this.node, command.order) });
  }

  /** A heartbeat needs no slot: nothing may keep it out, and it never waits long. @returns one line per change made @throws ServiceError */
  async changeCatalog(caller: Caller, command: CatalogCommand): Promise<readonly string[]> {
    const slot = command.action === "heartbeat" ? null : this.slots.take("catalog");
    try {
      const changes = await this.node.changeCatalog(this.permissions.principalOf(caller), command);
      if (changes) return changes;
      throw new ServiceError("refused", catalogOff.message, catalogOff);
    } finally {
      slot?.release();
    }
  }

  /** Tells the cluster that an absent member is gone for good. @returns its addresses */
  async forgetMember(caller: Caller, name: string, force = false): Promise<readonly string[]> {
    this.permissions.access(caller, "admin");
    const addresses = await this.node.forgetMember(name, force);
    if (addresses.length > 0) return addresses;
    throw new ServiceError("not_found", `no such member: ${name}`, {
      hint: "give a name or gossip address that patina members or patina doctor shows",
    });
  }

  /** A revert shows and writes whatever the reverted transactions did, so it takes an administrator. @throws ServiceError */
  async revert(caller: Caller, request: Omit<RevertRequest, "token">): Promise<RevertAnswer> {
    this.permissions.access(caller, "admin");
    const { name: token } = this.permissions.principalOf(caller);
    const options = { only: "self", timeoutMs: revertMs } as const;
    return revertAnswerOf(await this.node.askMembers("revert", { ...request, token }, options));
  }

  /** Has the cluster purge all that its members hold now, and waits until they have erased it. */
  async purge(caller: Caller, timeoutMs: number): Promise<PurgeReport> {
    this.permissions.access(caller, "admin");
    return await this.node.purge(timeoutMs);
  }

  /** See `NodeService.terminateSession`. */
  async terminateSession(caller: Caller, id: number): Promise<string> {
    this.permissions.access(caller, "admin");
    return await this.node.terminateSession(id);
  }

  /** See `NodeService.revokeMember`. */
  async revokeMember(caller: Caller, request: RevokeRequest): Promise<RevokeAnswer> {
    this.permissions.access(caller, "admin");
    return await this.node.revokeMember(request);
  }

  /** See `NodeService.decrees`. */
  async decrees(caller: Caller, signed: readonly SignedDecree[]): Promise<DecreesAnswer> {
    this.permissions.access(caller, "admin");
    return await this.node.decrees(signed);
  }

  /** See `NodeService.leave`. */
  async leave(caller: Caller, force: boolean): Promise<readonly string[]> {
    this.permissions.access(caller, "admin");
    return await this.node.leave(force);
  }

  /** Reloads the configuration, including the schema files. @returns one line per change */
  async reload(caller: Caller): Promise<readonly string[]> {
    this.permissions.access(caller, "admin");
    return await this.node.reload();
  }
}

/** A transaction runs no other pragmas, not even read-only ones. */
function refusePragma({ sql }: Statement): void {
  if (!/^\s*pragma\b/i.test(sql)) return;
  throw new ServiceError("refused", pragmaInTransaction.why, { hint: pragmaInTransaction.hint });
}

/** Reports the store's SQLITE_AUTH errors with the same code as this service's own refusals. */
function asRefusal(error: ServiceError): ServiceError {
  return error.code === "sql" && error.sqlite === "SQLITE_AUTH"
    ? new ServiceError("refused", error.message, { hint: error.hint })
    : error;
}
