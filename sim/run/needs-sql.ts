/** Decides whether a simulated run needs the SQLite store, or can use the store in memory. */
import { parseSchema } from "../../core/schema/parse-schema.ts";
import type { SimModule } from "../module/api.ts";
import { isForSql } from "../scenario/parse-schemas.ts";
import type { Scenario } from "../scenario/scenario.ts";

/** The store that a run takes unless it is given one. Clients and properties are expected to use SQL. */
export function storeFor(scenario: Scenario, module: SimModule = {}): "memory" | "sqlite" {
  if (module.protocol !== undefined) return "memory";
  if ((module.workload ?? module.programs) !== undefined) return "sqlite";
  const { schema, setup, clients, always, eventually, sometimes } = module;
  // The random edits of a merge policy need no SQL.
  const isPlain =
    module.policies !== undefined && module.finally === undefined && !schema?.some(needsSqlite);
  const usesSql =
    ((isPlain ? undefined : schema) ?? setup ?? clients ?? always ?? eventually ?? sometimes) !==
    undefined;
  return usesSql || firstSqlEntry(scenario) !== null ? "sqlite" : "memory";
}

/** The path of the scenario's first entry that needs an SQL store, or null. */
export function firstSqlEntry({ schema, workload, faults, wholeNodes }: Scenario): string | null {
  if (wholeNodes === true) return "wholeNodes";
  const work = workload.findIndex(({ kind }) => kind === "sql");
  if (work >= 0) return `workload[${work}]`;
  const entry = schema.findIndex(needsSqlite);
  if (entry >= 0) return `schema[${entry}]`;
  const fault = faults.findIndex((one) => one.kind === "schema" && one.schema.some(needsSqlite));
  return fault >= 0 ? `faults[${fault}].schema` : null;
}

/** Whether the statement creates anything other than a table, or has constraints or default expressions. */
function needsSqlite(sql: string): boolean {
  if (isForSql(sql)) return true;
  const parsed = parseSchema([sql]);
  return (parsed.ok ? parsed.tables : []).some(
    ({ columns, constraints }) =>
      constraints.length > 0 || columns.some((column) => column.defaultExpression !== undefined),
  );
}
