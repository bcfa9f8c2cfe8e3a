/**
 * Runs one live query. If it can, it re-runs "by key", only for the keys that writes have affected (`../keys`), and otherwise in
 * full. A run happens inline (in this process, which all live queries share), or in a reader process if it may take long.
 */
import { assert } from "../../../../../core/base/assert.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import { beginWork } from "../../../../base/process/clock.ts";
import type { LiveInfo, LiveRequest } from "../../../service/live.ts";
import { ServiceError } from "../../../service/node-service.ts";
import { isExplaining } from "../../../service/query-rules.ts";
import type { Program } from "../../../../base/sqlite/analysis/bytecode.ts";
import type { KeyedQuery } from "../keys/keyed-query.ts";
import { QueryAnalysis } from "./query-analysis.ts";
import type { RunPlan } from "./run-plan.ts";
import type { FreshRow, KeyedRows } from "../results/keyed-rows.ts";
import { countKeys, KeyedRun, type WrittenRows } from "../results/keyed-run.ts";
import { describesSchema, type LiveSchema } from "./live-schema.ts";
import { keyValues, type QueryRunner, tooMuch } from "../scheduling/query-runner.ts";
import { RunCosts } from "../scheduling/run-costs.ts";
import { areSortable, freshRow, CurrentRows, type Replacing } from "../results/query-rows.ts";
import type { QueryDependencies, SourceKey } from "../keys/relevance.ts";
import { ResultList } from "../../../../client/wire/result-list.ts";
import { bytesOfRow } from "../../../../client/wire/row-bytes.ts";
import type { RunUsage } from "../results/run-memory.ts";
import { mapped, type Steps } from "../../../../client/wire/steps.ts";
import { findNondeterminism } from "../../../../base/sqlite/analysis/nondeterminism.ts";
import { refuseUnreported, refuseUnwatchable } from "./unwatchable.ts";
import { maxRecursiveRows, recursiveTimeoutMs, runaway } from "./recursive-runs.ts";
import { hints } from "../../../service/hints.ts";

/** The timeout of the first run, in CPU time. */
const firstMs = 15_000;
/** How long the first run may wait for a reader. */
const firstWaitMs = 30_000;
/** The timeout of later runs. */
const againMs = 60_000;
/** A query whose inline run takes more CPU time than this moves to readers. Its limits should keep it far below. */
const blockingMs = 200;
/** Longer bytecode, as from a list of a thousand values, takes too long to analyze here. Such a query runs in a reader. */
const maxInstructions = 2000;
const tooManyRows =
  "a key that reads too many rows: a large group, a join without an index, or a LEFT JOIN to a grouped subquery";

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
  readonly #analysis: QueryAnalysis;
  /** Called after each new analysis, which may change `sources` (the tables whose writes affect the query) or `keyed`. */
  analyzed = (): void => {};
  /** Whether the last re-run by key was abandoned because a single key cost too much. */
  #wasKeyTooLarge = false;
  /** The latest schema for which its analysis is known to hold; null until it has adopted the current one. */
  schema: LiveSchema | null = null;
  columns: readonly string[] = [];
  /** The connection for which `columns` were last checked. Each change of the schema brings a new one. */
  #checkedConnection = -1;
  /** The keys that writes have led to since the last run; null if any row may have changed. */
  #written: WrittenRows | null = null;
  /** An unfinished re-run by key, which continues in the scheduler's next turn (batch of re-runs). */
  #keyedRun: KeyedRun | null = null;
  /** The last run in a reader. Its rows take memory until they have replaced the former ones. */
  #readRows: RunUsage | null = null;
  /** The CPU time of the last run. */
  tookMs = 0;
  /** Whether the last run was a full run. */
  ranAll = true;
  readonly costs: RunCosts;
  /** Where the query's current or last run takes place. */
  place: LiveInfo["runs"] = "shared";
  /** When a reader started its current run; null if no reader is running it. */
  readingSinceMs: number | null = null;
  /** The number of schema changes that have concerned it. Rows from a run under an earlier schema are discarded. */
  #schemas = 0;
  #isRecursive = false;
  /** Whether any client is waiting for its runs. */
  isWanted = (): boolean => true;
  /** Whether the query once blocked the whole process. */
  isSlow = false;

  /** @param list the result of its last run. */
  constructor(runner: QueryRunner, request: LiveRequest, list = new ResultList()) {
    this.#runner = runner;
    this.result = new CurrentRows(request.ordered, list);
    this.request = request;
    this.costs = new RunCosts(runner.limits.leastFullRunMs);
    this.#analysis = new QueryAnalysis(runner, request.statement);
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
      // If the result does not fit into memory together with its keys, the run is repeated without them.
      while (this.mayRunInline()) {
        const replacing = this.runNow();
        if (replacing !== null) return replacing;
      }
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
    this.schema = schema;
    this.#isRecursive = this.#runner.isRecursive(this.request.statement, this.request.prompt);
    this.#analysis.analyze(program, this.sources);
    this.analyzed();
  }

  get keyed(): KeyedQuery | null {
    return this.#analysis.keyed;
  }

  get plan(): RunPlan {
    return this.#analysis.plan;
  }

  /** The part of its SQL for which some or all writes need a full run; null if there is none. */
  get obstacle(): string | null {
    if (this.isSlow) return "a run that blocked other live queries";
    return this.#analysis.obstacle ?? (this.#wasKeyTooLarge ? tooManyRows : null);
  }

  #dropKeys(): void {
    this.#analysis.dropKeys();
    this.#written = null;
    this.result.discardKeys();
    this.analyzed();
  }

  /** Whether its analysis and its rows hold under this schema too. */
  holdsUnder(schema: LiveSchema): boolean {
    const { reads, statement } = this.request;
    if (this.schema === null || reads === null || reads.some(describesSchema)) return false;
    // SQLite changes the schema version for new statistics too, and they follow every large write.
    if (this.schema.text === schema.text) return true;
    return this.sources !== null && !schema.mayDifferFor(statement.sql, this.schema);
  }

  /** Call when `holdsUnder` is false for a new schema. The query must then `adopt` that schema before its next run. */
  outdate(): void {
    this.#schemas++;
    this.schema = null;
    this.#written = null;
  }

  /** Adapts to a schema change, which may also change what the query reads. Call within a snapshot. */
  adopt(schema: LiveSchema): void {
    this.#setReads(schema.readsOf(this.request.statement.sql), schema);
    this.result.discardKeys();
    this.#written = null;
    const { statement, prompt } = this.request;
    this.#analyze(prompt ? this.#runner.programOf(statement) : null, schema);
  }

  /** Forces the next run to be a full run. */
  discard(): void {
    this.#written = null;
  }

  /** Records a key to re-run. @param written null if any row may have changed. */
  note(written: SourceKey | null): void {
    if (written === null || !this.plan.areKeysSafe) this.#written = null;
    if (written === null || this.#written === null) return;
    const { source, key } = written;
    let keys = this.#written.get(source);
    if (keys === undefined) this.#written.set(source, (keys = new Map()));
    keys.set(...key);
    this.#weighKeys();
  }

  /** Gives up the keys that are left, if a full run is likely to cost less. */
  #weighKeys(): void {
    if (this.#written === null || this.costs.affords(countKeys(this.#written))) return;
    this.#written = null;
    this.#wasKeyTooLarge ||= this.costs.areKeysLarge;
  }

  get prefersFullRun(): boolean {
    return this.asksAll || !this.costs.affords(0);
  }

  /** Whether a re-run by key is unfinished, and continues in the scheduler's next turn (batch of re-runs). */
  get isAmidRun(): boolean {
    return this.#keyedRun !== null;
  }

  /** Whether the next run is a full run. */
  get asksAll(): boolean {
    return this.#written === null;
  }

  /** Whether the next run is certain to be short, whatever the tables hold. */
  get isSurelyShort(): boolean {
    return !this.asksAll && this.plan.isKeyShort;
  }

  /** Whether the next run may happen inline, where it blocks others. Call within a snapshot. */
  mayRunInline(): boolean {
    const wasKeyed = this.keyed !== null;
    if (this.request.prompt) this.#analysis.renew();
    if (wasKeyed && this.keyed === null) {
      this.#dropKeys();
      return this.mayRunInline();
    }
    if (!this.plan.areKeysSafe) this.#written = null;
    if (this.#runner.readers === null) return true;
    if (this.isSlow || !this.request.prompt) return false;
    return this.plan.inline !== null || (!this.asksAll && this.result.byKey !== null);
  }

  /** Runs the query inline. Call within a snapshot. @returns null if another run is needed to get a result. @throws ServiceError */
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
      if (!isFull) return this.#runKeys(keyed, byKey, written, run, workedMs);
      const replacing = this.#runAll(run);
      this.#ranInFull(workedMs(), "shared");
      return replacing;
    } catch (error) {
      if (error !== tooMuch) throw error;
      this.#written = null;
      // The next full run would very likely be stopped again.
      if (isFull) this.#analysis.plan = { ...this.plan, inline: null };
      else this.#wasKeyTooLarge = true;
      if (this.#analysis.isTooLargeForKeys && this.keyed !== null) this.#dropKeys();
      return null;
    } finally {
      this.tookMs = workedMs();
      if (this.tookMs > blockingMs && this.#runner.readers !== null) this.isSlow = true;
      if (this.#written === null) this.#keyedRun = null;
      this.#runner.memory.end(run);
    }
  }

  #ranInFull(tookMs: number, place: "shared" | "reader"): void {
    this.tookMs = tookMs;
    this.costs.ranInFull(tookMs, place);
    this.ranAll = true;
    this.#keyedRun = null;
  }

  #runAll(run: RunUsage): Replacing {
    const { query, parameters } = this.#analysis.prepareFull();
    if (query.connection !== this.#checkedConnection)
      this.#checkColumns(this.#runner.columns(this.request.statement));
    this.#checkedConnection = query.connection;
    const fresh: FreshRow[] = [];
    this.#runner.eachRow(query, parameters, {}, (row) => {
      fresh.push(this.#counted(run, freshRow(this.keyed, row)));
    });
    this.#written = new Map();
    this.costs.nextResult();
    return this.#replaceAll(fresh);
  }

  #replaceAll(fresh: readonly FreshRow[]): Replacing {
    if (this.keyed?.sort != null && !areSortable(fresh)) {
      this.#analysis.keyed = {
        ...this.keyed,
        sort: null,
        obstacle: "ORDER BY on text that is not UTF-8",
      };
      this.result.discardKeys();
    }
    return this.result.replaceAll(this.keyed, fresh);
  }

  /** @throws ServiceError if the full run has read too much: `tooMuch` if it may fit without the keys. */
  #counted(run: RunUsage, row: FreshRow): FreshRow {
    const { memory } = this.#runner;
    const bytes = bytesOfRow(row);
    if (row.keys.length > 0 && run.bytes + bytes > memory.limit) {
      this.#analysis.isTooLargeForKeys = true;
      throw tooMuch;
    }
    memory.add(run, bytes);
    return row;
  }

  #runKeys(
    keyed: KeyedQuery,
    byKey: KeyedRows,
    written: WrittenRows,
    run: RunUsage,
    workedMs: () => number,
  ): Replacing | null {
    const keyedRun = (this.#keyedRun ??= new KeyedRun(keyed.keyWidths.length));
    const keysBefore = countKeys(written);
    try {
      this.#advance(keyedRun, keyed, written, run);
    } finally {
      this.costs.ranKeys(keysBefore - countKeys(written), workedMs());
    }
    // A full run finds out whether the result has outgrown its limit.
    if (byKey.bytes + keyedRun.bytes > this.#runner.memory.limit) throw tooMuch;
    if (countKeys(written) > 0) {
      this.#weighKeys();
      return null;
    }
    this.#keyedRun = null;
    this.#wasKeyTooLarge = false;
    const { asked, found } = keyedRun;
    const canPlace = keyed.sort !== null && areSortable(found);
    if (!canPlace && (found.length > 0 || byKey.hasAny(asked))) {
      this.#written = null;
      return null;
    }
    this.costs.nextResult();
    return canPlace ? byKey.replace(asked, found) : unchanged();
  }

  /** Re-runs as many keys as fit into one turn. @throws tooMuch */
  #advance(keyedRun: KeyedRun, keyed: KeyedQuery, written: WrittenRows, run: RunUsage): void {
    const runner = this.#runner;
    let usedPart = 0;
    const isEnough = (count: number): boolean => count >= runner.limits.keysOfTurn || usedPart >= 1;
    keyedRun.advance(written, isEnough, (i, key) => {
      const ready = this.#analysis.prepareByKey(keyed, i);
      const rows: FreshRow[] = [];
      runner.beginKey();
      runner.eachRow(ready, keyed.parameters, keyValues(key), (row) => {
        rows.push(this.#counted(run, freshRow(this.keyed, row)));
      });
      usedPart += runner.usedPart;
      return rows;
    });
  }

  get #timeoutMs(): number {
    if (!this.#isRecursive) return againMs;
    // After a restart, the duration of the last run is unknown.
    const { queryMs } = this.costs;
    return queryMs === null ? firstMs : recursiveTimeoutMs(queryMs);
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
    const { keyed, plan, request } = this;
    const schemas = this.#schemas;
    const schemaText = this.schema?.text ?? null;
    this.#written = new Map();
    this.#keyedRun = null;
    this.costs.nextResult();
    this.place = "queued";
    const run = (this.#readRows = memory.begin(untilMs < Infinity));
    const maxRows = this.#isRecursive ? maxRecursiveRows : Infinity;
    const reading = readers.read({
      statement: this.#analysis.fullStatement,
      // Under another schema a view may read other tables than clients were permitted.
      schemaVersion: () => this.#runner.versionOf(schemaText),
      timeoutMs,
      maxRowBytes: memory.rowLimit,
      lastMs: this.costs.queryMs,
      isScan: plan.areKeysSafe && keyed?.isScan === true,
      tables: request.reads,
      givesUp: () => this.#givesUp(untilMs),
      reads: (isReading) => {
        this.place = isReading ? "reader" : "queued";
        this.readingSinceMs = isReading ? performance.now() : null;
        // The reader's snapshot includes the writes that were made while the run was queued, so they need no further run.
        if (isReading && schemas === this.#schemas) this.#written = new Map();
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
    const read = await reading
      .finally(() => (this.place = "reader"))
      .catch((error: unknown) => {
        memory.end(run);
        if (error === tooMuch) return null;
        const isLate = error instanceof ServiceError && error.code === "timeout";
        if (!isLate) throw error;
        const why = `ran for more than ${Math.round(timeoutMs / 1000)} s`;
        throw this.#isRecursive ? runaway("timeout", why) : tooSlow(why);
      });
    if (schemas !== this.#schemas) {
      memory.end(run);
      return null;
    }
    if (read === null) {
      this.#dropKeys();
      return await this.runLater(timeoutMs, untilMs);
    }
    this.#ranInFull(read.tookMs, "reader");
    this.#checkColumns(keyed?.columns ?? read.columns);
    return this.#replaceRead(read.rows, run);
  }

  *#replaceRead(rows: readonly FreshRow[], run: RunUsage): Replacing {
    const changes = yield* this.#replaceAll(rows);
    this.#runner.memory.end(run);
    return changes;
  }

  /** Frees the result's memory and its index of keys. */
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
