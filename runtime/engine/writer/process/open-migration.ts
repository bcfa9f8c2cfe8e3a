/**
 * Runs a migration (a client transaction that changes the schema, `service/migration.ts`) in the writer. Each of its schema
 * changes is an ordinary change of the cluster's schema, and the statements between two of them are an ordinary local transaction.
 * One SQLite transaction encloses them all, so nobody sees a version before the last has been written. A special version before
 * and after them, a *bracket*, makes other nodes apply them in one transaction too.
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import { ForeignKeyTriggers } from "../../store/local/foreign-key-triggers.ts";
import type { OpenTransaction } from "../../store/local/local-transaction.ts";
import type { MemberOutcome } from "../../store/local/local-writer.ts";
import { asideKeys } from "../../store/database/counts.ts";
import { SchemaRefusedError } from "../../store/schema/schema-refusal.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { refuseChange } from "./schema-plan.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { changeSchemaSql } from "../../service/migration.ts";
import type { ReplayReport, Statement, StatementResult } from "../../service/node-service.ts";
import type { ReplayRun } from "../../service/replay-run.ts";
import type { RepeatableFunctions } from "../../store/repeatable-functions.ts";
import type { KeptRehearsal } from "../precedence.ts";
import { keptSeconds } from "./packed-result.ts";
import { uncountedEffects } from "./schema-plan.ts";
import { MigrationUses } from "./migration-uses.ts";
import { transactionPragma } from "../../../base/sqlite/text/refused-statements.ts";
import { storedSchema } from "../../store/file/stored-statements.ts";
import { RecentCells } from "../../store/migration/conversion/recent-cells.ts";
import { tablesOf } from "../../store/migration/conversion/conversions.ts";

export class OpenMigration implements KeptRehearsal {
  readonly isMigration = true;
  costMs = 0;
  answeredMs = 0;
  /** The random seed of its last statement, which shows whether a request continues this migration. */
  seed: string | undefined;
  readonly chunks: Chunk[] = [];
  /** Whether other nodes may have migrated unknown to this one (TU07), and whether some member was absent from the migration lock. */
  isCutOff = false;
  hasAbsentees = false;
  /** The name of the client's API token, for the history of writes. */
  token: string | null = null;
  /** The statements that have run in `#rows`. */
  #statements: Statement[] = [];
  readonly #recent: RecentCells;
  readonly #uses: MigrationUses;
  /** Whether DDL has turned triggers off, to rewrite a table. */
  #isRewriting = false;
  readonly #store: SqliteStore;
  /** Commits or rolls back the enclosing transaction. */
  readonly end: (commits: boolean) => void;
  /** The local transaction since the last schema change. */
  #rows: { readonly transaction: OpenTransaction; readonly keys: ForeignKeyTriggers } | null = null;

  /** @param shown the tables that the client has read before */
  constructor(store: SqliteStore, shown: readonly string[]) {
    this.#store = store;
    this.end = store.schemaChanges.own.enclose();
    this.#recent = new RecentCells(store.engine);
    this.#uses = new MigrationUses(store.engine, shown);
  }

  get uses(): ReplayReport["uses"] {
    return this.#uses.report;
  }

  /** Runs one request. After an error here or in `finish`, the migration must be rolled back. */
  run(
    replay: ReplayRun,
    statements: readonly Statement[],
    functions: RepeatableFunctions,
    execute: (transaction: OpenTransaction, statement: Statement) => StatementResult,
  ): StatementResult[] {
    const beganMs = machineMs();
    if (this.chunks.length === 0) this.#writeBracket();
    const results = replay.run(statements, functions, (statement) => {
      if (statement.sql !== changeSchemaSql) {
        functions.prepare([statement]);
        const result = this.#inRows(statement.sql, (open) => execute(open, statement));
        const pragma = transactionPragma(statement.sql);
        this.#statements.push(statement);
        if (pragma === null) this.#uses.ran(statement, result, this.#isRewriting);
        this.#isRewriting ||= pragma === "fire_triggers";
        return result;
      }
      const fromMs = machineMs();
      functions.begin(null);
      this.#changeSchema(statement.parameters as string[]);
      return { rowsAffected: 0, seconds: keptSeconds(machineMs() - fromMs) };
    });
    this.answeredMs = machineMs();
    this.costMs += this.answeredMs - beganMs;
    return results;
  }

  #inRows<T>(sql: string, statement: (transaction: OpenTransaction) => T): T {
    const { engine } = this.#store;
    let result: T | undefined;
    const failure = this.#store.rehearse((open) => {
      this.#rows ??= { keys: new ForeignKeyTriggers(engine.db), transaction: open() };
      this.#rows.keys.prepare(sql);
      engine.guardsMirror = true;
      result = statement(this.#rows.transaction);
      this.#rows.transaction.flush();
      if (!engine.deferring) this.#rows.keys.check(false);
    });
    if (failure !== null) this.#take(failure);
    return result as T;
  }

  /** Writes the last versions. Call before the commit. */
  finish(): void {
    // Without a schema change, other nodes need a conversion record to learn that a migration has run.
    const { hasChangedSchema, written } = this.#uses.report;
    this.#finishRows(!hasChangedSchema && written.length > 0);
    this.#writeBracket();
  }

  #writeBracket(): void {
    this.#take(this.#store.schemaChanges.own.writeBracket(Date.now()));
  }

  /** Turns the statements since the last schema change into a version. */
  #finishRows(needsRecord = false): void {
    if (this.#rows === null) return;
    this.#rows.transaction.finish();
    this.#rows.keys.finish();
    this.#rows = null;
    this.#isRewriting = false;
    this.#store.engine.source = { token: this.token, statements: this.#statements };
    this.#statements = [];
    const first = this.chunks.length;
    const keep = () => this.#store.keepRehearsal(Date.now());
    this.#take(this.hasAbsentees ? this.#recent.watch(keep) : keep());
    const steps = this.#uses.takeSteps();
    if (steps.length === 0 && !needsRecord) return;
    const { schemaChanges } = this.#store;
    const result = this.chunks[first];
    const isNeeded = this.hasAbsentees && result !== undefined;
    const recent = isNeeded ? this.#recent.of(tablesOf(steps)) : {};
    this.#take(schemaChanges.own.writeConversion(Date.now(), steps, result, recent));
  }

  #changeSchema(statements: readonly string[]): void {
    this.#finishRows();
    const store = this.#store;
    const sources = statements.map((text) => ({ name: "migration", text }));
    const [left, aside] = [store.cluster.left, asideKeys(store.engine)];
    const before = storedSchema(store.engine.db);
    try {
      refuseChange(store, sources);
      const uses = this.#uses;
      uses.reachesOtherRegions(uncountedEffects(store, sources, (id) => uses.hasRowsElsewhere(id)));
      // No node may apply the change without the rows that were written to make it possible.
      this.#take(
        store.changeSchema(Date.now(), sources, {
          mayDrop: () => true,
          isBackfilled: true,
          fillsDefaults: false,
          isCutOff: this.isCutOff,
        }),
      );
    } catch (error) {
      throw error instanceof SchemaRefusedError ? refused(error.refusal.why) : error;
    }
    if (store.schemaChanges.own.isUnfinished) throw new OpError("SQLITE_FULL", "the disk is full");
    this.#uses.changedSchema(before, store.schemaChanges.schemaWriter.recreated);
    const why = store.cluster.left.find((line) => !left.includes(line));
    if (why !== undefined) throw refused(why);
    if (hasLeftTable(aside, asideKeys(store.engine)))
      throw new OpError("SQLITE_CONSTRAINT", "some rows do not fit the changed table");
  }

  #take(outcome: MemberOutcome): void {
    if (outcome.type === "threw") throw outcome.error;
    if (outcome.type === "failed") throw new OpError(outcome.code, outcome.error, outcome.hint);
    for (const chunk of outcome.chunks) this.chunks.push(chunk);
  }
}

type AsideKeys = ReturnType<typeof asideKeys>;

/** Compares keys, since rows that return could make up for those that leave. A recreated table has other keys. */
function hasLeftTable(before: AsideKeys, after: AsideKeys): boolean {
  const count = (all: AsideKeys): number => all.values().reduce((sum, { size }) => sum + size, 0);
  const hasOthers = [...before].some(([id, keys]) => after.get(id)?.isSubsetOf(keys) === false);
  return hasOthers || count(after) > count(before);
}

const refused = (why: string): OpError =>
  new OpError(
    "SQLITE_AUTH",
    why,
    "docs/reference/schema-change-rules.md lists what a schema change can do",
  );
