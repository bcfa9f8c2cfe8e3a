/**
 * Parses a scenario's schema, a list of `CREATE` statements. The simulator itself only understands replicated tables.
 */
import { misspeltPolicies } from "../../core/schema/misspelt-policy.ts";
import { parseSchema } from "../../core/schema/parse-schema.ts";
import type { TableSchema } from "../../core/crdt/schema.ts";
import type { Format } from "./format.ts";
import { readArray, readString, ScenarioError } from "./json-reader.ts";

export interface ReadSchema {
  readonly schema: readonly string[];
  readonly tables: readonly TableSchema[];
}

/** @throws ScenarioError */
export function readSchema(json: unknown, path: string): ReadSchema {
  const schema = readArray(json, path).map((sql, i) => readString(sql, `${path}[${i}]`));
  const parsed = parseSchema(schema.filter((sql) => !isForSql(sql)));
  if (!parsed.ok) throw new ScenarioError(path, parsed.error);
  const [misspelt] = schema.filter((sql) => !isForSql(sql)).flatMap(misspeltPolicies);
  if (misspelt !== undefined) throw new ScenarioError(path, misspelt.why);
  if (parsed.tables.length === 0) throw new ScenarioError(path, "has no replicated table");
  return { schema, tables: parsed.tables };
}

export const statements: Format<readonly string[]> = {
  schema: { type: "array", items: { type: "string" }, minItems: 1 },
  read: (json, path) => readSchema(json, path).schema,
};

/** The replicated tables of an already validated schema. */
export function tablesOf(schema: readonly string[]): readonly TableSchema[] {
  return readSchema(schema, "schema").tables;
}

/**
 * Whether a statement creates an index, view, trigger, virtual table or local table. Only SQL stores support these, and
 * each must be its own entry.
 */
export function isForSql(sql: string): boolean {
  return (
    /^\s*CREATE\s+(UNIQUE\s+)?(INDEX|VIEW|TRIGGER|VIRTUAL)\b/i.test(sql) ||
    /^[^(]*\/\*\s*patina:\s*local\s*\*\//i.test(sql)
  );
}
