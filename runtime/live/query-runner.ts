/**
 * Runs queries for subscriptions. Quick ones run inline, in the snapshot that all queries of the turn share. The rest
 * run in reader processes, which can be killed if they take too long.
 */
import type { ProgramLength } from "../readers/bounded-query.ts";
import { lengthOf } from "../readers/bounded-query.ts";
import { ReadConnection } from "../readers/read-connection.ts";
import { ReaderPool } from "../readers/reader-pool.ts";
import { type Parameters, ServiceError, type Statement } from "../service/node-service.ts";
import { bound, refuseWrites } from "../service/query-rules.ts";
import { sqlFailure } from "../service/sql-failure.ts";
import { errorOf } from "../service/result.ts";
import { rowText } from "../service/value-text.ts";
import type { Statement as Prepared } from "../store/file/db.ts";
import { fromSqlExact, type SqlValue, toSqlExact } from "../store/file/sql-value.ts";
import type { Value } from "../../core/crdt/value.ts";
import { LiveSchema } from "./live-schema.ts";
import type { Instruction } from "./nondeterminism.ts";
import { maxRecursiveRows, RunSlots, runaway } from "./recursive-runs.ts";
import { RunMemory } from "./run-memory.ts";

const cacheKiB = 8192;
const fewRows = 1000;
/** A busy machine may take so long to start a process. */
const startMs = 60_000;
/** The size limit of one subscription's result. */
const maxBytes = 128 * 1024 * 1024;

/** A prepared statement, with the schema version that it is valid for. */
export interface PreparedQuery {
  readonly schemaVersion: number;
  readonly statement: Prepared;
}

/** The log's last row is either stored by itself or packed with others. */
const lastCommit = `SELECT max(
  ifnull((SELECT max(id) FROM patina_log), 0),
  ifnull((SELECT last FROM patina_pack ORDER BY id DESC LIMIT 1), 0)
)`;

export type NamedValues = Readonly<Record<string, SqlValue>>;

interface ReadRows<T> {
  readonly columns: readonly string[];
  readonly rows: T[];
  readonly tookMs: number;
}

export class QueryRunner {
  readonly memory: RunMemory;
  readonly #connection: ReadConnection;
  readonly #readers: ReaderPool | null;
  readonly #recursiveReaders: ReaderPool | null;
  readonly #recursiveSlots: RunSlots;
  #schema: LiveSchema | null = null;
  #depth = 0;

  /**
   * @param maxReaders for recursive queries, and as many again for others; with 0, all run inline, however slow.
   * @param resultBytes the memory that one result may take.
   */
  constructor(path: string, maxReaders: number, resultBytes = Infinity) {
    this.memory = new RunMemory(resultBytes);
    this.#connection = new ReadConnection(path, cacheKiB);
    const pool = { path, maxReaders, idleMs: 60_000, lastIdleMs: 300_000 };
    this.#readers = maxReaders === 0 ? null : new ReaderPool(pool);
    this.#recursiveReaders = maxReaders === 0 ? null : new ReaderPool(pool);
    this.#recursiveSlots = new RunSlots(maxReaders);
  }

  /** Opens a snapshot that lasts until `end`. Nested calls share the outer snapshot. */
  begin(): void {
    if (this.#depth++ === 0 && this.#connection.begin()) this.#schema = null;
  }

  end(): void {
    if (--this.#depth === 0) this.#connection.end();
  }

  /** The last commit in the current snapshot, numbered as in `NodeService.onChange`. */
  get commit(): number {
    return this.#connection.prepare(lastCommit).pluck().safeIntegers(false).get() as number;
  }

  close(): void {
    this.#connection.close();
    this.#readers?.close();
    this.#recursiveReaders?.close();
  }

  /** See `ReaderPool.endTooLarge`. */
  endTooLarge(pid: number): void {
    this.#readers?.endTooLarge(pid);
    this.#recursiveReaders?.endTooLarge(pid);
  }

  get schemaVersion(): number {
    return this.#connection.schemaVersion;
  }

  /** The schema of the current snapshot. */
  get schema(): LiveSchema {
    this.#schema ??= new LiveSchema(this.#connection);
    return this.#schema;
  }

  /** Without reader processes, every query runs inline. */
  get hasReaders(): boolean {
    return this.#readers !== null;
  }

  /** Call within a snapshot. @param known an earlier result for the same SQL, reused if the schema is unchanged. */
  prepare(sql: string, known: PreparedQuery | null): PreparedQuery {
    const { schemaVersion } = this.#connection;
    if (known?.schemaVersion === schemaVersion) return known;
    try {
      refuseWrites(sql);
      return { schemaVersion, statement: this.#connection.prepare(sql).raw().safeIntegers() };
    } catch (error) {
      throw failureOf(error);
    }
  }

  /** Within a snapshot. */
  columns(statement: Statement): readonly string[] {
    // An unnamed column takes its name from the original SQL text.
    const { sql, original = sql } = statement;
    try {
      return this.#connection
        .prepare(original)
        .columns()
        .map(({ name }) => name);
    } catch (error) {
      throw failureOf(error);
    }
  }

  /** All rows, as better-sqlite3 returns them. Call within a snapshot. @param named extra values that Patina binds. */
  rows({ statement }: PreparedQuery, parameters: Parameters, named: NamedValues = {}): unknown[][] {
    const values = bound(parameters);
    try {
      return (
        Array.isArray(values)
          ? statement.all(values, named)
          : statement.all({ ...values, ...named })
      ) as unknown[][];
    } catch (error) {
      throw failureOf(error);
    }
  }

  /** As `rows`, one at a time, so that `take` can stop a large result by throwing a ServiceError. */
  eachRow(
    { statement }: PreparedQuery,
    parameters: Parameters,
    named: NamedValues,
    take: (row: readonly Value[]) => void,
  ): void {
    const values = bound(parameters);
    try {
      const rows = Array.isArray(values)
        ? statement.iterate(values, named)
        : statement.iterate({ ...values, ...named });
      for (const row of rows) take((row as unknown[]).map(fromSqlExact));
    } catch (error) {
      throw failureOf(error);
    }
  }

  /** Whether the query returns few rows, for queries with bounded work per row. Call within a snapshot. */
  hasFewRows({ statement }: PreparedQuery, parameters: Parameters): boolean {
    let count = 0;
    try {
      for (const _ of statement.iterate(bound(parameters))) if (++count > fewRows) return false;
      return true;
    } catch (error) {
      throw failureOf(error);
    }
  }

  /** Returns SQLite's bytecode for the query, and whether it is certain to finish quickly. */
  async explain(
    { sql, parameters }: Statement,
    isPrompt: boolean,
  ): Promise<{ readonly program: readonly Instruction[]; readonly length: ProgramLength }> {
    const explain = `EXPLAIN ${sql}`;
    if (!isPrompt && this.#readers !== null) {
      const { rows } = await this.later({ sql: explain, parameters }, null, (row) => row);
      const program = rows.map(
        ([, opcode, p1, p2, p3, p4]) => ({ opcode, p1, p2, p3, p4 }) as unknown as Instruction,
      );
      return { program, length: "long" };
    }
    this.begin();
    try {
      refuseWrites(sql);
      const program = this.#program(explain, parameters);
      return { program, length: lengthOf(program) };
    } catch (error) {
      throw failureOf(error);
    } finally {
      this.end();
    }
  }

  #program(explain: string, parameters: Parameters): readonly Instruction[] {
    const statement = this.#connection.prepare(explain).raw(false).safeIntegers(false);
    return statement.all(bound(parameters)) as Instruction[];
  }

  /** Call within a snapshot. Returns null if the statement can no longer be prepared. */
  programOf({ sql, parameters }: Statement): readonly Instruction[] | null {
    try {
      return this.#program(`EXPLAIN ${sql}`, parameters);
    } catch {
      return null;
    }
  }

  /** Within a snapshot. @param isPrompt false: preparing it may take long, so its text decides. */
  isRecursive({ sql, parameters }: Statement, isPrompt: boolean): boolean {
    if (!isPrompt) return this.schema.textsOf(sql).some((text) => /\brecursive\b/i.test(text));
    try {
      const plan = this.#connection.prepare(`EXPLAIN QUERY PLAN ${sql}`).all(bound(parameters)) as {
        readonly detail: string;
      }[];
      return plan.some(({ detail }) => detail === "RECURSIVE STEP");
    } catch {
      // The run reports why it cannot be prepared.
      return false;
    }
  }

  /** In a reader process. @throws ServiceError */
  async later<T>(
    statement: Statement,
    timeoutMs: number | null,
    take: (row: readonly unknown[]) => T,
  ): Promise<ReadRows<T>> {
    return await this.#read(this.#readers, statement, timeoutMs, take);
  }

  /** As `later`, within the limits of `recursive-runs.ts`. @throws ServiceError */
  async laterRecursive<T>(
    statement: Statement,
    timeoutMs: number,
    take: (row: readonly unknown[]) => T,
  ): Promise<ReadRows<T>> {
    let count = 0;
    const counted = (row: readonly unknown[]): T => {
      if (++count > maxRecursiveRows)
        throw runaway("refused", `returns more than ${maxRecursiveRows} rows`);
      return take(row);
    };
    try {
      return await this.#recursiveSlots.run(() =>
        this.#read(this.#recursiveReaders, statement, timeoutMs, counted),
      );
    } catch (error) {
      if (!(error instanceof ServiceError) || error.code !== "timeout") throw error;
      throw runaway("timeout", `ran for more than ${Math.round(timeoutMs / 1000)} s`);
    }
  }

  async #read<T>(
    readers: ReaderPool | null,
    statement: Statement,
    timeoutMs: number | null,
    take: (row: readonly unknown[]) => T,
  ): Promise<ReadRows<T>> {
    if (readers === null) throw new ServiceError("internal", "there are no readers here");
    // Start a process first, so that its startup does not count against the query's timeout.
    if (readers.size === 0)
      await readers.query({ sql: "SELECT 1", parameters: [], timeoutMs: startMs });
    const { columns, batches, workedMs } = await readers.query({ ...statement, timeoutMs });
    const rows: T[] = [];
    let bytes = 0;
    for await (const batch of batches) {
      for (const row of batch) {
        rows.push(take(row));
        bytes += 8 * row.length;
        for (const value of row) if (typeof value === "string") bytes += value.length;
      }
      if (bytes > maxBytes) throw tooLarge();
    }
    return { columns, rows, tookMs: workedMs?.() ?? 0 };
  }
}

/** Binds a key to the `patina_N` variables of the generated by-key statements. */
export function keyValues(key: readonly Value[]): NamedValues {
  return Object.fromEntries(key.map((value, i) => [`patina_${i}`, toSqlExact(value)]));
}

/** A row that SQLite gave, as a JSON list. */
export function cellsOf(row: readonly unknown[]): string {
  return rowText(row.map((raw) => fromSqlExact(raw as SqlValue)));
}

function tooLarge(): ServiceError {
  return new ServiceError("refused", `the query gives more than ${maxBytes / 2 ** 20} MiB`, {
    hint: "subscribe to fewer rows or columns",
  });
}

function failureOf(error: unknown): unknown {
  if (error instanceof ServiceError) return error;
  return errorOf(sqlFailure(error as { code?: unknown; message?: string }));
}
