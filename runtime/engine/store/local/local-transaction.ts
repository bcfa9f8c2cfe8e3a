/**
 * Runs the SQL of a local transaction. Keeps the captured changes in step with what SQLite undoes: failed statements,
 * and rollbacks to savepoints.
 */
import type { RunResult } from "better-sqlite3";
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { type AnsweredRows, ResultCollector, joined } from "./answered-rows.ts";
import { AsideWrites, isConflict } from "./aside-writes.ts";
import type { Capture } from "../capture/capture.ts";
import { anyTable } from "../capture/keys-aside.ts";
import { allWith, type Db, runWith, type Statement } from "../../../base/sqlite/db.ts";
import type { Engine } from "../database/engine.ts";
import type { KeyRuns } from "../tables/key-runs.ts";
import type { StatementKind } from "./local-statement.ts";
import { fromSqlExact, type SqlValue, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { transactionPragma } from "../../../base/sqlite/text/refused-statements.ts";
import { firstWord } from "../../../../core/sql/sql-text.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { type Prepared, UserStatements } from "./user-statements.ts";
import { InsertBatch } from "./insert-batch.ts";
import { LastKey } from "../tables/last-key.ts";
import { runOp } from "./run-op.ts";
import type { CurrentValues } from "../../../base/sqlite/current-values.ts";

/** Statement parameters: positional, or named without the prefix character. */
export type Parameters = readonly Value[] | Readonly<Record<string, Value>>;

/** Receives the result of a statement that returns rows. */
export type TakeRows = (answer: AnsweredRows) => void;

export interface LocalTransaction {
  /**
   * @returns how many rows the statement changed directly.
   * @throws if it fails; the transaction may continue, unless it was OR ROLLBACK.
   */
  run(sql: string, parameters?: Parameters, take?: TakeRows): number;
  /** Returns all rows, with exact values. */
  all(sql: string, parameters?: Parameters): readonly (readonly Value[])[];
}

/** How many values of a sequence the triggers of one statement are assumed to take. */
const valuesForTriggers = 1024;

export class SqlSession {
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #batch: InsertBatch;
  readonly #statements: UserStatements;
  readonly asides: AsideWrites;
  #triggersFail = false;

  constructor(engine: Engine, capture: Capture) {
    this.#engine = engine;
    this.#capture = capture;
    this.#batch = new InsertBatch(engine.statements, capture, engine.waiting);
    this.#statements = new UserStatements(engine);
    this.asides = new AsideWrites(engine, capture);
  }

  /** Whether any trigger in the schema raises FAIL. */
  get triggersFail(): boolean {
    return this.#triggersFail;
  }

  /** Call after a schema change. @param plans the tables into which no trigger inserts. */
  adopt(plans: readonly TablePlan[], triggersFail: boolean): void {
    this.#statements.adopt(plans);
    this.asides.adopt();
    this.#triggersFail = triggersFail;
  }

  /** Returns the handle for a transaction that has just begun. */
  open(): OpenTransaction {
    this.#batch.begin();
    this.#engine.sequences.beginTransaction();
    return new OpenTransaction(this.#engine, this.#capture, this, this.#batch);
  }

  /** Call before the store itself writes rows, which may fire triggers. */
  expectTriggers(changes: string | null = null): void {
    this.#capture.frames.begin(changes);
    this.#capture.keysAside.begin(changes);
    for (const plan of this.#statements.asked) this.#engine.keys.look(plan);
    this.#openSequencesOfTriggers();
  }

  #openSequencesOfTriggers(): void {
    for (const name of this.#statements.sequencesOfTriggers)
      this.#engine.sequences.open(name, valuesForTriggers);
  }

  /** Call before each run of a statement. */
  openSequences({ sequences: use, statement }: Prepared, parameters: Parameters): void {
    const { sequences } = this.#engine;
    sequences.beginStatement(use?.called);
    if (use === null) return;
    // Opening a sequence searches its table for taken keys, which a program that gives its own should not pay for.
    const isGiven = use.givenBy?.every(({ text, index }) => {
      const value = isList(parameters) ? parameters[index] : parameters[text.slice(1)];
      return typeof value === "bigint" || typeof value === "string" || Number.isFinite(value);
    });
    for (const name of isGiven ? use.called : use.used) sequences.open(name, use.count);
    if (!statement.readonly) this.#openSequencesOfTriggers();
  }

  /** Call after the statement has succeeded. */
  closeSequences({ sequences, statement }: Prepared): CurrentValues | undefined {
    if (sequences === null) return undefined;
    return this.#engine.sequences.endStatement(statement.reader, (op) => {
      this.expectTriggers();
      runOp(this.#engine, op);
    });
  }

  /** Call before running operations, which may affect any table. */
  expectOperations(): void {
    this.#engine.sequences.beginTransaction();
    this.#engine.sequences.beginStatement();
    this.expectTriggers();
    this.#capture.keysAside.begin(anyTable);
  }

  get defersForeignKeys(): boolean {
    return this.#engine.deferring;
  }

  deferForeignKeys(defers = true): void {
    this.#engine.deferring = defers;
    this.#engine.db.exec(`PRAGMA defer_foreign_keys = ${defers}`);
  }

  prepare(sql: string): Prepared {
    return this.#statements.prepare(sql);
  }
}

export class OpenTransaction implements LocalTransaction {
  readonly #db: Db;
  readonly #keys: KeyRuns;
  readonly #capture: Capture;
  readonly #session: SqlSession;
  readonly #batch: InsertBatch;
  readonly #lastKey: LastKey;
  readonly #savepoints: Savepoint[] = [];
  /** For each open `mark`: restores what SQLite does not roll back. */
  readonly #marks: (() => void)[] = [];
  readonly results = new ResultCollector();
  /** What the last call of `run` took from sequences. */
  currentValues: CurrentValues | undefined;
  #last: Prepared | null = null;
  /** The statement whose capture triggers are known to be installed: no other has run since, and nothing was rolled back. */
  #covered: Prepared | null = null;
  /** Whether the current statement runs in a savepoint of its own. */
  #wrapped = false;
  /** The error that ended the transaction, which must then be rolled back entirely. */
  #doomedBy: Error | null = null;

  constructor(
    { db, keys, statements }: Engine,
    capture: Capture,
    session: SqlSession,
    waiting: InsertBatch,
  ) {
    this.#db = db;
    this.#keys = keys;
    this.#capture = capture;
    this.#session = session;
    this.#batch = waiting;
    this.#lastKey = new LastKey(db, statements);
  }

  /** The transaction's changes to replicated tables, up to the last `flush`. */
  get changes(): Pick<Capture, "length" | "at"> {
    return this.#capture;
  }

  /** Sets a savepoint that no statement can name. */
  mark(): void {
    // SQLite may have rolled back already, and `unmark` would then let the transaction go on.
    if (this.#doomedBy !== null) throw ended();
    this.flush();
    this.#db.exec("SAVEPOINT patina_mark");
    const [{ length, firesTriggers }, { room }] = [this.#capture, this.results];
    const defers = this.#session.defersForeignKeys;
    this.#marks.push(() => {
      this.#capture.cut(length);
      this.#capture.firesTriggers = firesTriggers;
      this.results.room = room;
      if (this.#session.defersForeignKeys !== defers) this.#session.deferForeignKeys(defers);
    });
  }

  /** Releases the last mark, or rolls back to it, even past an error that would end the transaction. */
  unmark(keeps: boolean): void {
    const restore = this.#marks.pop();
    this.flush();
    this.#db.exec(`${keeps ? "" : "ROLLBACK TO patina_mark;"} RELEASE patina_mark`);
    if (keeps) return;
    restore?.();
    this.#covered = null;
    this.#doomedBy = null;
  }

  withoutTriggers(work: () => void): void {
    const { firesTriggers } = this.#capture;
    this.#capture.firesTriggers = false;
    try {
      work();
      this.flush();
    } finally {
      this.#capture.firesTriggers = firesTriggers;
    }
  }

  /** Call after the last statement. @throws the error that ended the transaction earlier, if any. */
  finish(): void {
    if (this.#doomedBy !== null) throw this.#doomedBy;
    this.#batch.finish();
  }

  run(sql: string, parameters: Parameters = [], take?: TakeRows): number {
    this.currentValues = undefined;
    const pragma = transactionPragma(sql);
    if (pragma !== null) {
      this.flush();
      if (pragma === "fire_triggers") this.#capture.firesTriggers = false;
      else this.#session.deferForeignKeys();
      return 0;
    }
    const prepared = this.#session.prepare(sql);
    const { missing } = prepared;
    const isSame = prepared === this.#last;
    this.#last = prepared;
    if (missing === null || !isList(parameters) || !missing.isMissingIn(parameters)) {
      return this.#run(prepared, parameters, take);
    }
    if (!isSame) this.#keys.look(missing.plan);
    const key = this.#keys.take(missing.plan);
    return this.#run(this.#session.prepare(missing.sql), missing.with(key, parameters));
  }

  #run(prepared: Prepared, parameters: Parameters, take?: TakeRows): number {
    this.#cover(prepared);
    if (this.#deferInsert(prepared, parameters)) return 1;
    const { changes, answer } = this.#execute(prepared, parameters, () =>
      this.#runOnce(prepared, parameters),
    );
    if (answer !== null) take?.(answer);
    return changes;
  }

  /** Installs the capture triggers that the statement needs. This precedes its savepoint, so that a failure leaves them in place. */
  #cover(prepared: Prepared): void {
    if (prepared === this.#covered || this.#doomedBy !== null) return;
    try {
      if (!prepared.statement.readonly) this.#capture.cover(prepared.writes);
    } catch (error) {
      throw this.#doom(error as Error);
    }
    this.#covered = prepared;
  }

  #runOnce(
    prepared: Prepared,
    parameters: Parameters,
  ): { readonly changes: number; readonly answer: AnsweredRows | null } {
    const { statement } = prepared;
    // Run on the aside rows first, so that both statements see the same data.
    const aside = this.#session.asides.statement(prepared.aside);
    // The aside statement may need generated keys too.
    if (statement.reader || aside !== null) this.#prepareKeys(prepared);
    if (!statement.reader) {
      const changes = aside === null ? 0 : runBound(aside, parameters).changes;
      return { changes: changes + this.#change(prepared, parameters), answer: null };
    }
    const read = (from: Statement) =>
      this.results.read(from, iterateBound(from.raw().safeIntegers(), parameters));
    const beside = aside === null ? null : read(aside);
    const answer = joined(read(statement), beside);
    // RETURNING returns one row for each changed row.
    const writes = !statement.readonly && firstWord(statement.source) !== "EXPLAIN";
    return { changes: writes ? answer.rows.length : 0, answer };
  }

  all(sql: string, parameters: Parameters = []): readonly (readonly Value[])[] {
    const prepared = this.#session.prepare(sql);
    this.#last = prepared;
    this.#cover(prepared);
    const rows = this.#execute(prepared, parameters, () => {
      const found: unknown[][] = [];
      this.#prepareKeys(prepared);
      const all = (statement: Statement) => {
        if (!statement.reader) runBound(statement, parameters);
        else found.push(...(allBound(statement.raw().safeIntegers(), parameters) as unknown[][]));
      };
      const aside = this.#session.asides.statement(prepared.aside);
      if (aside !== null) all(aside);
      all(prepared.statement);
      return found;
    });
    return rows.map((row) => row.map(fromSqlExact));
  }

  /** @param work runs the statement. It is called again if OR IGNORE finds rows to skip only afterwards. */
  #execute<T>(prepared: Prepared, parameters: Parameters, work: () => T): T {
    const mark = this.#begin(prepared, parameters);
    const { room } = this.results;
    let done: T;
    try {
      done = this.#attempt(prepared, parameters, work);
      while (!this.#end(prepared, mark)) {
        this.#db.exec("ROLLBACK TO patina_statement");
        this.#capture.cut(mark);
        this.#announce(prepared, parameters);
        this.#session.asides.left.begin();
        this.results.room = room;
        done = this.#attempt(prepared, parameters, work);
      }
    } catch (error) {
      throw this.#failed(prepared, mark, error as Error);
    }
    this.currentValues = this.#session.closeSequences(prepared);
    return done;
  }

  #attempt<T>(prepared: Prepared, parameters: Parameters, work: () => T): T {
    this.#session.openSequences(prepared, parameters);
    return prepared.lastKey === null ? work() : this.#lastKey.run(prepared.lastKey, work);
  }

  /** @returns whether the statement's row was deferred to a batch. */
  #deferInsert({ insert }: Prepared, parameters: Parameters): boolean {
    if (insert === null || !isList(parameters)) return false;
    if (insert.plan.hasAside && this.#session.asides.any) return false;
    try {
      return this.#batch.take(insert, parameters);
    } catch (error) {
      throw this.#doom(error as Error);
    }
  }

  /** @returns how many rows were changed. */
  #change(prepared: Prepared, parameters: Parameters): number {
    const { insert, plain } = prepared;
    const row = insert !== null && isList(parameters) ? insert.rowOf(parameters) : null;
    if (insert === null || row === null) {
      this.#prepareKeys(prepared);
      return runBound(prepared.statement, parameters).changes;
    }
    const { plan } = insert;
    this.#capture.expectRow(plan, row);
    const { changes } = insert.inOrder ? runWith(plain, row) : runBound(plain, parameters);
    this.#batch.ran(insert);
    return changes;
  }

  /** Prepares generated keys for the rows that the statement may insert without one. */
  #prepareKeys({ kind, statement, asks }: Prepared): void {
    if (kind.type !== "statement" || statement.readonly) return;
    for (const plan of asks) this.#keys.look(plan);
  }

  /** Whether the statement needs a savepoint: OR FAIL would otherwise leave unknown partial changes. */
  #needsSavepoint({ kind }: Prepared): boolean {
    return kind.type === "statement" && (kind.mayFail || this.#session.triggersFail);
  }

  #begin(prepared: Prepared, parameters: Parameters): number {
    // After a rollback the statement would still run, outside the transaction, and no version would record it.
    if (this.#doomedBy !== null) throw ended();
    this.flush();
    this.#announce(prepared, parameters);
    this.#wrapped = this.#needsSavepoint(prepared) || this.#reachesAside(prepared);
    if (this.#wrapped) this.#db.exec("SAVEPOINT patina_statement");
    return this.#capture.length;
  }

  #announce(
    { changes, aside, counting, wholeIn, skipsIn, foldsCase }: Prepared,
    parameters: Parameters,
  ): void {
    this.#capture.frames.begin(
      changes,
      counting === null ? null : { upsert: counting, parameters },
    );
    this.#capture.expectWholeRows(wholeIn);
    this.#capture.expectSkipping(skipsIn);
    this.#capture.foldsCase = foldsCase;
    this.#capture.keysAside.begin(changes, aside?.insert ?? undefined);
  }

  /** Whether the statement may change aside rows. */
  #reachesAside({ kind, statement }: Prepared): boolean {
    return kind.type === "statement" && !statement.readonly && this.#session.asides.any;
  }

  /** Inserts the rows that were deferred to a batch. */
  flush(): void {
    try {
      this.#batch.settle();
    } catch (error) {
      throw this.#doom(error as Error);
    }
  }

  /** @returns false if the statement must be rolled back and run again. */
  #end(prepared: Prepared, mark: number): boolean {
    if (this.#reachesAside(prepared)) {
      const { asides } = this.#session;
      const expectTriggers = (changes: string | null) => this.#session.expectTriggers(changes);
      if (!asides.settle(mark, expectTriggers, prepared.aside?.onConflict)) return false;
      asides.left.end();
    }
    if (this.#wrapped) this.#db.exec("RELEASE patina_statement");
    else if (prepared.kind.type !== "statement") this.#trackSavepoint(prepared.kind);
    return true;
  }

  /**
   * Handles a failed statement.
   * @returns the error to throw
   */
  #failed(prepared: Prepared, mark: number, error: Error): Error {
    this.#session.asides.left.discard();
    if (!this.#db.inTransaction || endsTransaction(prepared.kind, error)) return this.#doom(error);
    if (this.#wrapped) {
      this.#db.exec("ROLLBACK TO patina_statement; RELEASE patina_statement");
    } else if (mayBeHalfDone(prepared, error)) return this.#doom(error);
    const told = this.#session.asides.any
      ? this.#session.asides.told(error, mark, prepared.writes)
      : error;
    this.#capture.cut(mark);
    return told;
  }

  /** Marks the transaction as failed: it is rolled back, and no more statements run. */
  #doom(error: Error): Error {
    this.#doomedBy ??= error;
    this.#batch.discard();
    return error;
  }

  /** Mirrors SQLite's savepoint stack. The statement has already succeeded, so the name is on it. */
  #trackSavepoint({ name, type }: Exclude<StatementKind, { type: "statement" }>): void {
    if (type === "savepoint") {
      this.#savepoints.push({ name, mark: this.#capture.length });
      return;
    }
    const at = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
    if (type === "rollbackTo") {
      this.#capture.cut((this.#savepoints[at] as Savepoint).mark);
      this.#savepoints.length = at + 1;
    } else {
      this.#savepoints.length = at;
    }
  }
}

function endsTransaction(kind: StatementKind, error: Error): boolean {
  return kind.type === "statement" && kind.dooms && isConflict(error);
}

/**
 * SQLite keeps a statement journal only for failures of constraints and functions. Other errors halfway through a
 * statement (a value that grows too long, JSON that `json_each` cannot read) leave rows changed, and their codes are
 * the same as for a failed function.
 */
function mayBeHalfDone({ statement }: Prepared, error: Error): boolean {
  const { code = "" } = error as { code?: string };
  return !statement.readonly && /^SQLITE_(?!CONSTRAINT)/u.test(code);
}

function ended(): OpError {
  return new OpError("SQLITE_ABORT", "an earlier statement rolled the transaction back");
}

interface Savepoint {
  readonly name: string;
  /** How many changes had been captured when the savepoint was set. */
  readonly mark: number;
}

function runBound(statement: Statement, parameters: Parameters): RunResult {
  return isList(parameters)
    ? runWith(statement, listed(parameters))
    : statement.run(named(parameters));
}

function iterateBound(statement: Statement, parameters: Parameters): Iterable<unknown> {
  return isList(parameters)
    ? statement.iterate(listed(parameters))
    : statement.iterate(named(parameters));
}

function allBound(statement: Statement, parameters: Parameters): unknown[] {
  return isList(parameters)
    ? allWith(statement, listed(parameters))
    : statement.all(named(parameters));
}

function isList(parameters: Parameters): parameters is readonly Value[] {
  return Array.isArray(parameters);
}

function listed(parameters: readonly Value[]): SqlValue[] {
  // `slice` allocates the exact size; `push` would over-allocate and make garbage.
  const list = parameters.slice() as SqlValue[];
  for (let i = 0; i < list.length; i++) list[i] = toSqlExact(parameters[i] as Value);
  return list;
}

function named(parameters: Readonly<Record<string, Value>>): Record<string, SqlValue> {
  const entries = Object.entries(parameters).map(
    ([name, value]) => [name, toSqlExact(value)] as const,
  );
  return Object.fromEntries(entries);
}
