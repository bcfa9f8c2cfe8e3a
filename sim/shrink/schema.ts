/** Shrinks a schema by removing objects, or lines of table definitions, from all of a scenario's schemas at once. */
import type { Scenario } from "../scenario/scenario.ts";

type Edit = (sql: string) => string | null;

/** The objects in the schemas, each identified by the first words of its `CREATE` statement. */
export function objectsOf(scenario: Scenario): string[] {
  return [...new Set(statementsOf(scenario).map(headOf))];
}

export function withObjects(scenario: Scenario, heads: readonly string[]): Scenario {
  return edited(scenario, (sql) => (heads.includes(headOf(sql)) ? sql : null));
}

/** The column and constraint definitions that have a line of their own, each prefixed with its table. */
export function linesOf(scenario: Scenario): string[] {
  return [...new Set(statementsOf(scenario).flatMap((sql) => bodyOf(sql).map(nameLine(sql))))];
}

export function withLines(scenario: Scenario, lines: readonly string[]): Scenario {
  return edited(scenario, (sql) => {
    const body = bodyOf(sql);
    const kept = body.filter((line) => lines.includes(nameLine(sql)(line)));
    if (kept.length === body.length) return sql;
    const all = sql.split("\n");
    return [all[0], kept.join(",\n"), all.at(-1)].join("\n");
  });
}

function statementsOf({ schema, faults }: Scenario): string[] {
  return [...schema, ...faults.flatMap((fault) => (fault.kind === "schema" ? fault.schema : []))];
}

function edited(scenario: Scenario, edit: Edit): Scenario {
  const all = (schema: readonly string[]): string[] => schema.flatMap((sql) => edit(sql) ?? []);
  return {
    ...scenario,
    schema: all(scenario.schema),
    faults: scenario.faults.map((fault) =>
      fault.kind === "schema" ? { ...fault, schema: all(fault.schema) } : fault,
    ),
  };
}

function headOf(sql: string): string {
  return (sql.split("\n")[0] as string).split(" (")[0] as string;
}

function bodyOf(sql: string): string[] {
  if (!sql.startsWith("CREATE TABLE")) return [];
  const lines = sql.split("\n").slice(1, -1);
  return lines.map((line) => line.replace(/,$/, ""));
}

function nameLine(sql: string): (line: string) => string {
  return (line) => `${headOf(sql)}: ${line}`;
}
