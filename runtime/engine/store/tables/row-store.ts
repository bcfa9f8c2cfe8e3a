/** Accesses a replicated table's live rows: those in the table, and those kept *aside* after a conflict (`row-places.ts`). */
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { type IndexKeeping, KeptTable } from "./index-keeping.ts";
import { dropReason, keepReason } from "./reasons.ts";
import { dropRival, keepRival } from "./rivals.ts";
import { describeKey, type NewRow, RowTable } from "./row-table.ts";
import { asideNameOf, type TablePlan } from "./table-plan.ts";

export interface StoredRow {
  readonly values: Value[];
  readonly aside: boolean;
}

/** SQLite rejected a merged row, and its table has no aside table yet. The whole merge must be rolled back. */
export class MissingAsideTableError extends Error {
  override name = "NoPlaceAside";
  readonly table: string;

  constructor(table: string, cause: unknown) {
    super(`a row of ${table} cannot be stored: ${(cause as Error).message}`, { cause });
    this.table = table;
  }
}

export class RowStore {
  readonly plan: TablePlan;
  readonly table: RowTable;
  /** The aside table; null if the table has no UNIQUE constraint and no row has had to stand aside yet. */
  readonly aside: RowTable | null;
  readonly #statements: StatementCache;
  readonly #changes: ChangeFeed;
  asideCount = 0;

  constructor(
    plan: TablePlan,
    statements: StatementCache,
    keeping: IndexKeeping,
    changes: ChangeFeed,
  ) {
    this.#changes = changes;
    this.plan = plan;
    this.#statements = statements;
    this.table =
      plan.indexTriggers.length === 0
        ? new RowTable(plan, plan.table, statements)
        : new KeptTable(keeping, plan, plan.table, statements);
    const name = quoteName(asideNameOf(plan.schema.name));
    this.aside = plan.hasAside ? new RowTable(plan, name, statements) : null;
  }

  countAside(): void {
    if (this.aside === null) return;
    const count = this.#statements.get(`SELECT count(*) FROM ${this.aside.name}`).pluck().get();
    this.asideCount = count as number;
  }

  /** Reads live rows. @throws InconsistencyError if one is neither in the table nor aside. */
  read(keys: readonly (readonly Value[])[]): StoredRow[] {
    return this.table.read(keys).map((values, i) => {
      if (values !== null) return { values, aside: false };
      return { values: this.readAside(keys[i] as readonly Value[]), aside: true };
    });
  }

  /** Reads a live row that is not in the table. @throws InconsistencyError if it is not aside either. */
  readAside(key: readonly Value[]): Value[] {
    const beside = this.asideCount > 0 ? (this.aside?.read([key])[0] ?? null) : null;
    if (beside !== null) return beside;
    const { table } = this.plan;
    throw new InconsistencyError(`table ${table} is missing the row with key ${describeKey(key)}`);
  }

  /** Records that a local transaction moved a row between the table and the aside table. */
  moved(key: readonly Value[], stoodAside: boolean, standsAside: boolean): void {
    // A row inserted under the same key has replaced the aside row.
    if (stoodAside && !standsAside && this.aside?.read([key])[0]) {
      this.takeAside(key);
      return;
    }
    if (stoodAside && this.plan.worksOut) dropRival(this.#statements, this.plan, key);
    this.asideCount += Number(standsAside) - Number(stoodAside);
  }

  /**
   * Inserts a row into the aside table. @param why SQLite's reason for rejecting the row; null if it lost a UNIQUE conflict.
   * @param rival the key of the row that won the conflict, if only SQLite can detect such conflicts (`plan.worksOut`).
   */
  putAside(row: NewRow, why: string | null, rival: readonly Value[] | null = null): void {
    const { aside, plan } = this;
    assert(aside !== null, "a table with a row aside has an aside table");
    aside.insert([row]);
    if (this.#changes.isOn) this.#changes.addKey(plan, row.key);
    this.asideCount++;
    if (why !== null) keepReason(this.#statements, plan, aside.name, plan.keyToSql(row.key), why);
    else if (rival !== null) keepRival(this.#statements, plan, row.key, rival);
  }

  takeAside(key: readonly Value[]): void {
    const { aside, plan } = this;
    assert(aside !== null, "a table with a row aside has an aside table");
    dropReason(this.#statements, plan, aside.name, plan.keyToSql(key));
    if (plan.worksOut) dropRival(this.#statements, plan, key);
    aside.remove(key);
    if (this.#changes.isOn) this.#changes.addKey(plan, key);
    this.asideCount--;
  }
}
