/**
 * Makes user triggers fire as they do by default in SQLite: not recursively, and DELETE triggers not for rows that
 * REPLACE removes. This connection has `recursive_triggers` on so that those rows are captured; this class cancels the
 * setting's other effects. Each trigger reports when it runs, and which of its statements (`user-trigger.ts`).
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { upsertAssignments } from "../../../base/sqlite/text/upsert-text.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { type BoundUpsert, CountingUpsert } from "./counting-upsert.ts";

interface Frame {
  readonly trigger: string;
  /**
   * The table that the trigger's current statement inserts into or updates, case-folded; null for any other statement.
   */
  readonly changes: string | null;
  /** That statement, if it is an upsert. */
  readonly upsert: BoundUpsert | null;
}

export class TriggerFrames {
  readonly #stack: Frame[] = [];
  /** Like `Frame.changes`, for the top-level statement. */
  #changes: string | null = null;
  #upsert: BoundUpsert | null = null;
  /** The upserts in triggers, by their text. */
  readonly #upserts = new Map<string, CountingUpsert>();

  /** @param isLocal whether the store is running a local transaction. */
  constructor(db: Db, isLocal: () => boolean) {
    const options = { deterministic: false, varargs: true };
    db.function("patina_fires", options, (trigger: unknown, deletesFrom?: unknown) => {
      return isLocal() && this.#fires(trigger as string, deletesFrom) ? 1 : 0;
    });
    db.function("patina_step", { ...options, safeIntegers: true }, (...args: unknown[]) => {
      const [trigger, changes = null, sql] = args as [string, string?, string?];
      const upsert = sql === undefined ? null : this.#bind(db, sql, args.slice(3));
      if (this.#stack.at(-1)?.trigger === trigger) this.#stack.pop();
      this.#stack.push({ trigger, changes, upsert });
      return null;
    });
    db.function("patina_end", options, (trigger: unknown) => {
      this.#end(trigger as string);
      return 1;
    });
  }

  /** Call before each statement. @param changes see `Frame.changes` */
  begin(changes: string | null, upsert: BoundUpsert | null = null): void {
    this.#upsert = upsert;
    this.#stack.length = 0;
    this.#changes = changes;
  }

  /** Whether a trigger that reports its steps is running. */
  get inTrigger(): boolean {
    return this.#stack.length > 0;
  }

  /** The statement that is running, if it is an upsert into this table. */
  upsertInto({ schema }: TablePlan): BoundUpsert | null {
    const { changes, upsert } = this.#stack.at(-1) ?? {
      changes: this.#changes,
      upsert: this.#upsert,
    };
    return upsert !== null && changes === foldCase(schema.name) ? upsert : null;
  }

  #bind(db: Db, sql: string, values: readonly unknown[]): BoundUpsert {
    let upsert = this.#upserts.get(sql);
    if (upsert === undefined) {
      const tokens = tokenize(sql).filter(({ kind }) => kind !== "directive");
      upsert = new CountingUpsert(db, sql, tokens, upsertAssignments(tokens));
      this.#upserts.set(sql, upsert);
    }
    return { upsert, parameters: values.map(fromSqlExact) };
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
