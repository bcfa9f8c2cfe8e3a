/** The columns of a table, as a node has them. */
import type { PatinaClient } from "../../client/client.ts";
import { quoteText } from "../../store/sql/quoting.ts";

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

/** @returns null if there is no such table. @throws PatinaError */
export async function describeTable(
  client: PatinaClient,
  name: string,
): Promise<TableShape | null> {
  const columns: Column[] = [];
  for await (const row of await client.query(`PRAGMA table_xinfo(${quoteText(name)})`)) {
    const [, column, type, notNull, fallback, key, hidden] = row;
    columns.push({
      name: column as string,
      type: (type as string).toUpperCase(),
      isNotNull: notNull === 1,
      hasDefault: fallback !== null,
      isKey: key !== 0,
      isGenerated: hidden !== 0,
    });
  }
  return columns.length === 0 ? null : { name, columns };
}
