/**
 * Implements OR IGNORE for tables with aside rows (rows kept in a separate table after a conflict). SQLite cannot see that an
 * aside row conflicts with another row, or that a change to it is invalid. When this is found out afterwards, the statement is
 * rolled back and run again with triggers that skip such rows.
 */
import type { Db } from "../../../base/sqlite/db.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import { textOf } from "./aside-moves.ts";

const functionName = "patina_left_alone";

export class IgnoredRows {
  readonly #db: Db;
  /** The rows that the statement must skip, by table. */
  readonly #rows = new Map<TablePlan, Set<string>>();

  /** How many tables and rows are recorded. */
  size = 0;
  /** How often the statement was run again. */
  rounds = 0;

  constructor(db: Db) {
    this.#db = db;
    const options = { varargs: true, deterministic: false, safeIntegers: true };
    db.function(functionName, options, (n: unknown, ...key: unknown[]) => {
      for (const [plan, rows] of this.#rows) {
        if (plan.n === Number(n)) return rows.has(textOf(plan, key as SqlValue[])) ? 1 : 0;
      }
      return 0;
    });
  }

  /** Skips updates that would give a table row the key of an aside row, or the reverse. */
  keepKeys(plan: TablePlan): void {
    if (this.#rows.has(plan)) return;
    this.#rows.set(plan, new Set());
    this.size++;
  }

  /** @param own canonical bytes of the row's key, as it was before the statement. */
  add(plan: TablePlan, own: string): void {
    this.keepKeys(plan);
    const rows = this.#rows.get(plan);
    if (rows === undefined || rows.has(own)) return;
    rows.add(own);
    this.size++;
  }

  /** Installs the triggers for a rerun. Call inside the savepoint that is rolled back if the statement fails. */
  begin(): void {
    this.rounds++;
    for (const plan of this.#rows.keys()) {
      const aside = `main.${quoteName(asideNameOf(plan.schema.name))}`;
      const old = plan.keyNames.map((name) => `OLD.${name}`).join(", ");
      const isLeft = `${functionName}(${plan.n}, ${old})`;
      const table = `main.${plan.table}`;
      this.#createTrigger(plan, "table", table, `${isLeft} OR ${hasKey(plan, aside)}`);
      this.#createTrigger(plan, "new", table, isLeft.replaceAll("OLD.", "NEW."), "INSERT");
      this.#createTrigger(plan, "aside", aside, `${isLeft} OR ${hasKey(plan, table)}`);
    }
  }

  #createTrigger(plan: TablePlan, what: string, on: string, when: string, event = "UPDATE"): void {
    const sql = `BEFORE ${event} ON ${on} WHEN patina_captures() AND (${when}) BEGIN SELECT RAISE(IGNORE); END`;
    this.#db.exec(`CREATE TEMP TRIGGER ${nameOf(plan, what)} ${sql}`);
  }

  /** Drops the triggers once the statement has succeeded. */
  end(): void {
    if (this.rounds === 0) return;
    for (const plan of this.#rows.keys()) {
      for (const what of ["table", "new", "aside"]) {
        this.#db.exec(`DROP TRIGGER temp.${nameOf(plan, what)}`);
      }
    }
    this.discard();
  }

  /** Resets the state, as needed after the statement was rolled back. */
  discard(): void {
    this.#rows.clear();
    this.size = 0;
    this.rounds = 0;
  }
}

function nameOf({ n }: TablePlan, what: string): string {
  return `patina_left_alone_${n}_${what}`;
}

/** SQL that is true if a row of `table` already has the new key. */
function hasKey({ keyNames }: TablePlan, table: string): string {
  const same = keyNames.map((name) => `o.${name} = NEW.${name}`).join(" AND ");
  return `EXISTS (SELECT 1 FROM ${table} AS o WHERE ${same})`;
}
