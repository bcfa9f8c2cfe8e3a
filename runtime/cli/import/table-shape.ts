/** Asks a node for the columns of the table that an import fills. */
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { quoteName, quoteText } from "../../../core/sql/quoting.ts";
import { usageError } from "../common/exit-codes.ts";
import { looseName } from "./formats/records.ts";
import { isSerialType } from "../../../core/schema/sequences.ts";

export interface Column {
  readonly name: string;
  /** As declared, in upper case. */
  readonly type: string;
  readonly isNotNull: boolean;
  readonly hasDefault: boolean;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
}

export interface TableShape {
  readonly name: string;
  readonly columns: readonly Column[];
}

/** The type of a column that is not TEXT, for a token that may not read the schema. */
export const unknownType = "(unknown)";

/** @returns null if there is no such table. @throws PatinaError */
export async function describeTable(
  client: PatinaClient,
  name: string,
): Promise<TableShape | null> {
  try {
    return await fromSchema(client, name);
  } catch (error) {
    if (!(error instanceof PatinaError) || error.code !== "forbidden") throw error;
  }
  try {
    return await fromStatements(client, name);
  } catch (error) {
    if (error instanceof PatinaError && error.code === "sql") return null;
    throw error;
  }
}

/** @param given `--key`. @throws CliError unless the table tells its rows apart by these columns; PatinaError */
export async function checkKey(
  client: PatinaClient,
  { name, columns }: TableShape,
  given: string,
): Promise<void> {
  const named = given.split(",").map((wanted) => {
    const column = columns.find((one) => looseName(one.name) === looseName(wanted));
    if (column !== undefined) return column;
    throw usageError(`--key: table ${name} has no column ${wanted}`);
  });
  if (columns.every((column) => column.isKey === named.includes(column))) return;
  const list = named.map((column) => quoteName(column.name)).join(",");
  const table = quoteName(name);
  try {
    // This writes nothing, and needs no right to read the schema.
    await client.execute(
      `INSERT INTO ${table} (${list}) SELECT ${list} FROM ${table} WHERE 0 ON CONFLICT (${list}) DO NOTHING`,
    );
  } catch (error) {
    if (!(error instanceof PatinaError) || error.code !== "sql") throw error;
    throw usageError(
      `--key: table ${name} exists, and ${given} is neither its primary key nor UNIQUE; create a unique index to match rows by it`,
    );
  }
}

/** What a token with rights to this table alone can find out: the names, and which columns are TEXT. */
async function fromStatements(client: PatinaClient, name: string): Promise<TableShape> {
  const table = quoteName(name);
  const { columns: names = [] } = await client.execute(`SELECT * FROM ${table} LIMIT 0`);
  const rest = { isNotNull: false, hasDefault: false, isKey: false, isGenerated: false };
  const columns: Column[] = [];
  for (const column of names) {
    const text = await client.textParameters(
      `SELECT 1 FROM ${table} WHERE ${quoteName(column)} = ?`,
    );
    columns.push({ name: column, type: text.length > 0 ? "TEXT" : unknownType, ...rest });
  }
  return { name, columns };
}

async function fromSchema(client: PatinaClient, name: string): Promise<TableShape | null> {
  const columns: Column[] = [];
  for await (const row of await client.query(`PRAGMA table_xinfo(${quoteText(name)})`)) {
    const [, column, type, notNull, fallback, key, hidden] = row;
    columns.push({
      name: column as string,
      type: (type as string).toUpperCase(),
      isNotNull: notNull === 1,
      hasDefault: fallback !== null || isSerialType(type as string),
      isKey: key !== 0,
      isGenerated: hidden !== 0,
    });
  }
  return columns.length === 0 ? null : { name, columns };
}
