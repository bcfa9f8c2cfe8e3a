/** `patina types`: generates TypeScript types from schema files, or from a node's tables. */
import { actorId } from "../../../core/base/ids.ts";
import type { Value } from "../../client/client.ts";
import { SchemaRefusedError } from "../../engine/store/schema/schema-refusal.ts";
import { formatRefusal, type SchemaSource } from "../../../core/schema/schema-source.ts";
import { SqliteStore } from "../../engine/store/sqlite-store.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { isDevNode, type NodeFlags, withNode } from "../common/find-node.ts";
import { catalogIn } from "../../engine/catalog/schema.ts";
import { objectsOf } from "./schema-model.ts";
import { filesOf } from "./schema.ts";
import { tablesOf, typesOf } from "./table-types.ts";

export interface TypesFlags extends NodeFlags {
  readonly bigint?: true;
}

type Rows = readonly (readonly Value[])[];

/** Lists tables and views with their columns, except SQLite's and Patina's own. */
const columnsSql = `
  SELECT l.name, l.type, c.name, c.type, c."notnull" OR c.pk, c.hidden, c.dflt_value
  FROM pragma_table_list AS l JOIN pragma_table_xinfo(l.name) AS c
  WHERE l.schema = 'main' AND l.type IN ('table', 'view')
    AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND l.name NOT LIKE 'patina\\_%' ESCAPE '\\'
  ORDER BY l.name, c.cid`;

/** @throws CliError */
export async function typesCommand(
  paths: readonly string[],
  flags: TypesFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const rows =
    paths.length > 0
      ? ofFiles(paths)
      : await withNode(flags, async (client) => await client.query(columnsSql).all());
  const isDev = paths.length === 0 && isDevNode(flags);
  const hidden = isDev
    ? catalogIn(objectsOf(await withNode(flags, (client) => client.schema())))
    : [];
  const tables = tablesOf(rows).filter((table) => !hidden.some(({ name }) => name === table.name));
  if (flags.json === true) terminal.print(JSON.stringify({ tables }));
  else terminal.print(typesOf(tables, flags.bigint === true));
  return exitCodes.ok;
}

function ofFiles(paths: readonly string[]): Rows {
  const store = openInMemory(filesOf(paths));
  let rows: Rows = [];
  store.transact(Date.now(), (transaction) => {
    rows = transaction.all(columnsSql);
  });
  store.close();
  return rows;
}

/** Loads the schema as a node would, so that the same errors are raised here. */
function openInMemory(schema: readonly SchemaSource[]): SqliteStore {
  try {
    return new SqliteStore({ path: ":memory:", actor: actorId("0".repeat(32)), schema });
  } catch (error) {
    if (!(error instanceof SchemaRefusedError)) throw error;
    throw new CliError(exitCodes.schemaRefused, formatRefusal(error.refusal));
  }
}
