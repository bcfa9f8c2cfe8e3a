/** Chooses the statements that the history of writes records: no queries, and none with values of a table without history. */
import type { TablePlan } from "../tables/table-plan.ts";
import type { WriteSource } from "./records.ts";
import type { PendingTable } from "./segment-encoder.ts";

/** This table has the secrets of health checks, which only an administrator may read. */
const secretTable = "catalog_registrations";

const query = /^\s*SELECT\b/i;

export class StatementFilter {
  #plans: ReadonlyMap<string, TablePlan> | null = null;
  #unrecorded = /(?:)/;

  /**
   * Drops all statements of a transaction that changes a table without history, perhaps by a trigger, or that names one. Any of
   * the statements may contain that table's values.
   */
  apply(
    source: WriteSource,
    tables: readonly PendingTable[],
    plans: ReadonlyMap<string, TablePlan>,
  ): WriteSource {
    if (plans !== this.#plans) this.#adopt(plans);
    const { statements } = source;
    const mayTell =
      tables.some(({ plan }) => plan.schema.noHistory === true) ||
      statements.some(({ sql }, i) => sql !== statements[i - 1]?.sql && this.#unrecorded.test(sql));
    const recorded = mayTell ? [] : statements.filter(({ sql }) => !query.test(sql));
    return { ...source, statements: recorded };
  }

  #adopt(plans: ReadonlyMap<string, TablePlan>): void {
    const names = [...plans].flatMap(([name, { schema }]) => (schema.noHistory ? name : []));
    // In a quoted name, a quote is doubled.
    const patterns = [secretTable, ...names].map((name) => name.replaceAll(/\W+/g, "\\W+"));
    this.#unrecorded = new RegExp(`(?<!\\w)(?:${patterns.join("|")})(?!\\w)`, "i");
    this.#plans = plans;
  }
}
