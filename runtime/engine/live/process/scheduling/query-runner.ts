/**
 * Executes the SQL of live queries. Quick ones run inline (in this process), in a snapshot that a batch of re-runs shares. The
 * rest run in reader processes, which can be killed if they take too long.
 */
import { assert } from "../../../../../core/base/assert.ts";
import { ReadConnection } from "../../../readers/read-connection.ts";
import { type Parameters, ServiceError, type Statement } from "../../../service/node-service.ts";
import { bound, refuseWrites, textSizeOf } from "../../../service/query-rules.ts";
import { sqlFailure } from "../../../service/sql-failure.ts";
import { errorOf } from "../../../service/result.ts";
import { rowText } from "../../../../client/wire/value-text.ts";
import type { Statement as Prepared } from "../../../../base/sqlite/db.ts";
import { fromSqlExact, type SqlValue, toSqlExact } from "../../../../base/sqlite/sql-value.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import { visitFunction, widthFunction } from "../keys/counted-rows.ts";
import { LiveReaders } from "./live-readers.ts";
import { LiveSchema } from "../queries/live-schema.ts";
import { SharedPlans } from "../queries/shared-plans.ts";
import {
  explain,
  explainSql,
  instructionOf,
  type Program,
} from "../../../../base/sqlite/analysis/bytecode.ts";
import { type RunLimits, defaultLimits } from "../limits.ts";
import { RunMemory } from "../results/run-memory.ts";
import { CurrentOverlay, type Overlay } from "../../../readers/overlay.ts";
import { OverlayTables } from "../../../readers/overlay-tables.ts";

const cacheKiB = 8192;
/** A byte that is passed to a function counts as this many bytes that are only returned. */
const functionCost = 8;

/** Stops an inline run that does more than `RunLimits` allows. */
export const tooMuch = new ServiceError("internal", "the run must be done by a reader");

/** A prepared statement, with the number of the connection that it is valid for. */
export interface PreparedQuery {
  readonly connection: number;
  readonly statement: Prepared;
}

export type NamedValues = Readonly<Record<string, SqlValue>>;

export class QueryRunner {
  readonly memory: RunMemory;
  readonly limits: RunLimits;
  /** The reader processes; null if every query runs inline, however slow. */
  readonly readers: LiveReaders | null;
  readonly overlay = new CurrentOverlay();
  /** The plans for the schema and the statistics of the current snapshot. */
  readonly plans = new SharedPlans();
  /** The open snapshot's overlay (rows shown in place of stored ones). Only the SQL of `counted-rows.ts` reads it. */
  shownOverlay: Overlay | null = null;
  /** How many table rows all runs and all searches for keys have visited. */
  visits = 0;
  #overlayTables: OverlayTables | null = null;
  readonly #connection: ReadConnection;
  #schema: LiveSchema | null = null;
  #depth = 0;
  /** How many connections there have been. */
  #connections = 0;
  /** How many more rows the running query may return. */
  #rowsLeft = Infinity;
  /** How many more table rows it may visit. */
  #visitsLeft = Infinity;
  /** How many more bytes of values the running query may return, or pass to functions. */
  #bytesLeft = Infinity;

  /** @param readers see `LiveReaders`; 0 for none. @param resultBytes the memory that one result may take. */
  constructor(path: string, readers: number, resultBytes = Infinity, limits = defaultLimits) {
    this.memory = new RunMemory(resultBytes);
    this.limits = limits;
    this.readers = readers === 0 ? null : new LiveReaders(path, readers, this.overlay);
    this.#connection = new ReadConnection(path, cacheKiB, (db) => {
      // Building an index would read a whole table without counting its rows.
      db.pragma("automatic_index = OFF");
      this.#overlayTables = new OverlayTables(db);
      this.shownOverlay = null;
      db.function(visitFunction, (_row: unknown) => {
        this.visits++;
        if (--this.#visitsLeft < 0) throw tooMuch;
        return 1;
      });
      db.function(widthFunction, (bytes: unknown) => {
        this.#bytesLeft -= functionCost * Number(bytes);
        if (this.#bytesLeft < 0) throw tooMuch;
        return 1;
      });
    });
  }

  /** Opens a snapshot that lasts until `end`. Nested calls share the outer snapshot. */
  begin(): void {
    if (this.#depth++ > 0) return;
    this.#beginSnapshot();
    const { value: overlay } = this.overlay;
    try {
      if (this.#overlayTables?.shows(overlay) === false) this.#overlayTables.fill(overlay);
      this.shownOverlay = this.#overlayTables?.shown ?? null;
    } catch {
      // The overlay's tables may be missing from this snapshot. Readers then read only the file, too.
      this.#connection.close();
      this.#beginSnapshot();
    }
  }

  #beginSnapshot(): void {
    if (!this.#connection.begin()) return;
    this.#schema?.close();
    this.#schema = null;
    this.plans.clear();
    this.#connections++;
  }

  end(): void {
    assert(this.#depth > 0, "only an open snapshot is ended");
    if (--this.#depth > 0) return;
    this.#connection.end();
  }

  /** The last commit in the current snapshot, numbered as in `NodeService.onChange`. */
  get commit(): number {
    return this.#connection.commit;
  }

  close(): void {
    this.#schema?.close();
    this.#connection.close();
    this.readers?.close();
  }

  get schemaVersion(): number {
    return this.#connection.schemaVersion;
  }

  /** The schema of the current snapshot. */
  get schema(): LiveSchema {
    this.#schema ??= new LiveSchema(this.#connection);
    return this.#schema;
  }

  /** The present schema version, if tables and views are still those of this `LiveSchema.text`; otherwise -1. */
  versionOf(schemaText: string | null): number {
    this.begin();
    try {
      return this.schema.text === schemaText ? this.schemaVersion : -1;
    } finally {
      this.end();
    }
  }

  /** Resets the work limits. Call it before an inline run. */
  beginRun(): void {
    this.#allow(1, this.limits.rowsOfRun);
  }

  /** As `beginRun`, before the re-run of one key, or the search for keys. */
  beginKey(): void {
    const { timesOfKey, rowsOfPath } = this.limits;
    this.#allow(timesOfKey, rowsOfPath);
  }

  #allow(times: number, rows: number): void {
    if (this.readers === null) return;
    this.#rowsLeft = rows;
    this.#visitsLeft = times * this.limits.visitsOfRun;
    this.#bytesLeft = this.limits.bytesOfRun;
  }

  /** The part of a full run's limits that has been used since `beginKey`. */
  get usedPart(): number {
    if (this.readers === null) return 0;
    const { timesOfKey, visitsOfRun, bytesOfRun } = this.limits;
    return Math.max(timesOfKey - this.#visitsLeft / visitsOfRun, 1 - this.#bytesLeft / bytesOfRun);
  }

  /** Call within a snapshot. @param known an earlier result for the same SQL, reused if the schema is unchanged. */
  prepare(sql: string, known: PreparedQuery | null): PreparedQuery {
    const connection = this.#connections;
    if (known?.connection === connection) return known;
    try {
      refuseWrites(sql);
      return { connection, statement: this.#connection.prepare(sql).raw().safeIntegers() };
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  /** The names of the result columns. Call within a snapshot. */
  columns(statement: Statement): readonly string[] {
    // An unnamed column takes its name from the original SQL text.
    const { sql, original = sql } = statement;
    try {
      return this.#connection
        .prepare(original)
        .columns()
        .map(({ name }) => name);
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  /**
   * Passes on one row at a time, so that `take` can stop a large result by throwing a ServiceError. Call within a snapshot.
   * @param named extra values that Patina binds.
   * @throws tooMuch
   */
  eachRow(
    { statement }: PreparedQuery,
    parameters: Parameters,
    named: NamedValues,
    take: (row: readonly Value[]) => void,
  ): void {
    try {
      for (const row of statement.iterate(...boundWith(parameters, named))) {
        if (--this.#rowsLeft < 0) throw tooMuch;
        const values = (row as unknown[]).map(fromSqlExact);
        for (const value of values) this.#bytesLeft -= textSizeOf(value);
        if (this.#bytesLeft < 0) throw tooMuch;
        take(values);
      }
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  /** SQLite's bytecode for the query. Unless it is quick to prepare (`isPrompt`), a reader does it; `givesUp` ends that wait. */
  async explain(
    { sql, parameters }: Statement,
    isPrompt: boolean,
    givesUp: () => ServiceError | null,
  ): Promise<Program> {
    if (!isPrompt && this.readers !== null) {
      const { rows } = await this.readers.read({
        statement: { sql: explainSql(sql), parameters },
        timeoutMs: null,
        lastMs: null,
        isScan: false,
        tables: null,
        givesUp,
        maxRowBytes: Infinity,
        begin: () => instructionOf,
      });
      return rows;
    }
    this.begin();
    try {
      refuseWrites(sql);
      return explain(this.#connection, sql)(bound(parameters));
    } catch (error) {
      throw this.#failureOf(error);
    } finally {
      this.end();
    }
  }

  /** Call within a snapshot. Returns null if the statement can no longer be prepared. */
  programOf({ sql, parameters }: Statement, named: NamedValues = {}): Program | null {
    try {
      return explain(this.#connection, sql)(...boundWith(parameters, named));
    } catch {
      return null;
    }
  }

  /** Call within a snapshot. @param isPrompt if false, preparing it may take long, so only its text is checked. */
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

  #failureOf(error: unknown): unknown {
    if (error instanceof ServiceError) return error;
    this.#connection.failed(error);
    return errorOf(sqlFailure(error as { code?: unknown; message?: string }));
  }
}

function boundWith(parameters: Parameters, named: NamedValues): unknown[] {
  const values = bound(parameters);
  return Array.isArray(values) ? [values, named] : [{ ...values, ...named }];
}

/** Binds a key to the `patina_N` variables of the generated by-key statements. */
export function keyValues(key: readonly Value[]): NamedValues {
  return Object.fromEntries(key.map((value, i) => [`patina_${i}`, toSqlExact(value)]));
}

/** A result row as a JSON array. */
export function cellsOf(row: readonly unknown[]): string {
  return rowText(row.map((raw) => fromSqlExact(raw as SqlValue)));
}
