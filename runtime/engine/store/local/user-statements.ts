/** Prepares and caches user statements, each with what the store must know before running it. */
import { OpError } from "../../../../core/crdt/op-values.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { columnNames } from "../../../base/sqlite/table-info.ts";
import { skipUnchangedWords, wholeRowsWords } from "../../../../core/schema/parse-table.ts";
import { says } from "../../../../core/schema/schema-text.ts";
import { type Token, tokenize } from "../../../../core/sql/sql-tokens.ts";
import { CountingStatement } from "../capture/counting-statement.ts";
import { assignmentsIn } from "../../../base/sqlite/text/upsert-text.ts";
import { type AsideStatement, asideStatement } from "./aside-statement.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import type { Engine } from "../database/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { type Variable, variablesByPosition } from "../../../../core/sql/sql-text.ts";
import { textOf, type Tokens } from "../../../../core/sql/token-lists.ts";
import { type LastKeyUse, LastKeyUses } from "../tables/last-key.ts";
import {
  type AskingStatement,
  askForKey,
  type FindTable,
  keyedTables,
  nextValueSql,
} from "../tables/keyless-insert.ts";
import { nextKeySql } from "../tables/key-runs.ts";
import {
  type ClassifiedStatement,
  classify,
  type StatementKind,
  tokensOf,
} from "./local-statement.ts";
import { columnListHint, ColumnOrders } from "../tables/column-order.ts";
import { MissingKey } from "./missing-key.ts";
import { PlainInsert } from "./plain-insert.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { changedBy, writtenBy } from "../../../base/sqlite/text/trigger-text.ts";
import { mayBatch } from "./insert-batch.ts";
import { sequencesCalled } from "../../../base/sqlite/text/sequence-calls.ts";
import {
  areResetsInPlace,
  mayCallReset,
  misplacedReset,
} from "../../../base/sqlite/text/counter-reset.ts";
import { counterRefusal } from "../../../base/sqlite/text/counter-assignments.ts";
import { isWord } from "../../../../core/sql/quoting.ts";
import { outlineWrite, type WriteOutline } from "../../../../core/sql/outline-write.ts";
import { unicodeCaseMark } from "../../../base/sqlite/text/case-folding.ts";

export interface Prepared {
  readonly kind: StatementKind;
  readonly statement: Statement;
  /** The table that the statement inserts into or updates, case-folded; null if it does neither. */
  readonly changes: string | null;
  /** The table that the statement writes, case-folded, or null. */
  readonly writes: string | null;
  /** Set if the statement's parameters may give the whole inserted row. */
  readonly insert: PlainInsert | null;
  /** The statement as written, which runs when `insert` gives the row. */
  readonly plain: Statement;
  /** Set if the statement's parameters may give the whole row except the key. */
  readonly missing: MissingKey | null;
  /** The tables for which the statement may request generated keys (`key-runs.ts`). */
  readonly asks: readonly TablePlan[];
  /** Null if the schema has no sequence and the statement names none. */
  readonly sequences: SequenceUse | null;
  /** Null if the schema has no sequence. */
  readonly lastKey: LastKeyUse | null;
  /** The same statement for aside rows; null if it cannot affect any. */
  readonly aside: AsideStatement | null;
  /** Set for an upsert or UPDATE of a table with counters. */
  readonly counting: CountingStatement | null;
  /** The statement's table, if it has the comment `patina: whole rows`. */
  readonly wholeIn: TablePlan | null;
  /** The statement's table, if it has the comment `patina: skip unchanged`. */
  readonly skipsIn: TablePlan | null;
  /** Whether it asks that unique indexes ignore the case of all letters. */
  readonly foldsCase: boolean;
}

/** The sequences that a statement may use, by case-folded name. */
interface SequenceUse {
  /** The sequences that the statement names. */
  readonly called: readonly string[];
  /** The called sequences, plus those of the serial columns for which the statement may give no value. */
  readonly used: readonly string[];
  /** Set if it uses the columns' sequences only when one of these parameters is NULL. */
  readonly givenBy: readonly Variable[] | null;
  /** At most how many values it takes. */
  readonly count: number;
}

const none: readonly TablePlan[] = [];

export class UserStatements {
  readonly #engine: Engine;
  readonly #db: Db;
  readonly #prepared = new Map<string, Prepared>();
  #lastSql = "";
  #last: Prepared | null = null;
  /** The tables into which no trigger inserts, by case-folded name. */
  #plainInsertTables: ReadonlyMap<string, TablePlan> = new Map();
  #tables: ReadonlyMap<string, TablePlan> = new Map();
  #find: FindTable = () => null;
  #lastKeys: LastKeyUses | null = null;
  #columnOrders: ColumnOrders;
  /** The tables for which triggers may request generated keys. */
  #asked = none;
  /** The sequences from which triggers may take values. */
  sequencesOfTriggers: readonly string[] = [];

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#db = engine.db;
    this.#columnOrders = new ColumnOrders([], null);
  }

  /** The tables for which any write may request generated keys, through the triggers that it fires. */
  get asked(): readonly TablePlan[] {
    return this.#asked;
  }

  /** Call after a schema change. @param plans the tables into which no trigger inserts. */
  adopt(plans: readonly TablePlan[]): void {
    const all = [...this.#engine.plans.values()];
    this.#tables = new Map(all.map((plan) => [foldCase(plan.schema.name), plan]));
    this.#plainInsertTables = new Map(plans.map((plan) => [foldCase(plan.schema.name), plan]));
    this.#find = keyedTables(
      this.#db,
      all.map(({ schema }) => schema),
    );
    const asking =
      "SELECT sql FROM sqlite_schema WHERE type = 'trigger' AND instr(sql, 'patina_next_')";
    const objects = storedSchema(this.#db);
    const hasSequences = this.#engine.sequences.declared.size > 0;
    this.#lastKeys = hasSequences ? new LastKeyUses(this.#db, this.#find, objects) : null;
    const hasTriggers = objects.some(({ kind }) => kind === "trigger");
    const triggers = hasTriggers ? (this.#db.prepare(asking).pluck().all() as string[]) : [];
    this.#asked = all.filter(({ schema }) => {
      const asks = nextKeySql(schema.name);
      return triggers.some((sql) => sql.includes(asks));
    });
    this.sequencesOfTriggers = [...this.#engine.sequences.declared.keys()].filter((name) =>
      triggers.some((sql) => sql.includes(nextValueSql(name))),
    );
    this.#columnOrders = new ColumnOrders(objects, this.#db);
    this.#prepared.clear();
    this.#last = null;
  }

  /** @throws OpError, or SQLite's error for the statement. */
  prepare(sql: string): Prepared {
    // Programs often run one statement many times in a row.
    if (sql === this.#lastSql && this.#last !== null) return this.#last;
    const prepared = this.#prepared.get(sql) ?? this.#cache(sql, this.#make(classify(sql)));
    this.#lastSql = sql;
    this.#last = prepared;
    return prepared;
  }

  #cache(sql: string, prepared: Prepared): Prepared {
    this.#prepared.set(sql, prepared);
    if (this.#prepared.size > this.#engine.thresholds.userStatements) {
      for (const oldest of this.#prepared.keys()) {
        this.#prepared.delete(oldest);
        break;
      }
    }
    return prepared;
  }

  #make({ kind, sql, tokens, write, insert: form }: ClassifiedStatement): Prepared {
    const ambiguous = this.#columnOrders.whyRefused(write);
    if (ambiguous !== null) throw new OpError("SQLITE_ERROR", ambiguous, columnListHint);
    const prepare = (text: string) => this.#db.prepare(text) as Statement;
    const plan = form === null ? undefined : this.#plainInsertTables.get(foldCase(form.table));
    const mayAsk = kind.type === "statement" && kind.inserts;
    const asking = mayAsk ? askForKey(sql, write, this.#find) : null;
    const sequences = this.#sequenceUse(sql, tokens, asking);
    // A plain insert looks for NULL only in the key.
    const fillsData = asking?.table.serials.some(({ isKey }) => !isKey) === true;
    const insert =
      form === null || plan === undefined || fillsData
        ? null
        : PlainInsert.of(
            plan,
            form,
            columnNames(this.#db, plan.schema.name),
            mayBatch(this.#db, plan),
          );
    const changes = changedBy(write);
    const writes = writtenBy(write);
    const find = (table: string) => this.#tables.get(table);
    const target = find(changes ?? "") ?? null;
    if (
      write !== null &&
      mayCallReset(sql) &&
      !areResetsInPlace(tokens, [write], target ? [target.schema] : [])
    )
      throw new OpError("SQLITE_ERROR", misplacedReset);
    const assigned = target?.rules.hasCounters === true ? assignmentsIn(write) : [];
    if (target !== null && assigned.length > 0) this.#checkCounters(sql, write, target);
    const counting =
      assigned.length > 0 ? new CountingStatement(this.#db, sql, tokens, assigned) : null;
    const marked = (words: string) =>
      sql.includes(words) && says(tokenize(sql), words) ? target : null;
    const [wholeIn, skipsIn] = [marked(wholeRowsWords), marked(skipUnchangedWords)];
    const foldsCase = sql.endsWith(unicodeCaseMark);
    const common = {
      kind,
      changes,
      writes,
      insert,
      counting,
      sequences,
      wholeIn,
      skipsIn,
      foldsCase,
    };
    if (asking === null) {
      const statement = prepare(sql);
      const asks = this.#asked;
      const aside = asideStatement(sql, write, find);
      const plain = statement;
      const lastKey = this.#lastKeys?.of(sql, write) ?? null;
      return { ...common, statement, plain, missing: null, asks, aside, lastKey };
    }
    const statement = this.#prepareAsking(asking.sql, sql);
    const plain = insert === null ? statement : prepare(sql);
    const own = this.#engine.plans.get(asking.table.name) as TablePlan;
    const missing = form === null ? null : MissingKey.of(own, asking.table, form, sql);
    const asks = asking.table.key === null ? this.#asked : [...new Set([own, ...this.#asked])];
    const aside = target?.hasAside
      ? asideStatement(asking.sql, outlineWrite(tokensOf(asking.sql)), find)
      : null;
    const lastKey = this.#lastKeys?.of(sql, write) ?? null;
    return { ...common, statement, plain, missing, asks, aside, lastKey };
  }

  /** @throws OpError, or SQLite's error for the statement */
  #checkCounters(sql: string, write: WriteOutline | null, { schema }: TablePlan): void {
    // SQLite's errors come first. It also limits the depth of the expressions that are examined here.
    this.#db.prepare(sql);
    const refusal = counterRefusal(write, schema);
    if (refusal !== null) throw new OpError("SQLITE_ERROR", refusal.why, refusal.hint);
  }

  #sequenceUse(
    sql: string,
    tokens: readonly Token[],
    asking: AskingStatement | null,
  ): SequenceUse | null {
    const called = [...new Set(sequencesCalled(tokens))];
    if (called.length === 0 && this.#engine.sequences.declared.size === 0) return null;
    const scans =
      outlineWrite(tokens)?.verb === "UPDATE" || tokens.some((token) => isWord(token, "FROM"));
    const serials = asking?.table.serials.map(({ sequence }) => sequence) ?? [];
    const givenBy = asking?.givenSerials ? asVariables(sql, asking.givenSerials) : null;
    return {
      called,
      used: [...called, ...serials],
      givenBy,
      count: scans ? Infinity : tokens.length,
    };
  }

  #prepareAsking(asking: string, written: string): Statement {
    try {
      return this.#db.prepare(asking) as Statement;
    } catch {
      // Report errors in terms of the original statement.
      this.#db.prepare(written);
      throw new OpError(
        "SQLITE_ERROR",
        "could not generate keys for these rows",
        "give each row an explicit key, such as a random number below 2^53",
      );
    }
  }
}

/** @returns null if any of the values is more than a variable */
function asVariables(sql: string, values: readonly Tokens[]): Variable[] | null {
  if (values.length === 0) return [];
  const all = variablesByPosition(sql);
  const found = values.flatMap((value) => {
    const variable = all.get((value[0] as Token).at);
    return variable?.text === textOf(sql, value) ? variable : [];
  });
  return found.length === values.length ? found : null;
}
