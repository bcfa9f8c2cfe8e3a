/**
 * Makes user triggers fire as they do by default in SQLite: not recursively, and DELETE triggers not for rows that
 * REPLACE removes. This connection has `recursive_triggers` on so that those rows are captured; this class cancels the
 * setting's other effects. Each trigger reports when it runs, and which of its statements (`user-trigger.ts`).
 */
import type { Db } from "../../sqlite/db.ts";

interface Frame {
  readonly trigger: string;
  /**
   * The table that the trigger's current statement inserts into or updates, case-folded; null for any other statement.
   */
  changes: string | null;
}

export class TriggerFrames {
  readonly #stack: Frame[] = [];
  /** Like `Frame.changes`, for the top-level statement. */
  #changes: string | null = null;

  /** @param isLocal whether the store is running a local transaction. */
  constructor(db: Db, isLocal: () => boolean) {
    const options = { deterministic: false, varargs: true };
    db.function("patina_fires", options, (trigger: unknown, deletesFrom?: unknown) => {
      return isLocal() && this.#fires(trigger as string, deletesFrom) ? 1 : 0;
    });
    db.function("patina_step", options, (trigger: unknown, changes?: unknown) => {
      this.#step(trigger as string, (changes as string | null | undefined) ?? null);
      return null;
    });
    db.function("patina_end", options, (trigger: unknown) => {
      this.#end(trigger as string);
      return 1;
    });
  }

  /** Call before each statement. @param changes see `Frame.changes` */
  begin(changes: string | null): void {
    this.#stack.length = 0;
    this.#changes = changes;
  }

  /** Whether a trigger that reports its steps is running. */
  get inTrigger(): boolean {
    return this.#stack.length > 0;
  }

  #fires(trigger: string, deletesFrom: unknown): boolean {
    if (this.#stack.some((frame) => frame.trigger === trigger)) return false;
    const last = this.#stack.at(-1);
    const changes = last === undefined ? this.#changes : last.changes;
    // A delete from the very table that the statement inserts into or updates comes from REPLACE.
    return deletesFrom === undefined || deletesFrom !== changes;
  }

  #step(trigger: string, changes: string | null): void {
    const last = this.#stack.at(-1);
    if (last?.trigger === trigger) last.changes = changes;
    else this.#stack.push({ trigger, changes });
  }

  #end(trigger: string): void {
    const at = this.#stack.findLastIndex((frame) => frame.trigger === trigger);
    if (at >= 0) this.#stack.length = at;
  }
}
