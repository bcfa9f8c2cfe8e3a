/**
 * Makes user triggers fire as they do by default in SQLite: not recursively, and DELETE triggers not for rows that
 * REPLACE removes. This connection has `recursive_triggers` on so that those rows are captured; this class cancels the
 * setting's other effects. Each trigger reports when it runs, and which of its statements (`user-trigger.ts`).
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineWrite } from "../../../../core/sql/outline-write.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { counterRefusal } from "../../../base/sqlite/text/counter-assignments.ts";
import { changedBy } from "../../../base/sqlite/text/trigger-text.ts";
import { assignmentsIn } from "../../../base/sqlite/text/upsert-text.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { type BoundStatement, CountingStatement } from "./counting-statement.ts";

interface Frame {
  readonly trigger: string;
  /**
   * The table that the trigger's current statement inserts into or updates, case-folded; null for any other statement.
   */
  readonly changes: string | null;
  /** That statement, if it may assign to a counter. */
  readonly counting: BoundStatement | null;
}

export class TriggerFrames {
  readonly #stack: Frame[] = [];
  /** Like `Frame.changes`, for the top-level statement. */
  #changes: string | null = null;
  #counting: BoundStatement | null = null;
  /** The statements in triggers that may assign to a counter, by their text. */
  readonly #statements = new Map<string, CountingStatement>();
  #plans: readonly TablePlan[] = [];

  /** @param isLocal whether the store is running a local transaction. */
  constructor(db: Db, isLocal: () => boolean) {
    const options = { deterministic: false, varargs: true };
    db.function("patina_fires", options, (trigger: unknown, deletesFrom?: unknown) => {
      return isLocal() && this.#fires(trigger as string, deletesFrom) ? 1 : 0;
    });
    db.function("patina_step", { ...options, safeIntegers: true }, (...args: unknown[]) => {
      const [trigger, changes = null, sql] = args as [string, string?, string?];
      const counting = sql === undefined ? null : this.#bind(db, trigger, sql, args.slice(3));
      if (this.#stack.at(-1)?.trigger === trigger) this.#stack.pop();
      this.#stack.push({ trigger, changes, counting });
      return null;
    });
    db.function("patina_end", options, (trigger: unknown) => {
      this.#end(trigger as string);
      return 1;
    });
  }

  /** Call whenever the tables have been reloaded. */
  adopt(plans: readonly TablePlan[]): void {
    this.#plans = plans;
    this.#statements.clear();
  }

  /** Call before each statement. @param changes see `Frame.changes` */
  begin(changes: string | null, counting: BoundStatement | null = null): void {
    this.#counting = counting;
    this.#stack.length = 0;
    this.#changes = changes;
  }

  /** Whether a trigger that reports its steps is running. */
  get inTrigger(): boolean {
    return this.#stack.length > 0;
  }

  /** The statement that is running, if it may assign to a counter of this table. */
  countingIn({ schema }: TablePlan): BoundStatement | null {
    const { changes, counting } = this.#stack.at(-1) ?? {
      changes: this.#changes,
      counting: this.#counting,
    };
    return counting !== null && changes === foldCase(schema.name) ? counting : null;
  }

  /** @throws OpError, which fails the statement that has fired the trigger */
  #bind(db: Db, trigger: string, sql: string, values: readonly unknown[]): BoundStatement {
    let counting = this.#statements.get(sql);
    if (counting === undefined) {
      const tokens = wordsOf(sql);
      const write = outlineWrite(tokens);
      const plan = this.#plans.find(({ schema }) => foldCase(schema.name) === changedBy(write));
      const refusal = plan === undefined ? null : counterRefusal(write, plan.schema);
      if (refusal !== null)
        throw new OpError("SQLITE_ERROR", `trigger ${trigger}: ${refusal.why}`, refusal.hint);
      counting = new CountingStatement(db, sql, tokens, assignmentsIn(write));
      this.#statements.set(sql, counting);
    }
    return { upsert: counting, parameters: values.map(fromSqlExact) };
  }

  #fires(trigger: string, deletesFrom: unknown): boolean {
    if (this.#stack.some((frame) => frame.trigger === trigger)) return false;
    const last = this.#stack.at(-1);
    const changes = last === undefined ? this.#changes : last.changes;
    // A delete from the very table that the statement inserts into or updates comes from REPLACE.
    return deletesFrom === undefined || deletesFrom !== changes;
  }

  #end(trigger: string): void {
    const at = this.#stack.findLastIndex((frame) => frame.trigger === trigger);
    if (at >= 0) this.#stack.length = at;
  }
}
