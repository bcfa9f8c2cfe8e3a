/** Runs a migration's statement on one row, in an empty copy of its table as that was defined then. */
import Database from "better-sqlite3";
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import { idOf, type TableSchema } from "../../../../../core/crdt/schema.ts";
import { quoteName } from "../../../../../core/sql/quoting.ts";
import { addPgFunctions } from "../../../../base/sqlite/pg-values/functions.ts";
import { fromSqlExact, toSqlExact } from "../../../../base/sqlite/sql-value.ts";

/** Values by column id. */
type RowValues = ReadonlyMap<string, Value>;

export class ScratchTable {
  readonly #db = new Database(":memory:");
  readonly #prepared = new Map<string, Database.Statement>();
  readonly #definition: string;
  readonly #table: TableSchema;
  readonly #name: string;
  readonly #columns: string;
  #exists = false;

  constructor(definition: string, table: TableSchema) {
    this.#definition = definition;
    this.#table = table;
    this.#name = quoteName(table.name);
    this.#columns = table.columns.map(({ name }) => quoteName(name)).join();
    addPgFunctions(this.#db);
    // The result is merged, and so meets the constraints as any other write does.
    this.#db.pragma("foreign_keys = OFF");
    this.#db.pragma("ignore_check_constraints = ON");
  }

  /** @returns the row afterwards @throws if the statement fails for this row */
  run(row: RowValues, sql: string, parameters: unknown): RowValues | "unchanged" | "deleted" {
    this.#load(row);
    if (this.#prepare(sql).run(parameters).changes === 0) return "unchanged";
    const values = this.#select(this.#columns);
    if (values === undefined) return "deleted";
    return new Map(this.#table.columns.map((column, i) => [idOf(column), values[i] ?? null]));
  }

  /** @throws if the expression fails for this row */
  evaluate(row: RowValues, expression: string): Value {
    this.#load(row);
    return this.#select(`(${expression}\n)`)?.[0] ?? null;
  }

  close(): void {
    this.#db.close();
  }

  #load(row: RowValues): void {
    if (!this.#exists) this.#db.prepare(this.#definition).run();
    this.#exists = true;
    const values = this.#table.columns.map((column) => {
      const value = row.get(idOf(column)) ?? null;
      return toSqlExact(value === null && column.notNull ? column.defaultValue : value);
    });
    const marks = values.map(() => "?").join();
    this.#prepare(`DELETE FROM ${this.#name}`).run();
    this.#prepare(`INSERT INTO ${this.#name} (${this.#columns}) VALUES (${marks})`).run(values);
  }

  #select(list: string): Value[] | undefined {
    const select = this.#prepare(`SELECT ${list} FROM ${this.#name}`).raw().safeIntegers();
    return (select.get() as unknown[] | undefined)?.map(fromSqlExact);
  }

  #prepare(sql: string): Database.Statement {
    return getOrAdd(this.#prepared, sql, () => this.#db.prepare(sql));
  }
}
