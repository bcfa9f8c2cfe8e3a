/**
 * One live query: its rows from the last run, and how to refresh them. It re-runs only for the written rows if it can
 * (`keyed-query.ts`), and in full otherwise.
 */
import { encodeKeyText } from "../../core/crdt/key.ts";
import type { Value } from "../../core/crdt/value.ts";
import { beginWork } from "../process/clock.ts";
import type { ProgramLength } from "../readers/bounded-query.ts";
import type { LiveRequest, LiveRow } from "../service/live.ts";
import { ServiceError } from "../service/node-service.ts";
import { isExplaining } from "../service/query-rules.ts";
import { rowText } from "../service/value-text.ts";
import { type KeyedQuery, keyedQuery } from "./keyed-query.ts";
import { type FreshRow, KeyedRows } from "./keyed-rows.ts";
import type { LiveSchema } from "./live-schema.ts";
import { keyValues, type QueryRunner, type PreparedQuery } from "./query-runner.ts";
import type { QueryDependencies, Written } from "./relevance.ts";
import { ResultList, type RowChange } from "./result-list.ts";
import { bytesOfRow } from "./row-bytes.ts";
import type { Run } from "./run-memory.ts";
import { isSmall } from "./small-query.ts";
import { type Instruction, findNondeterminism } from "./nondeterminism.ts";
import { cannotFollow, refuseUnwatchable } from "./unwatchable.ts";
import { recursiveTimeoutMs } from "./recursive-runs.ts";

/** The timeout of the first run. */
const firstMs = 15_000;
/** The timeout of later runs. */
const againMs = 60_000;
/** A query whose last full run took at most this much CPU time runs inline, where it blocks others. */
const quickMs = 5;
/** The rough cost of a re-run for one key. Up to `fewKeys` keys are always re-run one by one. */
const msOfKey = 0.02;
const fewKeys = 20;

/** Called when a table row starts or stops contributing to the result. */
export type Holds = (table: string, key: string, holds: boolean) => void;

export class LiveQuery implements QueryDependencies {
  readonly #runner: QueryRunner;
  readonly #holds: Holds;
  request: LiveRequest;
  sources: ReadonlySet<string> | null;
  keyed: KeyedQuery | null = null;
  columns: readonly string[] = [];
  /** Holds the rows if the query is not keyed, or if only SQLite can order them. */
  #list: ResultList;
  /** Holds the rows otherwise. For any keyed query it also tracks which table rows contribute. */
  #byKey: KeyedRows | null = null;
  /** The rows written since the last run, by table; null if any row may have changed. */
  #written: Map<string, Map<string, readonly Value[]>> | null = null;
  /** The CPU time of the last run. */
  tookMs = 0;
  /** Whether the last run was a full run. */
  ranAll = true;
  /** The CPU time of the last full run. */
  #fullRunMs = 0;
  #isQuick = true;
  #isRecursive = false;
  /** Whether the query once blocked the whole process. */
  isSlow = false;
  #ready: PreparedQuery | null = null;
  #readyByKey: (PreparedQuery | null)[] = [];

  /** @param list the result of its last run. */
  constructor(runner: QueryRunner, request: LiveRequest, holds: Holds, list = new ResultList()) {
    this.#runner = runner;
    this.#holds = holds;
    this.request = request;
    this.sources = request.reads === null ? null : new Set(request.reads);
    this.#list = list;
  }

  /** Immutable: the next run creates a new array. */
  get rows(): readonly LiveRow[] {
    return this.#rowsAreKeyed ? (this.#byKey as KeyedRows).rows : this.#list.rows;
  }

  /** The highest row number assigned so far. */
  get lastRow(): number {
    return this.#rowsAreKeyed ? (this.#byKey as KeyedRows).lastRow : this.#list.lastRow;
  }

  /** The estimated memory of its rows. */
  get bytes(): number {
    return this.#byKey?.bytes ?? this.#list.bytes;
  }

  get #rowsAreKeyed(): boolean {
    return this.#byKey !== null && this.keyed !== null && this.keyed.sort !== null;
  }

  /** Analyzes the query and runs it for the first time. @throws ServiceError if it cannot be subscribed to. */
  async open(): Promise<void> {
    const { statement, reads, prompt } = this.request;
    if (isExplaining(statement.sql)) throw plan();
    refuseUnwatchable(statement.sql, reads);
    const { program, length } = await this.#runner.explain(statement, prompt);
    this.#runner.begin();
    try {
      const { schema } = this.#runner;
      const texts = schema.textsOf(statement.sql);
      const why = findNondeterminism(program, statement.parameters, texts);
      if (why !== null) throw unsteady(why);
      const untold = reads?.find((name) => schema.isUntold(name));
      if (untold !== undefined) throw cannotFollow(untold);
      this.sources = schema.sources(reads);
      this.#isRecursive = this.#runner.isRecursive(statement, prompt);
      this.keyed = prompt ? this.#keyedBy(program, schema) : null;
      const isShort = (): boolean =>
        prompt && isSmall(program, texts, (rows) => schema.haveFewer(reads, rows));
      if (this.#tryNow(length === "long" && isShort() ? "row" : length)) return;
    } finally {
      this.#runner.end();
    }
    (await this.runLater(firstMs))();
  }

  /** Runs the query inline if it is certain to be short. @returns whether it ran. */
  #tryNow(length: ProgramLength): boolean {
    const isSure = length === "row" || !this.#runner.hasReaders;
    if (length === "long" && !isSure) return false;
    if (!isSure) {
      const { statement } = this.request;
      const ready = this.#runner.prepare(statement.sql, null);
      if (!this.#runner.hasFewRows(ready, statement.parameters)) return false;
    }
    this.runNow();
    return true;
  }

  #keyedBy(program: readonly Instruction[], schema: LiveSchema): KeyedQuery | null {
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

  /** Adapts to a schema change, which may also change what the query reads. Call within a snapshot. */
  adopt(schema: LiveSchema, reads: readonly string[] | null): void {
    const { rows, lastRow } = this;
    this.#byKey?.clear();
    this.#byKey = null;
    this.#list = new ResultList(rows, lastRow);
    this.#written = null;
    this.request = { ...this.request, reads };
    this.sources = schema.sources(reads);
    const { statement, prompt } = this.request;
    this.#isRecursive = this.#runner.isRecursive(statement, prompt);
    const program = prompt ? this.#runner.programOf(statement) : null;
    this.keyed = program === null ? null : this.#keyedBy(program, schema);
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
    if (rows === null || width === undefined || rows.some(([, key]) => key.length !== width)) {
      this.#written = null;
      return;
    }
    let ofTable = written.get(table);
    if (ofTable === undefined) written.set(table, (ofTable = new Map()));
    for (const [text, key] of rows) ofTable.set(text, key);
    const isMuch = ofTable.size > fewKeys && ofTable.size * msOfKey > this.#fullRunMs;
    if (isMuch) this.#written = null;
  }

  /** Whether the next run is a full run. */
  get asksAll(): boolean {
    return this.#written === null;
  }

  /** Whether the next run is short, whatever the tables hold. */
  get isSurelyShort(): boolean {
    return !this.asksAll && this.keyed?.sources.length === 1;
  }

  /** Whether the next run may happen inline, where it blocks others. */
  get isQuick(): boolean {
    if (!this.#runner.hasReaders) return true;
    if (this.#isRecursive) return false;
    return this.request.prompt && !this.isSlow && (this.#isQuick || !this.asksAll);
  }

  /** Call within a snapshot. @returns null if a full run turns out to be needed. @throws ServiceError */
  runNow(): readonly RowChange[] | null {
    const run = this.#runner.memory.begin();
    try {
      return this.#runNow(run);
    } finally {
      this.#runner.memory.end(run);
    }
  }

  #runNow(run: Run): readonly RowChange[] | null {
    const workedMs = beginWork();
    const written = this.#written;
    this.#written = new Map();
    if (written === null || this.keyed === null || this.#byKey === null) {
      const changes = this.#runAll(run);
      this.tookMs = this.#fullRunMs = workedMs();
      this.#isQuick = this.tookMs <= quickMs;
      this.ranAll = true;
      return changes;
    }
    const changes = this.#runKeys(this.keyed, this.#byKey, written, run);
    this.tookMs = workedMs();
    this.ranAll = false;
    if (changes === null) this.#written = null;
    return changes;
  }

  #runAll(run: Run): readonly RowChange[] {
    const { statement } = this.request;
    const before = this.#ready;
    this.#ready = this.#runner.prepare(this.keyed?.full ?? statement.sql, before);
    if (this.#ready !== before || this.columns.length === 0) {
      this.#checkColumns(this.#runner.columns(statement));
    }
    const fresh: FreshRow[] = [];
    this.#runner.eachRow(this.#ready, statement.parameters, {}, (row) => {
      fresh.push(this.#counted(run, freshRow(this.keyed, row)));
    });
    this.#written = new Map();
    return this.#replace(fresh);
  }

  /** @throws ServiceError if the run has read too much. */
  #counted(run: Run, row: FreshRow): FreshRow {
    this.#runner.memory.add(run, bytesOfRow(row));
    return row;
  }

  #runKeys(
    { sources, sort }: KeyedQuery,
    byKey: KeyedRows,
    written: ReadonlyMap<string, ReadonlyMap<string, readonly Value[]>>,
    run: Run,
  ): readonly RowChange[] | null {
    const keys = sources.map(({ table }) => new Set(written.get(table)?.keys()));
    const fresh: FreshRow[] = [];
    sources.forEach(({ table, byKey: sql }, i) => {
      for (const key of written.get(table)?.values() ?? []) {
        const ready = this.#runner.prepare(sql, this.#readyByKey[i] ?? null);
        this.#readyByKey[i] = ready;
        this.#runner.eachRow(ready, this.request.statement.parameters, keyValues(key), (row) => {
          const one = freshRow(this.keyed, row);
          // A result row that comes from several written rows is found once for each; keep only the first.
          if (one.keys.some((other, j) => j < i && keys[j]?.has(other) === true)) return;
          fresh.push(this.#counted(run, one));
        });
      }
    });
    if (sort !== null) return byKey.replace(keys, fresh);
    return fresh.length === 0 && !byKey.hasAny(keys) ? [] : null;
  }

  get #timeoutMs(): number {
    if (!this.#isRecursive) return againMs;
    // After a restart there is no last run to go by.
    return this.#fullRunMs === 0 ? firstMs : recursiveTimeoutMs(this.#fullRunMs);
  }

  /**
   * Runs in a reader process.
   * @returns a function that adopts the new rows and returns the changes.
   * @throws ServiceError
   */
  async runLater(timeoutMs = this.#timeoutMs): Promise<() => readonly RowChange[]> {
    const { statement } = this.request;
    const { keyed } = this;
    this.#written = new Map();
    const asked = keyed === null ? statement : { ...statement, sql: keyed.full };
    const run = this.#runner.memory.begin();
    const take = (row: readonly unknown[]): FreshRow =>
      this.#counted(run, freshRow(keyed, row as readonly Value[]));
    const reading = this.#isRecursive
      ? this.#runner.laterRecursive(asked, timeoutMs, take)
      : this.#runner.later(asked, timeoutMs, take);
    const { columns, rows, tookMs } = await reading.finally(() => this.#runner.memory.end(run));
    // The schema changed meanwhile, so the query will be run again.
    if (keyed !== this.keyed) return () => [];
    this.tookMs = this.#fullRunMs = tookMs;
    this.ranAll = true;
    this.#isQuick = tookMs <= quickMs;
    // The added sort and key columns are not for the client.
    this.#checkColumns(keyed === null ? columns : columns.slice(0, keyed.width));
    return () => this.#replace(rows);
  }

  /** @param fresh the whole current result. */
  #replace(fresh: readonly FreshRow[]): readonly RowChange[] {
    const { keyed } = this;
    if (keyed?.sort == null) {
      const changes = this.#list.replace(
        fresh.map(({ cells }) => cells),
        this.request.ordered,
      );
      if (keyed !== null) {
        this.#byKey ??= this.#makeByKey(keyed);
        this.#byKey.note(this.#list.rows, fresh);
      }
      return changes;
    }
    if (this.#byKey !== null) return this.#byKey.replaceAll(fresh);
    this.#byKey = this.#makeByKey(keyed);
    const before = this.#list.rows;
    // Otherwise the list would hold on to these rows after they have left the result.
    this.#list = new ResultList();
    return this.#byKey.begin(before, fresh);
  }

  #makeByKey({ sources, sort }: KeyedQuery): KeyedRows {
    return new KeyedRows({
      tables: sources.length,
      descending: (sort ?? []).map(({ isDescending }) => isDescending),
      ordered: this.request.ordered,
      lastRow: this.#list.lastRow,
      holding: (table, key, holds) => {
        const source = sources[table];
        if (source?.constant?.isKey === false) this.#holds(source.table, key, holds);
      },
    });
  }

  /** Releases the table rows that the result was tracking. */
  close(): void {
    this.#byKey?.clear();
  }

  /** @throws ServiceError if the columns differ from before. */
  #checkColumns(columns: readonly string[]): void {
    if (this.columns.length === 0) this.columns = columns;
    if (columns.join("\n") === this.columns.join("\n")) return;
    throw new ServiceError(
      "refused",
      `the columns of the query have changed with the schema: ${columns.join(", ")}`,
      { hint: "subscribe again" },
    );
  }
}

/** Splits the values into the query's own cells, the sort values and the keys. */
function freshRow(keyed: KeyedQuery | null, values: readonly Value[]): FreshRow {
  if (keyed === null) return { cells: rowText(values), keys: [], sort: [] };
  const { width, more, sources } = keyed;
  let at = width + more;
  const keys = sources.map(({ keyWidth }) => encodeKeyText(values.slice(at, (at += keyWidth))));
  const sort = (keyed.sort ?? []).map(({ column }) => {
    const value = values[column] ?? null;
    // NULL sorts first.
    return value === null ? "" : encodeKeyText([value]);
  });
  return { cells: rowText(values.slice(0, width)), keys, sort };
}

function plan(): ServiceError {
  return new ServiceError("refused", "changes of a query's plan cannot be followed", {
    hint: "ask for it once, by /v1/queries",
  });
}

function unsteady(why: string): ServiceError {
  return new ServiceError("refused", `the answer changes by itself: it depends on ${why}`, {
    hint: "select the column and compare it in the program, or write the time into a table",
  });
}
