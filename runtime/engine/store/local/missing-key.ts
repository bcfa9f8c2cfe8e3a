/**
 * A fast path for inserts whose parameters give the whole row except its key: `INSERT INTO t (a) VALUES (?)`, or with NULL as the
 * key. Once a key is supplied, they are plain inserts (`plain-insert.ts`).
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { KeyedTable } from "../tables/keyless-insert.ts";
import type { InsertForm } from "./plain-insert.ts";
import type { TablePlan } from "../tables/table-plan.ts";

export class MissingKey {
  readonly plan: TablePlan;
  /** The statement with a parameter for the key. */
  readonly sql: string;
  /** Which parameter is the key. */
  readonly #place: number;
  /** Whether that parameter was added to the original statement. */
  readonly #isAdded: boolean;

  private constructor(plan: TablePlan, sql: string, place: number, isAdded: boolean) {
    this.plan = plan;
    this.sql = sql;
    this.#place = place;
    this.#isAdded = isAdded;
  }

  /** @param written the original SQL. */
  static of(
    plan: TablePlan,
    { key, serials, columns: inOrder }: KeyedTable,
    { columns, count }: InsertForm,
    written: string,
  ): MissingKey | null {
    if (key === null || serials.length > 0) return null;
    const given = columns ?? inOrder;
    const place = given.findIndex((name) => foldCase(name) === foldCase(key));
    if (place >= 0) return new MissingKey(plan, written, place, false);
    const names = [key, ...given].map(quoteName).join(", ");
    const values = Array.from({ length: count + 1 }, () => "?").join(", ");
    const sql = `INSERT INTO ${plan.table} (${names}) VALUES (${values})`;
    return new MissingKey(plan, sql, 0, true);
  }

  isMissingIn(parameters: readonly Value[]): boolean {
    return this.#isAdded || parameters[this.#place] === null;
  }

  /** The parameters with the key among them. */
  with(key: number, parameters: readonly Value[]): readonly Value[] {
    return this.#isAdded ? [key, ...parameters] : parameters.with(this.#place, key);
  }
}
