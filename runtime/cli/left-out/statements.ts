/** Turns an entry of `patina_left_out` into the SQL that writes it again. */
import type { PatinaClient } from "../../client/client.ts";
import type { Value } from "../../client/values.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";

/** A row of `patina_left_out`. `key`, `values` and `row` are JSON objects. */
export interface Entry {
  readonly id: number;
  readonly table: string;
  readonly key: string;
  readonly action: string;
  readonly values: string;
  readonly row: string | null;
  readonly reason: string;
  readonly written_at: string | null;
}

/** A column and its value, as an SQL expression with its parameters. */
interface Cell {
  readonly name: string;
  readonly sql: string;
  readonly parameters: Value[];
}

type Written = [sql: string, parameters: Value[]];

/**
 * @returns no statements if the table already matches the entry. @throws CliError if it cannot be
 * applied, PatinaError
 */
export async function statementsFor(client: PatinaClient, entry: Entry): Promise<Written[]> {
  if (entry.action === "schema")
    throw refused("it is a schema change; run patina schema apply again");
  const table = quoteName(entry.table);
  const [key, values] = [cellsOf(entry.key), cellsOf(entry.values)];
  // Qualified, so that SQLite never takes a missing column for a string.
  const where = `WHERE ${key.map(({ name, sql }) => `${table}.${quoteName(name)} = ${sql}`).join(" AND ")}`;
  const found = await client.query([`SELECT * FROM ${table} ${where} LIMIT 2`, parametersOf(key)]);
  const { length: count } = await found.all();
  if (count > 1)
    throw refused(`several rows of ${entry.table} match its key, which has changed since`);
  if (entry.action === "delete")
    return count === 0 ? [] : [[`DELETE FROM ${table} ${where}`, parametersOf(key)]];
  const isAdded = entry.action === "add";
  if (count === 1) {
    const sets = values.map(({ name, sql }) => {
      const column = quoteName(name);
      return `${column} = ${isAdded ? `${column} + ` : ""}${sql}`;
    });
    const update = `UPDATE ${table} SET ${sets.join(", ")} ${where}`;
    return sets.length === 0 ? [] : [[update, parametersOf([...values, ...key])]];
  }
  if (isAdded || entry.row === null) throw refused(`no such row in ${entry.table}`);
  // A column that was dropped since is an error only if the entry wrote it.
  const wanted = new Set([...found.columns, ...values.map(({ name }) => name)]);
  const row = cellsOf(entry.row).filter(({ name }) => wanted.has(name));
  const [names, texts] = [row.map(({ name }) => quoteName(name)), row.map(({ sql }) => sql)];
  const insert = `INSERT INTO ${table} (${names.join(", ")}) VALUES (${texts.join(", ")})`;
  return [[insert, parametersOf(row)]];
}

/**
 * Numbers are copied into the SQL verbatim, which preserves large integers and distinguishes 1.0
 * from 1.
 */
function cellsOf(json: string): Cell[] {
  const keepNumber = (
    _: string,
    value: unknown,
    context?: { readonly source?: string },
  ): unknown => (typeof value === "number" ? { literal: context?.source } : value);
  type Parsed = string | null | { readonly hex: string } | { readonly literal: string };
  const parsed = JSON.parse(json, keepNumber) as Record<string, Parsed>;
  return Object.entries(parsed).map(([name, value]): Cell => {
    if (value === null || typeof value === "string") return { name, sql: "?", parameters: [value] };
    if ("literal" in value) return { name, sql: value.literal, parameters: [] };
    return { name, sql: "unhex(?)", parameters: [value.hex] };
  });
}

function parametersOf(cells: readonly Cell[]): Value[] {
  return cells.flatMap(({ parameters }) => parameters);
}

function refused(why: string): CliError {
  return new CliError(exitCodes.failure, why);
}
