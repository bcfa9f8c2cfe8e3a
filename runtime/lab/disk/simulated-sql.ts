/** Runs the statements of simulated clients. An invalid statement gives a failed outcome, as over HTTP, never a crash. */
import { OpError } from "../../../core/crdt/op-values.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { CommitOutcome } from "../../../core/node/store.ts";
import type { Db, Statement } from "../../base/sqlite/db.ts";
import { fromSqlExact, toSqlExact } from "../../base/sqlite/sql-value.ts";
import type { AnsweredRows } from "../../engine/store/local/answered-rows.ts";
import { checkRead } from "../../engine/store/local/local-statement.ts";
import { parseStatement, type SqlStatement } from "../../engine/store/local/statement-form.ts";

export type QueryOutcome =
  | (AnsweredRows & { readonly type: "rows" })
  | Extract<CommitOutcome, { type: "failed" }>;

const maxPrepared = 256;

export class SimulatedQueries {
  readonly #db: Db;
  /** Prepared queries. A module's properties run the same few after every change. */
  readonly #prepared = new Map<string, Statement>();

  constructor(db: Db) {
    this.#db = db;
  }

  run(given: unknown): QueryOutcome {
    try {
      const { sql, parameters } = statementOf(given);
      return withBindErrors(() => {
        const statement = this.#prepare(sql);
        const bound = Array.isArray(parameters)
          ? (parameters as Value[]).map(toSqlExact)
          : Object.fromEntries(Object.entries(parameters).map(([key, v]) => [key, toSqlExact(v)]));
        const rows = (statement.all(bound) as unknown[][]).map((row) => row.map(fromSqlExact));
        return { type: "rows", columns: statement.columns().map(({ name }) => name), rows };
      });
    } catch (error) {
      const { code, message } = error as { code?: unknown; message: string };
      if (typeof code !== "string") throw error;
      return { type: "failed", code, error: message };
    }
  }

  #prepare(sql: string): Statement {
    const known = this.#prepared.get(sql);
    if (known !== undefined) return known;
    if (/^\s*(INSERT|REPLACE|UPDATE|DELETE)\b/i.test(sql)) throw notReadonly();
    checkRead(sql);
    const statement = this.#db.prepare(sql) as Statement;
    if (!statement.readonly) throw notReadonly();
    if (this.#prepared.size >= maxPrepared) this.#prepared.clear();
    this.#prepared.set(sql, statement.raw().safeIntegers());
    return statement;
  }
}

function notReadonly(): OpError {
  return new OpError("NOT_READONLY", "a query cannot modify the database");
}

/** @throws OpError */
export function statementOf(given: unknown): SqlStatement {
  const statement = parseStatement(given);
  if (statement !== null) return statement;
  throw new OpError("SQLITE_MISUSE", 'a statement must be "SQL" or ["SQL", [parameters]]');
}

/** better-sqlite3 reports wrong parameters, and several statements in one text, without a SQLite error code. */
export function withBindErrors<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof RangeError || error instanceof TypeError)) throw error;
    throw new OpError("SQLITE_RANGE", error.message);
  }
}
