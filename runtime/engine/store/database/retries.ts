/**
 * Bounds the work that one merge spends on UNIQUE conflicts, whose losing rows are put aside (kept outside their table). Many rows
 * may conflict for a while: a row whose insert was overwritten has defaults until its later versions are merged. Ranking them all
 * whenever the value changes hands would take quadratic time.
 *
 * So a merge may handle as many conflicts in a table as the table had rows aside when it began. After that it puts rows aside
 * without ranking them, and retries each aside row once at its end, which costs no more than the work until then.
 */
import type { TablePlan } from "../tables/table-plan.ts";

export class Retries {
  /** How many more conflicts may be handled at once. By table id, since plans are replaced when the schema changes. */
  readonly #budgets = new Map<string, number>();

  /** Call before rows of the table are placed. Only the first call counts. */
  begin({ rules: { id } }: TablePlan, asideCount: number): void {
    if (!this.#budgets.has(id)) this.#budgets.set(id, asideCount);
  }

  spend({ rules: { id } }: TablePlan, conflicts: number): void {
    this.#budgets.set(id, (this.#budgets.get(id) ?? 0) - conflicts);
  }

  /** Whether the table's conflicts are left to the end of the merge. */
  postpones({ rules: { id } }: TablePlan): boolean {
    return (this.#budgets.get(id) ?? 0) < 0;
  }

  /** The ids of the tables whose conflicts are postponed. */
  get postponed(): string[] {
    return [...this.#budgets].filter(([, budget]) => budget < 0).map(([id]) => id);
  }
}
