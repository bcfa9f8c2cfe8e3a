/**
 * One live query: how and where it is run. It re-runs only for the written rows if it can
 * (`keyed-query.ts`), and in full otherwise.
 */
import { assert } from "../../../../../core/base/assert.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import { beginWork } from "../../../../base/process/clock.ts";
import type { LiveInfo, LiveRequest } from "../../../service/live.ts";
import { ServiceError } from "../../../service/node-service.ts";
import { isExplaining } from "../../../service/query-rules.ts";
import { lengthOf } from "../../../../base/sqlite/analysis/bounded-query.ts";
import { callsFunctions, type Program } from "../../../../base/sqlite/analysis/bytecode.ts";
import { isStoppable } from "../../../../base/sqlite/analysis/stoppable-query.ts";
import { type KeyedQuery, type KeyedSource, keyedQuery, visitFunction } from "./keyed-query.ts";
import type { FreshRow, KeyedRows } from "../results/keyed-rows.ts";
import { KeyedRun, type WrittenRows } from "../results/keyed-run.ts";
import type { LiveSchema } from "./live-schema.ts";
import {
  keyValues,
  type QueryRunner,
  type PreparedQuery,
  tooMuch,
} from "../scheduling/query-runner.ts";
import {
  areSortable,
  freshRow,
  type Holds,
  CurrentRows,
  type Replacing,
} from "../results/query-rows.ts";
import type { QueryDependencies, Written } from "./relevance.ts";
import { ResultList } from "../../../../client/wire/result-list.ts";
import { bytesOfRow } from "../../../../client/wire/row-bytes.ts";
import type { RunUsage } from "../results/run-memory.ts";
import { mapped, type Steps } from "../../../../client/wire/steps.ts";
import { findNondeterminism } from "../../../../base/sqlite/analysis/nondeterminism.ts";
import { refuseUnreported, refuseUnwatchable } from "./unwatchable.ts";
import { maxRecursiveRows, recursiveTimeoutMs, runaway } from "./recursive-runs.ts";
import { hints } from "../../../service/hints.ts";

/** The timeout of the first run. */
const firstMs = 15_000;
/** How long the first run may wait for a reader. */
const firstWaitMs = 30_000;
/** The timeout of later runs. */
const againMs = 60_000;
/** A query whose inline run takes more CPU time than this moves to readers. Its limits should keep it far below. */
const blockingMs = 200;
/** A longer program, as from a list of a thousand values, takes too long to analyze here. It runs in a reader. */
const maxInstructions = 2000;
/** The rough cost of a re-run for one key. Up to `fewKeys` keys are always re-run one by one. */
const msOfKey = 0.02;
const fewKeys = 20;

/** Ends a run that waits for a reader although its clients have left. */
export const notWanted = new ServiceError(
  "overloaded",
  "the query was cancelled because its clients have left",
);

export class SubscribedQuery implements QueryDependencies {
  readonly #runner: QueryRunner;
  readonly result: CurrentRows;
  request: LiveRequest;
  sources: ReadonlySet<string> | null;
  keyed: KeyedQuery | null = null;
  /** The schema that the query was analyzed for; null until it has adopted the current one. */
  schemaText: string | null = null;
  columns: readonly string[] = [];
  /** The rows written since the last run, by table; null if any row may have changed. */
  #written: WrittenRows | null = null;
  /** A re-run by key that continues in the next turn. */
  #keyedRun: KeyedRun | null = null;
  /** The last run in a reader. Its rows take memory until they have replaced the former ones. */
  #readRows: RunUsage | null = null;
  /** The CPU time of the last run. */
  tookMs = 0;
  /** Whether the last run was a full run. */
  ranAll = true;
  /** The CPU time of the last full run; null before the first. */
  #fullRunMs: number | null = null;
  /** Where the query's current or last run takes place. */
  place: LiveInfo["runs"] = "shared";
  /** When a reader started its current run; null if no reader is running it. */
  readingSinceMs: number | null = null;
  /** The SQL for a full run in this process; null if a full run needs a reader. */
  #inlineSql: string | null = null;
  /** Whether a re-run by key cannot block others, whatever the tables hold. */
  #areKeysSafe = false;
  #callsFunctions = true;
  /** The length of the query's bytecode, if this process prepares it. */
  instructions = 0;
  /** The schema version for which `#boundWork` last ran. */
  #boundUnder = -1;
  /** The number of schema changes so far. Rows from a run under an earlier schema are discarded. */
  #schemas = 0;
  #isRecursive = false;
  /** Whether any client is waiting for its runs. */
  isWanted = (): boolean => true;
  /** Whether the query once blocked the whole process. */
  isSlow = false;
  #ready: PreparedQuery | null = null;
  #readyByKey: (PreparedQuery | null)[] = [];

  /** @param list the result of its last run. */
  constructor(runner: QueryRunner, request: LiveRequest, holds: Holds, list = new ResultList()) {
    this.#runner = runner;
    this.result = new CurrentRows(request.ordered, holds, list);
    this.request = request;
    this.sources = request.reads === null ? null : new Set(request.reads);
  }

  /** Analyzes the query and runs it for the first time. @throws ServiceError if it cannot be subscribed to. */
  async open(): Promise<Replacing> {
    const { statement, prompt, schemaDigest } = this.request;
    if (isExplaining(statement.sql)) throw plan();
    refuseUnwatchable(statement.sql, this.request.reads);
    const untilMs = performance.now() + firstWaitMs;
    const givesUp = (): ServiceError | null => this.#givesUp(untilMs);
    const program = await this.#runner.explain(statement, prompt, givesUp);
    this.#runner.begin();
    try {
      const { schema } = this.#runner;
      const texts = schema.textsOf(statement.sql);
      const why = findNondeterminism(program, statement.parameters, texts);
      if (why !== null) throw nondeterministic(why);
      const isSame = schemaDigest === undefined || schemaDigest === schema.digest;
      this.#setReads(isSame ? this.request.reads : schema.readsOf(statement.sql), schema);
      const isShort = program.length <= maxInstructions || this.#runner.readers === null;
      if (!isShort) this.request = { ...this.request, prompt: false };
      this.#analyze(prompt && isShort ? program : null, schema);
      const replacing = this.mayRunInline() ? this.runNow() : null;
      if (replacing !== null) return replacing;
    } finally {
      this.#runner.end();
    }
    const replacing = await this.runLater(firstMs, untilMs);
    assert(replacing !== null, "a query adopts no schema before its first run has ended");
    return replacing;
  }

  /** @throws ServiceError if changes of one of the tables cannot be followed. */
  #setReads(reads: readonly string[] | null, schema: LiveSchema): void {
    refuseUnreported(reads, schema);
    this.request = { ...this.request, reads };
    this.sources = schema.sources(reads);
  }

  /** Works out how the query can be re-run. @param program null if it may not be prepared in this process. */
  #analyze(program: Program | null, schema: LiveSchema): void {
    this.schemaText = schema.text;
    this.#isRecursive = this.#runner.isRecursive(this.request.statement, this.request.prompt);
    this.keyed = program === null ? null : this.#keyedBy(program, schema);
    this.#boundWork(program);
  }

  /** Works out where it may run. That depends on SQLite's plan, which changes with the statistics. */
  #boundWork(program: Program | null): void {
    this.#boundUnder = this.#runner.schemaVersion;
    this.#ready = null;
    const { parameters } = this.request.statement;
    this.instructions = program?.length ?? 0;
    this.#callsFunctions = program === null || callsFunctions(program);
    const { keyed } = this;
    const canStop = (sql: string, keyWidth = 0): boolean => {
      const anyKey = keyValues(Array.from({ length: keyWidth }, () => 0));
      const found = this.#runner.programOf({ sql, parameters }, anyKey);
      return found !== null && isStoppable(found, visitFunction);
    };
    const isAlone = this.#runner.readers === null;
    this.#areKeysSafe =
      keyed?.sources.every(({ byKey, keyWidth }) => isAlone || canStop(byKey, keyWidth)) === true;
    if (!this.#areKeysSafe) this.#written = null;
    if (program !== null && lengthOf(program) !== "long") this.#inlineSql = this.#fullSql;
    else this.#inlineSql = keyed !== null && canStop(keyed.counted) ? keyed.counted : null;
  }

  get #fullSql(): string {
    return this.keyed?.full ?? this.request.statement.sql;
  }

  #keyedBy(program: Program, schema: LiveSchema): KeyedQuery | null {
    const { statement, reads } = this.request;
    const columns = this.#runner.columns(statement);
    const keyed = keyedQuery({ statement, reads, columns, program }, schema);
    if (keyed === null) return null;
    try {
      this.#readyByKey = keyed.sources.map(({ byKey }) => this.#runner.prepare(byKey, null));
      return keyed;
    } catch {
      // The query uses something that the CTE does not have.
      return null;
    }
  }

  /** Call when the schema has changed. It must `adopt` the new one before its next run. */
  outdate(): void {
    this.#schemas++;
    this.schemaText = null;
    this.#written = null;
  }

  /** Adapts to a schema change, which may also change what the query reads. Call within a snapshot. */
  adopt(schema: LiveSchema): void {
    this.#setReads(schema.readsOf(this.request.statement.sql), schema);
    this.result.forgetKeys();
    this.#written = null;
    const { statement, prompt } = this.request;
    this.#analyze(prompt ? this.#runner.programOf(statement) : null, schema);
  }

  /** Forces the next run to be a full run. */
  forget(): void {
    this.#written = null;
  }

  /** Records written rows. @param rows null if any row of the table may have changed. */
  note(table: string, rows: readonly Written[] | null): void {
    const written = this.#written;
    if (written === null) return;
    // Rows that were written before the primary key changed may be reported after it.
    const width = this.keyed?.sources.find((source) => source.table === table)?.keyWidth;
    if (rows === null || !this.#areKeysSafe || rows.some(([, key]) => key.length !== width)) {
      this.#written = null;
      return;
    }
    let ofTable = written.get(table);
    if (ofTable === undefined) written.set(table, (ofTable = new Map()));
    for (const [text, key] of rows) ofTable.set(text, key);
    const isMuch = ofTable.size > fewKeys && ofTable.size * msOfKey > (this.#fullRunMs ?? 0);
    if (isMuch) this.#written = null;
  }

  /** Whether the next run is a full run. */
  get asksAll(): boolean {
    return this.#written === null;
  }

  /** Whether the query is re-run only for the written keys. */
  get asksKeys(): boolean {
    return this.#areKeysSafe;
  }

  /** Whether a re-run by key has begun, and continues in the next turn. */
  get isUnderWay(): boolean {
    return this.#keyedRun !== null;
  }

  /** Whether the next run is short, whatever the tables hold. */
  get isSurelyShort(): boolean {
    return !this.asksAll && this.keyed?.sources.length === 1 && !this.#callsFunctions;
  }

  /** Whether the next run may happen inline, where it blocks others. Call within a snapshot. */
  mayRunInline(): boolean {
    if (this.#runner.readers === null) return true;
    if (this.isSlow || !this.request.prompt) return false;
    const overlaid = this.#runner.overlay.value?.tables ?? [];
    if (overlaid.some(({ name }) => this.sources?.has(name) ?? true)) return false;
    if (this.#boundUnder !== this.#runner.schemaVersion)
      this.#boundWork(this.#runner.programOf(this.request.statement));
    return this.#inlineSql !== null || (!this.asksAll && this.result.byKey !== null);
  }

  /** Call within a snapshot. @returns null if another run is needed to get a result. @throws ServiceError */
  runNow(): Replacing | null {
    const run = this.#runner.memory.begin();
    const workedMs = beginWork();
    const written = this.#written;
    const { keyed } = this;
    const byKey = this.result.byKey;
    const isFull = written === null || keyed === null || byKey === null;
    this.ranAll = false;
    this.place = "shared";
    this.#runner.beginRun();
    try {
      if (!isFull) return this.#runKeys(keyed, byKey, written, run);
      const replacing = this.#runAll(run);
      this.#ranInFull(workedMs());
      return replacing;
    } catch (error) {
      if (error !== tooMuch) throw error;
      this.#written = null;
      // The next full run would very likely be stopped again.
      if (isFull) this.#inlineSql = null;
      return null;
    } finally {
      this.tookMs = workedMs();
      if (this.tookMs > blockingMs && this.#runner.readers !== null) this.isSlow = true;
      if (this.#written === null) this.#keyedRun = null;
      this.#runner.memory.end(run);
    }
  }

  #ranInFull(tookMs: number): void {
    this.tookMs = this.#fullRunMs = tookMs;
    this.ranAll = true;
    this.#keyedRun = null;
  }

  #runAll(run: RunUsage): Replacing {
    const { statement } = this.request;
    const before = this.#ready;
    this.#ready = this.#runner.prepare(this.#inlineSql ?? this.#fullSql, before);
    if (this.#ready !== before || this.columns.length === 0) {
      this.#checkColumns(this.#runner.columns(statement));
    }
    const fresh: FreshRow[] = [];
    this.#runner.eachRow(this.#ready, statement.parameters, {}, (row) => {
      fresh.push(this.#counted(run, freshRow(this.keyed, row)));
    });
    this.#written = new Map();
    return this.#replaceAll(fresh);
  }

  #replaceAll(fresh: readonly FreshRow[]): Replacing {
    if (this.keyed?.sort != null && !areSortable(fresh)) {
      this.keyed = { ...this.keyed, sort: null };
      this.result.forgetKeys();
    }
    return this.result.replaceAll(this.keyed, fresh);
  }

  /** @throws ServiceError if the run has read too much. */
  #counted(run: RunUsage, row: FreshRow): FreshRow {
    this.#runner.memory.add(run, bytesOfRow(row));
    return row;
  }

  #runKeys(
    { sources, sort }: KeyedQuery,
    byKey: KeyedRows,
    written: WrittenRows,
    run: RunUsage,
  ): Replacing | null {
    const keyedRun = (this.#keyedRun ??= new KeyedRun(sources));
    const isDone = keyedRun.advance(written, this.#runner.limits.keysOfTurn, (i, key) => {
      const { byKey: sql } = sources[i] as KeyedSource;
      const ready = (this.#readyByKey[i] = this.#runner.prepare(sql, this.#readyByKey[i] ?? null));
      const rows: FreshRow[] = [];
      this.#runner.eachRow(ready, this.request.statement.parameters, keyValues(key), (row) => {
        rows.push(this.#counted(run, freshRow(this.keyed, row)));
      });
      return rows;
    });
    // A result that has outgrown its limit is refused by a full run.
    if (keyedRun.bytes > this.#runner.memory.limit) throw tooMuch;
    if (!isDone) return null;
    this.#keyedRun = null;
    const { asked, found } = keyedRun;
    if (sort !== null && areSortable(found)) return byKey.replace(asked, found);
    if (found.length === 0 && !byKey.hasAny(asked)) return unchanged();
    this.#written = null;
    return null;
  }

  get #timeoutMs(): number {
    if (!this.#isRecursive) return againMs;
    // After a restart, the duration of the last run is unknown.
    return this.#fullRunMs === null ? firstMs : recursiveTimeoutMs(this.#fullRunMs);
  }

  #givesUp(untilMs: number): ServiceError | null {
    if (!this.isWanted()) return notWanted;
    return untilMs < Infinity && performance.now() > untilMs ? noReader() : null;
  }

  /**
   * Runs in a reader process.
   * @param untilMs when it stops waiting for one; only a first run does.
   * @returns null if the schema has changed meanwhile.
   * @throws ServiceError
   */
  async runLater(timeoutMs = this.#timeoutMs, untilMs = Infinity): Promise<Replacing | null> {
    const { readers, memory } = this.#runner;
    assert(readers !== null, "without readers every query runs inline");
    const { keyed, request, schemaText } = this;
    const schemas = this.#schemas;
    this.#written = new Map();
    this.#keyedRun = null;
    this.place = "queued";
    const run = (this.#readRows = memory.begin(untilMs < Infinity));
    const maxRows = this.#isRecursive ? maxRecursiveRows : Infinity;
    const reading = readers.read({
      statement: keyed === null ? request.statement : { ...request.statement, sql: keyed.full },
      // Under another schema a view may read other tables than clients were permitted.
      schemaVersion: () => this.#runner.versionOf(schemaText),
      timeoutMs,
      maxRowBytes: memory.rowLimit,
      lastMs: this.#fullRunMs,
      isScan: this.#areKeysSafe && keyed?.sources.length === 1,
      tables: request.reads,
      givesUp: () => this.#givesUp(untilMs),
      reads: (isReading) => {
        this.place = isReading ? "reader" : "queued";
        this.readingSinceMs = isReading ? performance.now() : null;
      },
      begin: () => {
        let count = 0;
        memory.add(run, -run.bytes);
        return (row) => {
          if (++count > maxRows) throw runaway("refused", `returns more than ${maxRows} rows`);
          return this.#counted(run, freshRow(keyed, row as readonly Value[]));
        };
      },
    });
    const { columns, rows, tookMs } = await reading
      .finally(() => (this.place = "reader"))
      .catch((error: unknown) => {
        memory.end(run);
        const isLate = error instanceof ServiceError && error.code === "timeout";
        if (!isLate) throw error;
        const why = `ran for more than ${Math.round(timeoutMs / 1000)} s`;
        throw this.#isRecursive ? runaway("timeout", why) : tooSlow(why);
      });
    if (schemas !== this.#schemas) {
      memory.end(run);
      return null;
    }
    this.#ranInFull(tookMs);
    // The added sort and key columns are not for the client.
    this.#checkColumns(keyed === null ? columns : columns.slice(0, keyed.width));
    return this.#replaceRead(rows, run);
  }

  *#replaceRead(rows: readonly FreshRow[], run: RunUsage): Replacing {
    const changes = yield* this.#replaceAll(rows);
    this.#runner.memory.end(run);
    return changes;
  }

  /** Releases the table rows that the result was tracking. */
  *close(): Steps {
    if (this.#readRows !== null) this.#runner.memory.end(this.#readRows);
    if (this.result.byKey !== null) yield* this.result.byKey.clear();
  }

  /** @throws ServiceError if the columns differ from before. */
  #checkColumns(columns: readonly string[]): void {
    if (this.columns.length === 0) this.columns = columns;
    if (columns.join("\n") === this.columns.join("\n")) return;
    throw new ServiceError(
      "refused",
      `a schema change has changed the columns of the query to: ${columns.join(", ")}`,
      { hint: "subscribe again" },
    );
  }
}

function unchanged(): Replacing {
  return mapped([], (change) => change);
}

function tooSlow(why: string): ServiceError {
  return new ServiceError("timeout", `the live query ${why}`, {
    hint: "add an index, or select fewer rows",
  });
}

function noReader(): ServiceError {
  const why = `the query has waited ${firstWaitMs / 1000} s for its first run: all readers are busy with other live queries`;
  return new ServiceError("overloaded", why, {
    hint: "try again later; `patina subs` shows which live queries are costly",
  });
}

function plan(): ServiceError {
  return new ServiceError("refused", "cannot subscribe to EXPLAIN", {
    hint: hints.useQuery,
  });
}

function nondeterministic(why: string): ServiceError {
  return new ServiceError(
    "refused",
    `cannot subscribe to a non-deterministic query: it depends on ${why}`,
    {
      hint: "select the column and compare it in the program, or write the time into a table",
    },
  );
}
