/** Replaces a live query's literals by parameters, so that queries that differ only in values have one "form" and share plans. */
import { SchemaError } from "../../../../../core/sql/sql-tokens.ts";
import { accessesOf, type Program } from "../../../../base/sqlite/analysis/bytecode.ts";
import { valueText } from "../../../../client/wire/value-text.ts";
import type { Statement } from "../../../service/node-service.ts";
import { plannedOnce } from "../keys/counted-rows.ts";
import { withoutLiterals } from "../keys/named-values.ts";
import type { QueryRunner } from "../scheduling/query-runner.ts";

export interface QueryForm {
  readonly statement: Statement;
  /** Whether SQLite's planner must see the values. Otherwise they are hidden from it, and one plan holds for all. */
  readonly needsValues: boolean;
}

/** The statement as it was written. */
export function ownForm(statement: Statement): QueryForm {
  return { statement, needsValues: true };
}

/**
 * A partial index, a LIKE pattern or the statistics can make SQLite's plan depend on the values. Such a query keeps its own form.
 * Call within a snapshot.
 * @param program the bytecode of the statement as it was written.
 */
export function formOf(runner: QueryRunner, written: Statement, program: Program): QueryForm {
  try {
    const form = { statement: withoutLiterals(written), needsValues: false };
    const general = programOfForm(runner, form);
    if (general !== null && accessesOf(general) === accessesOf(program)) return form;
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
  }
  return ownForm(written);
}

/** What to prepare for SQL that is made from the form. */
export function sqlToPlan({ needsValues }: QueryForm, sql: string): string {
  return needsValues ? sql : plannedOnce(sql);
}

/** Call within a snapshot. Returns null if the statement cannot be prepared. */
export function programOfForm(runner: QueryRunner, form: QueryForm): Program | null {
  const { sql, parameters } = form.statement;
  return runner.programOf({ sql: sqlToPlan(form, sql), parameters });
}

/** A cache key, which is equal for forms that SQLite plans alike. */
export function textOfForm({ statement: { sql, parameters }, needsValues }: QueryForm): string {
  const values = needsValues ? Object.entries(parameters) : null;
  return JSON.stringify([sql, values?.map(([name, value]) => [name, valueText(value)])]);
}
