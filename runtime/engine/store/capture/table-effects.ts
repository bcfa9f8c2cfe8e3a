/** Tells which replicated tables a write may change: its target, and those that triggers and foreign-key actions reach. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { effectsIn } from "../tables/reentrant-tables.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** Valid for one schema. It may name too many tables, but never too few. */
export class TableEffects {
  readonly #db: Db;
  readonly #plans: readonly TablePlan[];
  #effects: ReadonlyMap<string, readonly string[]> | null = null;
  readonly #reached = new Map<string, readonly TablePlan[]>();

  constructor(db: Db, plans: readonly TablePlan[]) {
    this.#db = db;
    this.#plans = plans;
  }

  /** @param table a table, local or replicated, or a view; null for any */
  of(table: string | null): readonly TablePlan[] {
    if (table === null) return this.#plans;
    return getOrAdd(this.#reached, table, () => this.#search(table));
  }

  #search(table: string): readonly TablePlan[] {
    const effects = (this.#effects ??= effectsIn(this.#db));
    const names = new Set([foldCase(table)]);
    for (const name of names) for (const next of effects.get(name) ?? []) names.add(next);
    return this.#plans.filter(({ schema }) => names.has(foldCase(schema.name)));
  }
}
