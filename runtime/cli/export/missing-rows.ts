/**
 * Finds the rows that an export would miss because a SELECT at this node does not return them: rows of other regions, and rows
 * that stand aside (are kept outside their table after a merge, for example because of a UNIQUE conflict).
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { quoteName, quoteText } from "../../../core/sql/quoting.ts";
import { asidePrefix } from "../../base/sqlite/schema-copy.ts";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { plural } from "../common/format.ts";
import type { ExportedTable } from "./export-plan.ts";
import { readTables, type TableRow } from "./read-tables.ts";

/**
 * Like `readTables`. The rows that stand aside are counted in the same snapshot.
 * @param missing is called once, before the first row, with a phrase for each table that has more rows
 */
export async function* readWithMissing(
  client: PatinaClient,
  tables: readonly ExportedTable[],
  missing: (what: readonly string[]) => void,
): AsyncGenerator<readonly TableRow[]> {
  const counts = await asideCounts(client, tables);
  let found: string[] | null = await ofOtherRegions(client, tables);
  for await (const some of readTables(client, counts === null ? tables : [counts, ...tables])) {
    for (const [, values] of some.filter(([table]) => table === counts)) {
      const [name, count] = values as [string, number];
      found?.push(`${plural(count, "row")} in ${asidePrefix}${name}: see patina_conflicts`);
    }
    const rows = some.filter(([table]) => table !== counts);
    if (rows.length === 0) continue;
    if (found !== null) missing(found);
    found = null;
    yield rows;
  }
  if (found !== null) missing(found);
}

/** A query for the tables that have rows aside, and their counts. Null if none of the tables can have any. */
async function asideCounts(
  client: PatinaClient,
  tables: readonly ExportedTable[],
): Promise<ExportedTable | null> {
  const stored = tables.filter(({ name, from }) => from === quoteName(name));
  const rows = (await withAsideTable(client, stored)).map(
    ({ name }) => `(${quoteText(name)}, (SELECT count(*) FROM ${quoteName(asidePrefix + name)}))`,
  );
  if (rows.length === 0) return null;
  const from = `(SELECT * FROM (VALUES ${rows.join(", ")}) WHERE column2 > 0)`;
  return { name: "aside", columns: ["column1", "column2"], from };
}

async function withAsideTable(
  client: PatinaClient,
  tables: readonly ExportedTable[],
): Promise<readonly ExportedTable[]> {
  if (tables.length === 0) return [];
  const sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB ?";
  try {
    const names = await client.query(sql, [`${asidePrefix}*`]).all();
    const present = new Set(names.map(([name]) => foldCase(name as string)));
    return tables.filter(({ name }) => present.has(foldCase(asidePrefix + name)));
  } catch (error) {
    if (!(error instanceof PatinaError) || error.code !== "forbidden") throw error;
  }
  // A token may read a table, and its rows that stand aside, without the right to read the schema.
  const found: ExportedTable[] = [];
  for (const table of tables) {
    try {
      await client.query(`SELECT 1 FROM ${quoteName(asidePrefix + table.name)} LIMIT 0`).all();
      found.push(table);
    } catch (error) {
      // The only mistake that this query can have is that there is no such table.
      if (!(error instanceof PatinaError) || error.code !== "sql") throw error;
    }
  }
  return found;
}

async function ofOtherRegions(
  client: PatinaClient,
  tables: readonly ExportedTable[],
): Promise<string[]> {
  const regional = tables.filter(({ isRegional }) => isRegional === true);
  if (regional.length === 0) return [];
  const members = (await client.members()).filter(({ state }) => state !== "left");
  if (new Set(members.map(({ region }) => region)).size < 2) return [];
  return regional.map(({ name }) => `the rows of other regions in ${name}: export each region`);
}
