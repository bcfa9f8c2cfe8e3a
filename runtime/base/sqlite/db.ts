/** Helpers for the store's writing SQLite connection: a cache of prepared statements, and fast binding of parameters. */
import { InconsistencyError } from "./store-error.ts";
import type Database from "better-sqlite3";
import type { SqlValue } from "./sql-value.ts";
import { type Thresholds, thresholds as ofProcess } from "../process/thresholds.ts";

export type Db = Database.Database;
export type Statement = Database.Statement;

/** The most parameters passed as spread arguments. These go on the stack, which cannot hold tens of thousands. */
const maxArguments = 1024;

/** `statement.run(parameters)`, but faster: better-sqlite3 reads spread arguments in half the time of an array. */
export function runWith(statement: Statement, parameters: readonly SqlValue[]): Database.RunResult {
  return parameters.length <= maxArguments
    ? statement.run(...parameters)
    : statement.run(parameters);
}

/** `statement.all(parameters)`, sped up like `runWith`. */
export function allWith(statement: Statement, parameters: readonly SqlValue[]): unknown[] {
  return parameters.length <= maxArguments
    ? statement.all(...parameters)
    : statement.all(parameters);
}

/** Prepares each statement on first use. */
export class StatementCache {
  readonly #db: Db;
  readonly thresholds: Thresholds;
  readonly #statements = new Map<string, Statement>();
  /** Statements that return only the first column. */
  readonly #plucked = new Map<string, Statement>();

  constructor(db: Db, thresholds = ofProcess) {
    this.#db = db;
    this.thresholds = thresholds;
  }

  /**
   * How many of the `left` remaining rows the next statement takes. Using a few fixed sizes keeps the number of
   * prepared statements small.
   */
  stepOf(left: number): number {
    const most = this.thresholds.statementRows;
    return left >= most ? most : left >= 16 ? 16 : left >= 4 ? 4 : 1;
  }

  /** @throws InconsistencyError if the file lacks tables or columns that it was created with */
  get(sql: string): Statement {
    return this.#statements.get(sql) ?? this.#cache(this.#statements, sql, this.#prepare(sql));
  }

  /** Like `get(sql).pluck()`, but calls `pluck` only once. */
  pluck(sql: string): Statement {
    return this.#plucked.get(sql) ?? this.#cache(this.#plucked, sql, this.#prepare(sql).pluck());
  }

  #cache(kept: Map<string, Statement>, sql: string, statement: Statement): Statement {
    kept.set(sql, statement);
    if (kept.size > this.thresholds.ownStatements) {
      for (const oldest of kept.keys()) {
        kept.delete(oldest);
        break;
      }
    }
    return statement;
  }

  #prepare(sql: string): Statement {
    try {
      return this.#db.prepare(sql) as Statement;
    } catch (error) {
      const { message } = error as Error;
      if (!/^no such (table|column): /.test(message)) throw error;
      throw new InconsistencyError(message);
    }
  }

  clear(): void {
    this.#statements.clear();
    this.#plucked.clear();
  }
}

/** `count` groups of `width` parameters. */
export function placeholders(width: number, count: number): string {
  const group = `(${Array.from({ length: width }, () => "?").join(", ")})`;
  return Array.from({ length: count }, () => group).join(", ");
}
