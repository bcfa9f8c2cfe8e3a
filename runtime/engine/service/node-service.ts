/**
 * The interface of a running node. `client-service.ts` calls it on behalf of clients and enforces their permissions and
 * limits. Front ends are tested against a small stand-in node.
 */
import type { AwaitedMember } from "../../../core/members/waiting.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type {
  AgreementStatus,
  Member,
  Problem,
  PurgeReport,
  Status,
} from "../../client/wire/node-status.ts";
import type { Principal, WriteLimit } from "../rights/authenticator.ts";
import type { CellOrigin } from "../store/merge/row-origins.ts";
import type { RowEffect } from "../store/plan/row-effects.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import type { GeneratedKeys } from "../store/tables/key-runs.ts";
import type { AgreementApi, AgreementOrder } from "./agreement-service.ts";
import type { CatalogCommand, CatalogStatus } from "./catalog-service.ts";
import type { AskMembers } from "./member-questions.ts";
import type { LiveQueries } from "./live.ts";
import type { ReleasedErrorCode } from "./released-codes.ts";
import type { OperatorCommand } from "./operator-command.ts";
import type { CurrentValues } from "../../base/sqlite/current-values.ts";
import type { RevokeAnswer, RevokeRequest } from "../../client/wire/revocation.ts";
import type { WaitingWrites } from "../../../core/node/store.ts";
import type { Silence } from "../../../core/node/event.ts";
import type { DecreesAnswer, SignedDecree } from "../../client/wire/decrees.ts";

/** Bound parameters: by position for plain `?`, or by name with the prefix that SQLite shows (`:a`, `@a`, `$a`, `?1`). */
export type Parameters = readonly Value[] | Readonly<Record<string, Value>>;

/** One SQL statement with its parameters. */
export interface Statement {
  readonly sql: string;
  /** The client's text, if variables were renamed in `sql`. Column names come from this text. */
  readonly original?: string;
  readonly parameters: Parameters;
  /**
   * The indexes or names of the parameters that came as JSON lists of numbers. Each is a BLOB if its numbers are bytes,
   * and else its JSON, until `lists/number-lists.ts` decides.
   */
  readonly numberLists?: readonly (number | string)[];
  /** What the history shows in place of a statement that was translated. */
  readonly asSent?: Pick<Statement, "sql" | "parameters"> | undefined;
}

/** The codes of a `ServiceError`. Later releases may add more. */
export type ServiceErrorCode =
  /** The statement is invalid or violates a constraint. `sqlite` holds SQLite's error code. */
  | "sql"
  | "timeout"
  | "not_readonly"
  | "no_statements"
  /** The token is missing, unknown or revoked. */
  | "unauthorized"
  /** The token lacks the right. */
  | "forbidden"
  /** The version that a query waits for has not been applied in time. */
  | "version_timeout"
  /** A parameter is invalid, such as a backup path that cannot be used. */
  | "bad_parameter"
  /** A statement changed no rows in a transaction with `mustChange`. */
  | "nothing_changed"
  | "refused"
  /** Tables or views changed after the permission check. Nothing was run. */
  | "schema_changed"
  /** The schema files cannot be applied, or the plan is for a different schema. Nothing was changed. */
  | "schema_refused"
  /** The idempotency key was used before, for another transaction. */
  | "key_reused"
  /** There is no subscription with this id, or no table with this name. */
  | "not_found"
  | "overloaded"
  | "disk_full"
  | "store_failed"
  /** A bug in Patina. */
  | "internal"
  | "shutting_down"
  /** The client reads its answer too slowly. */
  | "slow_consumer"
  | ReleasedErrorCode;

/** A request that the node refused or could not complete. `code` says why. */
export class ServiceError extends Error {
  override name = "ServiceError";
  readonly code: ServiceErrorCode;
  /** SQLite's error code, such as SQLITE_CONSTRAINT_UNIQUE. */
  readonly sqlite: string | null;
  /** What the client can do about the error. */
  readonly hint: string | null;

  constructor(
    code: ServiceErrorCode,
    message: string,
    more: { readonly sqlite?: string | null; readonly hint?: string | null } = {},
  ) {
    super(message);
    this.code = code;
    this.sqlite = more.sqlite ?? null;
    this.hint = more.hint ?? null;
  }
}

/**
 * The peers that a client waits for. `decided`: every member that has not left, even if down, and also until the writes
 * they made before receiving this version have arrived here. All concurrent writes are known by then.
 */
export type PeersWanted = number | "all" | "decided";

/** The changed rows of a table. */
export interface TableChange {
  readonly table: string;
  /** The primary keys of the changed rows. Null if any row may have changed, as after a large transaction. */
  readonly keys: readonly (readonly Value[])[] | null;
  /** What happened to each row. Present if the listener asked for `exact` changes. */
  readonly fates?: readonly ("insert" | "update" | "delete")[];
  /** What the rows that existed held before the commit. Present if some listener asked for it, and it is known. */
  readonly former?: {
    readonly columns: readonly string[];
    readonly rows: readonly (readonly Value[])[];
  };
}

/** The tables whose changes a listener wants. Other tables cost nothing. */
export interface ChangeFilter {
  /** The table names in lower case; null for all tables. */
  readonly tables: ReadonlySet<string> | null;
  /** Whether to list every row, however many there are, with what happened to it. */
  readonly exact?: boolean;
  /** By table in lower case, the columns whose values before each commit are wanted. */
  readonly former?: ReadonlyMap<string, readonly string[]>;
}

/** The statements and options of one transaction, for `NodeService.transact`. */
export interface TransactRequest {
  readonly statements: readonly Statement[];
  /** After this time the statement is interrupted and the transaction rolled back. Null: no limit. */
  readonly timeoutMs: number | null;
  /**
   * A key runs only once: a repeat gets the first answer, even after a restart. A repeat with different statements
   * fails (`key_reused`).
   */
  readonly idempotencyKey: string | null;
  /** If a statement changes no row, the transaction is rolled back. */
  readonly mustChange?: boolean;
  /** Set by the node itself when it copies agreed keys to `catalog_keys`. */
  readonly writesMirror?: boolean;
  /** Set by the node for its own registrations, which it repairs later: the write does not wait for readiness. */
  readonly isOwn?: boolean;
  /** A `machineMs` time. If the writer comes to the transaction only after it, the transaction fails as timed out. */
  readonly startByMs?: number | undefined;
  /**
   * By default a write waits for a migration of its tables. With `fail` it fails instead, and the result's `fence` identifies what
   * blocked it. Given that number here, it first waits until that has changed.
   */
  readonly atFence?: "fail" | number;
  /** The tables that a committing transaction may write, if they are known. */
  readonly tables?: readonly string[] | undefined;
  readonly limit?: WriteLimit | undefined;
  /** The name of the client's token, for the history. */
  readonly token?: string | null | undefined;
  readonly withdrawal?: Withdrawal;
  readonly schemaVersion?: SchemaInfo["version"];
  readonly replay?: Replay;
}

/** What it takes to run a statement again as it ran before, and to tell whether it did. */
export interface StatementRecord {
  /** The seed of its random values, so that a re-run gets the same ones. */
  readonly seed: string;
  readonly keys: GeneratedKeys;
  /** A digest of its result. */
  readonly digest: string;
  /** The locks that it took. Absent if a reader ran it, or after a rollback to a savepoint before it. */
  readonly locks?: readonly string[];
  /** If set, the statement is not re-run. `digest` instead checks that the rows locked in these tables are unchanged. */
  readonly reads?: readonly string[];
  /** A digest of the changes that it made. */
  readonly effects?: string;
  /** The changes themselves, kept if running the statement again might make different ones. */
  readonly kept?:
    | {
        readonly changes: readonly (readonly [table: string, kind: string, ...values: Value[]])[];
        /** The rows that the statement locked, as it left them. Null if applying `changes` cannot replace running it again. */
        readonly rows: {
          readonly keys: readonly (readonly [table: string, key: readonly unknown[]])[];
          readonly digest: string;
          readonly bytes: number;
        } | null;
        readonly bytes: number;
      }
    | undefined;
  /**
   * Set if the statement was rolled back. It is still re-run to check its result, inside savepoints: `opens` of them begin before
   * it, and `closes` are rolled back after it. `locks` are the locks that it held.
   */
  readonly undone?: {
    readonly opens: number;
    readonly closes: number;
    readonly locks?: readonly string[] | undefined;
  };
}

/** A statement that has run in an open transaction, with what is needed to run it again. */
export type LoggedStatement = Statement &
  StatementRecord & {
    /** Set if it may change more or fewer rows than at first, because its transaction has become a migration since. */
    readonly takesAllRows?: boolean;
  };

/** The earlier round trips of a transaction (`open-transaction.ts`). They run before the request's statements. */
export interface Replay {
  readonly log: readonly LoggedStatement[];
  /**
   * False for a rehearsal: a run that only produces results for the client, and is rolled back. Its result is therefore `failed`,
   * with a report.
   */
  readonly commits: boolean;
  /** Set for a rehearsal in which nothing writes. A reader runs it. */
  readonly onlyReads?: boolean;
  /** What SQL's time functions return, in ms since 1970. */
  readonly timeMs: number;
  /** Determines the random values of the request's statements. */
  readonly seed: string;
  /** Set if the transaction changes the schema. */
  readonly migration?: {
    readonly id: number;
    /** How long its log takes to run. */
    readonly costMs: number;
    /** The seed of its last statement, if the log is left out because the writer may still have it open. */
    readonly after: string | null;
    /** Whether the rest of the cluster may be migrating without this node. */
    readonly isCutOff?: boolean;
    readonly hasAbsentees?: boolean;
    /** The folded names of the tables that the client has read before the log begins. */
    readonly shown?: readonly string[];
  };
  /** Absent if the request neither takes locks nor can meet any. */
  readonly locking?: {
    /** `id` identifies the transaction, and `request` is the request's sequence number. */
    readonly id: number;
    readonly request: number;
    /** How many statements `log` leaves out at its start, because the writer has them. */
    readonly from: number;
    /** The open transactions. Each holds the locks of its first `length` statements, sent if the writer lacks them. */
    readonly holders: readonly {
      readonly id: number;
      readonly length: number;
      readonly isRunning: boolean;
      readonly locks: readonly (readonly string[])[] | null;
      /** Set on a placeholder for the sessions of other nodes: the locks that they hold. */
      readonly foreign?: readonly string[];
    }[];
    readonly isReadCommitted: boolean;
    /** The tables in which it may lock rows. */
    readonly tables: readonly string[];
    /** For each new statement, the tables that it reads; null if it must repeat even if it has no effect. */
    readonly reads: readonly (readonly string[] | null)[];
    /** How long the log takes to run, if the rehearsal is to be kept open; otherwise null. */
    readonly costMs: number | null;
  };
}

/** How far a request with `replay` got before it was rolled back. */
export interface ReplayReport {
  /** `conflict`: a logged statement failed or gave another result. `failed`: see the result's error. */
  readonly end: "rehearsed" | "conflict" | "failed";
  /** For each of the request's statements that succeeded. Only a rehearsal has `records`. */
  readonly results: readonly StatementResult[];
  readonly records: readonly StatementRecord[];
  /** For the statement that failed. Its digest covers the error. */
  readonly failed?: (StatementRecord & { readonly ms: number }) | undefined;
  /** The logged statements that took more keys than before, by position, with all their keys. */
  readonly moreKeys: readonly (readonly [position: number, keys: GeneratedKeys])[];
  /** How long the log took. */
  readonly replayMs: number;
  /** The statement failed because these transactions hold a lock. `waits` is false for NOWAIT. */
  readonly blocked?:
    | { readonly by: readonly number[]; readonly table: string; readonly waits: boolean }
    | undefined;
  /** Nothing ran, because the writer lacks logs or locks. */
  readonly isIncomplete?: boolean;
  /** The tables that a migration has used so far. Absent for other transactions. */
  readonly uses?: {
    /** The ids of the used tables that existed before the migration. */
    readonly tables: readonly string[];
    /** The names of the tables that it converts or copies. */
    readonly converted: readonly string[];
    /** The replicated tables and views that the client's own statements write. Each statement counts at least one row. */
    readonly written: readonly (readonly [name: string, rows: number])[];
    readonly hasChangedSchema: boolean;
    /** What it would leave undone, or do unseen, to the rows that regional tables have in other regions. */
    readonly inOtherRegions: readonly string[];
  };
}

/**
 * Cancels a queued transaction: it never starts, and fails with `refused`. An AbortController would cost ten times as
 * much, and there are thousands of transactions a second.
 */
export class Withdrawal {
  /** Why the transaction was withdrawn; null if it was not. */
  why: ServiceError | null = null;
  /** Whether the transaction also ends if it has started, as it would at its timeout. */
  interrupts?: boolean;
  /** Called once, when the transaction is withdrawn. */
  withdrawn: () => void = () => {};

  withdraw(why: ServiceError, interrupts = false): void {
    if (this.why !== null) return;
    this.why = why;
    this.interrupts = interrupts;
    this.withdrawn();
  }
}

/** The result of one statement of a transaction. */
export interface StatementResult {
  readonly rowsAffected: number;
  readonly seconds: number;
  /** The rows of a SELECT or a RETURNING clause; absent if the statement returns none. */
  readonly answer?: WholeResult;
  /** The last values that it took from sequences, if any. */
  readonly currentValues?: CurrentValues;
}

/** The result of `NodeService.transact`. */
export type TransactResult =
  | {
      readonly type: "committed";
      /** The committed version; null if no replicated table changed. */
      readonly version: number | null;
      /** The version's actor, if it is not the node's `actorId` (for regional tables, or a retry after a rebuild). */
      readonly author?: string;
      /** The new schema, if the transaction changed it. */
      readonly schema?: Omit<SchemaInfo, "version">;
      readonly results: readonly StatementResult[];
      readonly seconds: number;
    }
  | {
      readonly type: "failed";
      /** The index of the failed statement, from 0. */
      readonly statement: number;
      readonly error: ServiceError;
      readonly seconds: number;
      /** Present if the request has `replay` and began to run. */
      readonly replay?: ReplayReport;
      /** Present if a migration has kept it out. See `TransactRequest.atFence`. */
      readonly fence?: number;
    };

/** A read-only statement and its limits, for `NodeService.query`. */
export interface QueryRequest extends Statement {
  readonly timeoutMs: number | null;
  /** Cancels the statement, even before its first row, when the client stops waiting. */
  readonly signal?: AbortSignal;
  readonly schemaVersion?: SchemaInfo["version"];
  /** A row that is longer as JSON ends the query with `refused`, before it leaves its reader. */
  readonly maxRowBytes?: number;
  /** Reads whatever the node has, even if that is not a complete copy of the cluster's data. */
  readonly allowIncomplete?: boolean;
  /** If set, any batch may be `RowLines` instead of rows. The caller's thread then neither decodes nor encodes them. */
  readonly lines?: LineForm | undefined;
}

export interface LineForm {
  /** See `rowLine`. */
  readonly infinity: boolean;
  /** A batch with a longer row comes as rows. */
  readonly maxRowBytes: number;
}

/** Rows as the lines of an HTTP answer, in UTF-8. */
export interface RowLines {
  /** The number of rows. */
  readonly length: number;
  readonly lines: Uint8Array;
}

/**
 * A query's rows, in batches. The next batch is read only when the last was consumed, so a slow client blocks nothing.
 */
export interface QueryResult {
  readonly columns: readonly string[];
  /** Throws ServiceError if the query fails midway. Ending the iteration early (`return`) cancels the statement. */
  readonly batches: AsyncIterable<readonly (readonly Value[])[]>;
  /** CPU time used so far, if known. */
  readonly workedMs?: () => number;
}

/** All rows of a query. */
export interface WholeResult {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Value[])[];
}

/** A member of the cluster, as this node sees it. */
export interface MemberInfo {
  readonly name: string;
  readonly actorId: string;
  readonly addr: string;
  readonly state: Member["state"];
  readonly incarnation: number;
  /** When the member started, in ms since 1970 by its own clock, or a little later. */
  readonly epoch: number;
  readonly region: string;
  /** The round-trip time to the member; null if it was not measured. */
  readonly rttMs: number | null;
  /** Why no request should be sent to the member, although it is alive or suspect. */
  readonly silence?: Silence | null;
  /** Present while the member answers, but its store makes no progress. */
  readonly stall?: NonNullable<Member["stall"]>;
}

/** How far this node is behind the writes of one actor. */
export interface PeerLag {
  readonly actorId: string;
  /** Seconds from commit to apply here: median and 99th percentile of the last minutes. 0 where nothing was measured. */
  readonly p50: number;
  readonly p99: number;
  readonly versionsBehind: number;
}

/** A node's identity, readiness, replication lag and database statistics. */
export interface NodeStatus {
  /** What is wrong, errors first. */
  readonly problems?: readonly NodeProblem[];
  /** The addresses of the peers that answer pings, but take no data. */
  readonly stalledPeers: readonly string[];
  readonly version: string;
  readonly name: string;
  readonly actorId: string;
  /** Why the node has switched to a fresh actor; null if it has not. */
  readonly freshAuthor: string | null;
  readonly nodeId: string;
  readonly clusterId: number;
  readonly region: string;
  readonly addr: string;
  readonly uptimeSeconds: number;
  /** Why the node is not ready; null if it is. */
  readonly unready: string | null;
  /** See `NodeService.unreadable`. */
  readonly unreadable: string | null;
  readonly phase: "joining" | "ready" | "behind" | "leaving";
  /** Why writes cannot be stored, such as a full disk; null if they can. */
  readonly storeFailing: string | null;
  readonly schema: { readonly hash: string; readonly tables: readonly string[] };
  /** Nodes whose schema differs from this node's, and how. */
  readonly schemaDifferences: readonly string[];
  /** How the node's schema files differ from the cluster's schema, and which parts the node cannot apply. */
  readonly schemaTrouble: readonly string[];
  readonly canaries: readonly CanaryInfo[];
  readonly sequences: Status["sequences"];
  /** Null on a node without `[catalog]`. */
  readonly catalog: CatalogStatus | null;
  readonly members: Readonly<Record<MemberInfo["state"], number>>;
  readonly lag: readonly PeerLag[];
  /** The 99th percentile of replication lag over all actors, in seconds. */
  readonly p99Lag: number;
  /** Versions known to be missing, including those that the store failed to write. */
  readonly gaps: number;
  readonly heads: Readonly<Record<string, number>>;
  readonly queues: Status["queues"];
  /** Changes that wait to be applied here. */
  readonly queueSize: number;
  readonly db: {
    readonly bytes: number;
    readonly walBytes: number;
    readonly conflicts: number;
    /** The number of rows in `patina_left_out`. */
    readonly leftOut: number;
    readonly ageMs: Status["db"]["age_ms"];
    /** The rows written to each replicated table since the writer process started. */
    readonly writes: readonly {
      readonly table: string;
      readonly local: number;
      readonly peer: number;
    }[];
    /** The writes that have arrived and wait for an earlier one, by actor. */
    readonly waiting: readonly WaitingWrites[];
    readonly quarantined: number;
    /** The tables and columns that the quarantined versions need. */
    readonly quarantinedFor: readonly string[];
    /** Why the merge modules would refuse writes that the node has already applied. */
    readonly unacceptedWrites: readonly string[];
    /** How many of the quarantined versions failed to merge, and the first 20. */
    readonly failed: number;
    readonly failedVersions: Status["db"]["failed_versions"];
    readonly stateHash: string;
    readonly rows: number;
  };
  /** Names and values of further counters and gauges for metrics, in the units that the names say. */
  readonly counters: Readonly<Record<string, number>>;
}

/** An item of the node's list of problems. */
export interface NodeProblem extends Problem {
  /** Replaces `message` for a token that may not read every table. */
  readonly publicMessage?: string;
}

/** The schema of the node's database, with replicated and local tables. */
export interface SchemaInfo {
  /** `CREATE` statements in order: an empty database that runs them prepares the same SQL. */
  readonly statements: readonly string[];
  readonly hash: string;
  /** Replicated tables. */
  readonly tables: readonly string[];
  /**
   * SQLite's schema version of the file. A request that names it either runs with this schema or fails with
   * `schema_changed`, after which `schema` returns the new one.
   */
  readonly version: number;
}

/** What a change of the cluster's schema would do. */
export interface SchemaPlan {
  /** Identifies the schema and the files that the plan was made for. The plan is refused if either has changed since. */
  readonly state: string;
  /** One line per step; empty if the cluster already has this schema. */
  readonly steps: readonly string[];
  /** The rows and values that would be dropped, replaced, filled in or set aside, one line each. */
  readonly loses: readonly string[];
  /** The entries of `loses` as counts, in the same order. */
  readonly effects: readonly RowEffect[];
  /** Warnings that do not require `destructive`. */
  readonly notes: readonly string[];
  /** Tables that cannot be altered in place: each node recreates them. */
  readonly rewrites: readonly string[];
  /** An estimate of the seconds for which the rewrites block writes on each node. Absent if there are none. */
  readonly pause?: number;
  /** Lower-case names of the objects that will change or be dropped, and of the views that read them. */
  readonly touched: readonly string[];
  /** The schema after the change, as in `SchemaInfo`. */
  readonly statements: readonly string[];
  /** The affected live queries on other nodes. */
  readonly elsewhere?: {
    readonly queries: readonly {
      readonly node: string;
      readonly id: string;
      readonly sql: string;
    }[];
    /** Names of nodes that did not answer. */
    readonly silent: readonly string[];
  };
}

/** The conditions under which a schema change is applied. */
export interface SchemaChangeOptions {
  /** The plan's `state`: the change is refused if the schema or the files differ. Null skips the check. */
  readonly state: string | null;
  /** Allows what the plan lists in `loses` and `rewrites`. */
  readonly destructive: boolean;
  /** Allows converting or copying rows while members are absent. */
  readonly absent?: boolean;
}

/** The conditions under which the last schema change is undone. */
export interface SchemaUndoOptions {
  /** Allows dropping the tables and columns that the change added. */
  readonly destructive: boolean;
  /** Undo only if this is the latest change still in effect. Null undoes the last change, unless that is already undone. */
  readonly change: string | null;
  /** Undo even if this node may lack some of the dropped rows. */
  readonly incomplete?: boolean;
  /** Allows converting or copying rows while members are absent. */
  readonly absent?: boolean;
}

/** An operator's command for a canary rollout. */
export interface CanaryOrder {
  /** `release`: all nodes apply the writes so far. `stop`: they apply all future writes too. */
  readonly order: "start" | "release" | "stop";
  readonly tables: readonly string[];
  /** For `start`: the names of the nodes that apply writes first. */
  readonly first: readonly string[];
  /** The other nodes apply each write after this many seconds; null: only when it is released. */
  readonly after?: number | null;
}

/** The state of a canary table on this node. */
export type CanaryInfo = Required<Status>["canaries"][number];

/** The operations of a running node. The optional members depend on whether it runs in this process. */
export interface NodeService {
  readonly actorId: string;
  /**
   * Why the node is not ready for requests; null if it is. It is not ready until the database is open and it has tried
   * to join once, while it cannot store (its rows fall behind), and while it stops.
   */
  readonly unready: string | null;
  /** Whether it has joined and needs no rebuild. It may still be unready, because its disk fails or it stops. */
  readonly hasCaughtUp?: boolean;
  /** Why the node turns readers away; null if it has a complete copy of its cluster's data. */
  readonly unreadable: string | null;
  /** Resolves when `unreadable` is null. Waits 5 s at most, or less with a timeout. @throws ServiceError */
  awaitReadable(timeoutMs?: number | null): Promise<void>;
  /** Listens for `unreadable` becoming null, or ceasing to be. Returns a function that unsubscribes. */
  onReadable?(changed: () => void): () => void;
  /** How far this machine's clock is ahead of most peers' clocks (negative: behind); null if it is close. */
  readonly clockOffSeconds: number | null;
  /** Whether the node sheds work, because timers or answers are late. */
  readonly sheds: boolean;
  /** Running peers whose tables or UNIQUE indexes differ from this node's. */
  readonly schemaDifferingPeers: number;
  /** Why the service catalog cannot be read or written; null if it can, or is off. */
  readonly catalogFailure: string | null;
  /**
   * If the node runs in another process: refreshes the cached properties above and `members`. They are at most a second
   * old anyway.
   */
  renew?(): Promise<void>;
  transact(request: TransactRequest): Promise<TransactResult>;
  /** Answers at once if the query is certain to be quick. Null means: use `query`. Never throws. */
  queryNow(statement: Statement, schemaVersion?: SchemaInfo["version"]): WholeResult | null;
  /** @throws ServiceError before the first row. */
  query(request: QueryRequest): Promise<QueryResult>;
  schema(): SchemaInfo;
  /** Listens for schema changes. Returns a function that unsubscribes. */
  onSchema(changed: () => void): () => void;
  /**
   * Listens for the rows changed by each local commit and merge, in order and before the transaction is answered.
   * `changes` is null in the first call and whenever something may have been missed: earlier reads may then be stale.
   * Returns a function that unsubscribes.
   * @param changed called for every commit, even with no rows to report; merges without any may share one call, up to
   *   250 ms later. `versions`: for each actor, the version up to which all its writes are here. `commit` rises with
   *   each commit (see `patina_log`); null if more of the same commit follows.
   */
  onChange(
    changed: (
      changes: readonly TableChange[] | null,
      versions: Readonly<Record<string, number>>,
      commit: number | null,
    ) => void,
    wish?: ChangeFilter,
  ): () => void;
  readonly live: LiveQueries;
  readonly agreement: AgreementApi;
  /** Carries out the order, if any. @returns the status afterwards @throws ServiceError */
  orderAgreement(order: AgreementOrder | null): Promise<AgreementStatus>;
  /** Waits until the version is applied here. @returns false when time ran out first. */
  waitApplied(actorId: string, version: number, timeoutMs: number): Promise<boolean>;
  /**
   * Waits until this many peers have applied this node's version (`all`: every member alive or suspect).
   * @param actor the actor in `TransactResult`. If it is regional, only members of the region count.
   * @param tables the tables that a client's transaction may write. The peers must then hold all that the transaction could read,
   *   and `version` is 0 if it changed nothing
   */
  waitPeers(
    version: number,
    peers: PeersWanted,
    timeoutMs: number,
    actor?: string,
    tables?: readonly string[],
  ): Promise<{ readonly wanted: number; readonly applied: number }>;
  /** For how long this node has not reached a majority of the members; 0 while it does. */
  readonly withoutMajorityMs?: number;
  /**
   * Waits until this node holds all that the running members have acknowledged.
   * @returns false if they are no majority, or if time ran out first
   */
  catchUpWithMajority?(timeoutMs: number): Promise<boolean>;
  /** Which versions wrote a row's values; null if the replicated table has no such row. @throws ServiceError */
  origins(table: string, key: readonly Value[]): Promise<readonly CellOrigin[] | null>;
  /**
   * Puts a question to the members, this node included. Those that have left for good or were forgotten are not listed.
   * @returns each member's answer or the reason for none, in order of their names
   */
  readonly askMembers: AskMembers;
  /** The names of the nodes that write or wrote as these actors. Without signatures, only present actors have one. */
  actorNames(actors: readonly string[]): Promise<Readonly<Record<string, string>>>;
  /** What waits for each absent member. */
  awaitedMembers(): Promise<readonly AwaitedMember[]>;
  /**
   * Tells the cluster that an absent member is gone for good.
   * @param force even if this node does not reach a majority @returns its addresses @throws ServiceError
   */
  forgetMember(nameOrAddress: string, force?: boolean): Promise<readonly string[]>;
  /** Has the cluster purge all that its members hold now, and waits until they have erased it. @throws ServiceError */
  purge(timeoutMs: number): Promise<PurgeReport>;
  /** Ends a session that holds the migration lock, on whichever node. @returns what was done @throws ServiceError */
  terminateSession(id: number): Promise<string>;
  /** Takes one step of revoking a member. @throws ServiceError */
  revokeMember(request: RevokeRequest): Promise<RevokeAnswer>;
  /**
   * Publishes these decrees (facts signed by the certificate authority), waits briefly for the members to confirm them, and lists
   * all. @throws ServiceError
   */
  decrees(signed: readonly SignedDecree[]): Promise<DecreesAnswer>;
  /**
   * Leaves for good: gives up the node's vote, hands its versions to other members, and then stops it and has it forgotten.
   * @param force whether to leave even if a step fails @returns one line per step @throws ServiceError
   */
  leave(force: boolean): Promise<readonly string[]>;
  /**
   * @param isBrief leaves out what the node may have to wait for: `problems`, its very latest commits, and a new count of instances
   * @param listsAllHeads otherwise `heads` has the members' actors, and only a few others
   */
  status(isBrief?: boolean, listsAllHeads?: boolean): Promise<NodeStatus>;
  members(): readonly MemberInfo[];
  /** Listens for changes of members. Returns a function that unsubscribes. */
  onMember(changed: (member: MemberInfo) => void): () => void;
  /** Streams the lines of the live trace, header first, each with its "\n". Returns a function that unsubscribes. */
  onTrace(line: (line: string) => void, planes: ReadonlySet<string> | null): () => void;
  /** Reports what changing the whole cluster to this schema would do. @throws ServiceError */
  planSchema(schema: readonly SchemaSource[]): Promise<SchemaPlan>;
  /** @returns one line per change made @throws ServiceError */
  operate(command: OperatorCommand): Promise<readonly string[]>;
  /**
   * Changes what is registered, if the principal may.
   * @returns one line per change made; null on a node without `[catalog]`
   * @throws ServiceError
   */
  changeCatalog(principal: Principal, command: CatalogCommand): Promise<readonly string[] | null>;
  backup(path: string): Promise<void>;
  /** Re-reads schema, tokens, certificates and log level. @returns one line per change. */
  reload(): Promise<readonly string[]>;
}
