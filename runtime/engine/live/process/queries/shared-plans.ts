/**
 * The plans of recent queries. An overlay or new statistics outdate the plans of all queries at once, and a thousand
 * queries for a thousand services then need only one new plan.
 */
import type { KeyedSql } from "../keys/keyed-query.ts";
import type { PreparedQuery } from "../scheduling/query-runner.ts";
import type { RunPlan } from "./run-plan.ts";

/** The cache is cleared when its keys have this many characters: some hundreds of queries of a large view. */
const maxLength = 2_000_000;

/** It holds no values of parameters. */
export interface SharedPlan {
  readonly plan: RunPlan;
  /** Null if the query is not keyed. */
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
