/**
 * Caches plans for live queries that differ only in their values. New statistics or an overlay (rows shown in place of stored
 * ones) invalidate all plans at once, and a thousand queries for a thousand services then need only one new plan.
 */
import type { KeyedSql } from "../keys/keyed-query.ts";
import type { PreparedQuery } from "../scheduling/query-runner.ts";
import type { RunPlan } from "./run-plan.ts";

/** The cache is cleared when its keys have this many characters: some hundreds of queries of a large view. */
const maxLength = 2_000_000;

/** A plan holds no parameter values, so that queries with different values can share it. */
export interface SharedPlan {
  readonly plan: RunPlan;
  /** The SQL that re-runs the query for single keys; null if the query always runs in full. */
  readonly sql: KeyedSql | null;
  /** Why it cannot be keyed under the overlay; null if it can, or has no keys anyway. */
  readonly whyUnkeyed: string | null;
  /** Its prepared statements, by their SQL. */
  readonly prepared: Map<string, PreparedQuery>;
}

export class SharedPlans {
  readonly #plans = new Map<string, SharedPlan>();
  #length = 0;

  /** @param key all that the plan depends on, except for the schema and the statistics. */
  get(key: string, make: () => SharedPlan): SharedPlan {
    const known = this.#plans.get(key);
    if (known !== undefined) return known;
    const made = make();
    if (this.#length + key.length > maxLength) this.clear();
    this.#plans.set(key, made);
    this.#length += key.length;
    return made;
  }

  /** Call when the schema or the statistics have changed. */
  clear(): void {
    this.#plans.clear();
    this.#length = 0;
  }
}
