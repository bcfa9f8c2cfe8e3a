/** What the statements of an import must know about the tables, to keep or overwrite the rows that exist. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { looseName } from "./formats/records.ts";

export interface ExistingTable {
  /** All columns but the generated ones. */
  readonly columns: readonly string[];
  /** The columns that must be reset, since a plain assignment to one is refused. */
  readonly counters: readonly string[];
  /** The sets of columns that identify a row: the primary key, and the unique indexes without an expression or a WHERE. */
  readonly keys: readonly (readonly string[])[];
}

/** Returns undefined for a table that the token may not read. */
export type ExistingTables = (table: string) => ExistingTable | undefined;

const uniqueSql = `
  SELECT t.name, json_group_array(c.name)
  FROM sqlite_schema AS t, pragma_index_list(t.name) AS i, pragma_index_info(i.name) AS c
  WHERE t.type = 'table' AND i."unique" AND NOT i.partial AND i.origin <> 'pk'
  GROUP BY t.name, i.name HAVING count(c.name) = count(*)`;

/**
 * Describes the tables that the node has now.
 * @param given `--key`, whose columns are known to be unique also if the token may not read the schema.
 * @throws PatinaError
 */
export async function existingTables(
  client: PatinaClient,
  given: string | undefined,
): Promise<ExistingTables> {
  const { tables } = await client.tables();
  const unique = await uniqueIndexes(client);
  const isGiven = ({ name }: { readonly name: string }): boolean =>
    given?.split(",").some((one) => looseName(one) === looseName(name)) === true;
  const byName = new Map<string, ExistingTable>();
  for (const { name, kind, columns } of tables) {
    if (kind === "view" || kind === "virtual") continue;
    const namesOf = (some: typeof columns): string[] => some.map((column) => column.name);
    const others = unique?.filter(([table]) => table === name).map(([, key]) => key);
    const keys = [
      namesOf(columns.filter(({ key }) => key > 0)),
      ...(others ?? [namesOf(columns.filter(isGiven))]),
    ];
    byName.set(foldCase(name), {
      columns: namesOf(columns.filter(({ generated }) => !generated)),
      counters: namesOf(columns.filter(({ counter }) => counter)),
      keys: keys.filter((key) => key.length > 0),
    });
  }
  return (table) => byName.get(foldCase(table));
}

/** @returns null if the token may not read the schema. */
async function uniqueIndexes(client: PatinaClient): Promise<[string, string[]][] | null> {
  try {
    const rows = await client.query(uniqueSql).all();
    return rows.map(([table, key]) => [table as string, JSON.parse(key as string) as string[]]);
  } catch (error) {
    if (error instanceof PatinaError && error.code === "forbidden") return null;
    throw error;
  }
}
